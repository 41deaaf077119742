"""Check how keys fit together, once each value is valid by itself."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import fields
from datetime import datetime, timedelta
from fnmatch import fnmatchcase
from typing import Any
from zoneinfo import ZoneInfo

from chaosd.actions import Need, facts_of
from chaosd.config.model import (
    ALERTS,
    NO_PROBE,
    Action,
    BudgetMode,
    Configuration,
    Policy,
    TargetKind,
)
from chaosd.config.types import KeyPath, Mistakes, camel, quote
from chaosd.duration import render
from chaosd.k8s.owner_keys import ENABLED
from chaosd.loading.document import render_path
from chaosd.loading.kinds import NotInstalled, describe_kind, read_options
from chaosd.loading.pod_checks import check_failure
from chaosd.schedule.times import Cron, MeanTime, check_meantime, cron_times
from chaosd.schedule.windows import Windows, open_intervals, strikeable_intervals
from chaosd.text import closest_match
from chaosd.victims.kinds import ANY_ACTION, KINDS, Kind, kind_of

type RawKeys = Mapping[str, Any]
"""Keys as they are written, in the file or the environment."""

_HORIZON = timedelta(days=366)
_MAX_PROBES = 20


def check(configuration: Configuration, written: RawKeys, now: datetime) -> Mistakes:
    """Yield every error. Windows and schedules are checked for the year after `now`."""
    yield from _check_top_level(configuration)
    for key in ("etcd", "probes", "policies"):
        items = getattr(configuration, key)
        names = [((key, index, "name"), item.name) for index, item in enumerate(items)]
        yield from _check_duplicates(names, "use a unique name")
    yield from _check_etcd(configuration)
    yield from _check_probes(configuration)
    first_window = next(open_intervals(configuration.windows, now, now + _HORIZON), None)
    if not first_window:
        message = "no window opens within a year: write an allow rule that no deny rule covers"
        yield ("windows",), f"{message}; to stop chaosd, write halted: true"
    for number, policy in enumerate(configuration.policies):
        keys = written["policies"][number]
        errors = [
            *_check_target(configuration, policy, keys),
            *check_failure(configuration, policy, keys),
            *_check_bounds(configuration, policy),
        ]
        if first_window:
            errors += _check_times(policy, keys, now)
        for path, message in errors:
            yield ("policies", number, *path), message


def _check_duplicates(items: Iterable[tuple[KeyPath, str]], advice: str) -> Mistakes:
    """Report each text that already appeared at an earlier path."""
    first: dict[str, KeyPath] = {}
    for path, text in items:
        if text in first:
            yield path, f"{quote(text)} is already {render_path(first[text])}: {advice}"
        first.setdefault(text, path)


def _check_top_level(configuration: Configuration) -> Mistakes:
    live = [number for number, policy in enumerate(configuration.policies) if not policy.dry_run]
    if live and not configuration.windows.allow:
        required = f"required unless everything is a dry run (policies[{live[0]}] is live)"
        example = '[{weekly: {days: Mon-Fri, from: "09:00", to: "17:00"}}], or always'
        yield ("windows", "allow"), f"{required}: write when kills are allowed, such as {example}"
    opt_in = configuration.opt_in
    is_veto = opt_in.other_values == "ignore" or opt_in.value.lower() == "false"
    if opt_in.label == ENABLED and opt_in.value != "true" and is_veto:
        veto = f'any value of {ENABLED} but "true" is a veto'
        yield ("optIn", "value"), f'{veto}: write "true", or use your own label'
    if configuration.namespaces == ():
        yield ("namespaces",), "an empty list: add some, or remove the key to use all of them"
    elif configuration.namespaces and configuration.seed is None:
        reason = "required with namespaces, because chaosd can't read the UID of kube-system then"
        yield ("seed",), f"{reason}: write any text, such as the cluster's name"
    if configuration.helper and not re.search(r"@sha256:[0-9a-f]{64}$", configuration.helper.image):
        own = "write chaosd's own image with its digest, chaosd@sha256:..."
        reason = "a tag can be moved to another program, which would run as root on nodes"
        yield ("helper", "image"), f"{own}, or set CHAOSD_HELPER__IMAGE: {reason}"


def _check_etcd(configuration: Configuration) -> Mistakes:
    if configuration.etcd and configuration.namespaces is not None:
        reason = "doesn't work with namespaces, because chaosd can't see which nodes members run on"
        yield ("etcd",), f"{reason}: remove it, or remove namespaces"
    endpoints: list[tuple[KeyPath, str]] = []
    pods: list[tuple[KeyPath, str]] = []
    for number, cluster in enumerate(configuration.etcd):
        path = "etcd", number, "endpoints"
        endpoints += (((*path, index), url) for index, url in enumerate(cluster.endpoints))
        if cluster.pods:
            selector = f"{cluster.pods.namespace}, {cluster.pods.labels.text}, {cluster.pods.port}"
            pods.append((("etcd", number, "pods"), selector))
    yield from _check_duplicates(endpoints, "remove it here")
    yield from _check_duplicates(pods, "use labels that only match the pods of this cluster")


def _check_probes(configuration: Configuration) -> Mistakes:
    if len(configuration.probes) > _MAX_PROBES:
        advice = f"write at most {_MAX_PROBES}, by combining queries"
        yield ("probes",), f"{len(configuration.probes)} probes: {advice}"
    for number, probe in enumerate(configuration.probes):
        if probe.name in (ALERTS, *NO_PROBE):
            reason = f"{probe.name} is a reserved name: write another name"
            yield ("probes", number, "name"), reason
        if probe.query and configuration.prometheus is None:
            advice = "add it at the top, such as prometheus: {url: http://HOST:9090}"
            yield ("probes", number, "query"), f"no Prometheus is configured: {advice}"


def _check_target(configuration: Configuration, policy: Policy, written: RawKeys) -> Mistakes:
    """Check that a policy's keys fit its target and action, and that none is missing."""
    target = policy.target
    action = policy.action
    try:
        kind = describe_kind(target)
    except NotInstalled as error:
        yield ("target",), f"{error}: install it, or write {' or '.join(KINDS)}"
        return
    if action not in kind.actions:
        others = [f"target: {name}" for name, other in KINDS.items() if action in other.actions]
        instead = ", or ".join((" or ".join(kind.actions), *others))
        yield ("action",), f"{action} doesn't work with target: {target}: write {instead}"
        return
    yield from _check_unused_keys(kind, policy, written)
    if "options" in kind.actions[action]:
        for path, message in read_options(kind, written.get("options"))[1]:
            yield ("options", *path), message
    if policy.probes != NO_PROBE:
        probes = [probe.name for probe in configuration.probes]
        yield from _check_declared("probes", policy.probes, [*probes, *NO_PROBE])
    if "clusters" in kind.actions[action]:
        clusters = [cluster.name for cluster in configuration.etcd]
        if not policy.clusters:
            example = clusters[0] if clusters else "main"
            advice = f"list the etcd clusters that may lose a member, such as [{example}]"
            yield ("clusters",), f"missing: {advice}"
        yield from _check_declared("clusters", policy.clusters, clusters)
        named = [(("clusters", n), name) for n, name in enumerate(policy.clusters)]
        yield from _check_duplicates(named, "remove it here")
    if "components" in kind.actions[action] and not policy.components:
        yield ("components",), "an empty list selects nothing: add some, or remove the key"
    if target in KINDS and facts_of(action).helper is Need.ALWAYS and not configuration.helper:
        advice = "write helper: {namespace: chaosd-helper} at the top, or use another action"
        yield ("action",), f"{action} needs a helper pod: {advice}"
    if not policy.select.kinds:
        advice = "add some, or remove the key to use [Deployment, StatefulSet]"
        yield ("select", "kinds"), f"an empty list selects nothing: {advice}"
    if configuration.namespaces:
        yield from _check_namespaced(configuration.namespaces, policy)


def _check_declared(key: str, names: Iterable[str], known: Sequence[str]) -> Mistakes:
    """Report names in `key` that aren't declared under top-level ``probes`` or ``etcd``."""
    for number, name in enumerate(names):
        if name not in known:
            section = "etcd" if key == "clusters" else key
            suggestion = closest_match(name, known) or " or ".join(dict.fromkeys(known))
            advice = f"write {suggestion}, or add it there" if suggestion else "add it there"
            yield (key, number), f"{quote(name)} isn't declared under top-level {section}: {advice}"


def _check_unused_keys(kind: Kind, policy: Policy, written: RawKeys) -> Mistakes:
    """Report keys that have no effect with this target or action."""
    actions = [entry for known in KINDS.values() for entry in known.actions.items()]
    for field in fields(Policy):
        key = camel(field.name)
        users = [action for action, keys in actions if key in keys]
        applies = key in kind.actions[policy.action] or not (users or key in ANY_ACTION)
        if not applies and written.get(key) not in (None, {}, [], field.default):
            yield (key,), f"only works with {_describe_users(key, users, policy)}: remove it"
    for key, value in written.get("select", {}).items():
        if value and kind.select is not None and key not in kind.select:
            instead = f", and use select.{' or select.'.join(kind.select)}" if kind.select else ""
            yield ("select", key), f"doesn't apply to {kind.victims}: remove it{instead}"


def _describe_users(key: str, users: Sequence[Action], policy: Policy) -> str:
    """Say what a key works with. Several targets have the action ``crash``."""
    targets = [name for name, kind in KINDS.items() if key in kind.actions.get(policy.action, ())]
    if targets or key == "components":
        return f"target: {' or '.join(targets or [TargetKind.CONTROL_PLANE])}"
    return f"action: {' or '.join(users)}" if users else "a plug-in's target"


def _has_node_limits(policy: Policy) -> bool:
    """Whether the keys under ``node`` apply to the policy."""
    return "node" in kind_of(policy.target).actions.get(policy.action, ())


def _check_namespaced(namespaces: tuple[str, ...], policy: Policy) -> Mistakes:
    cannot_read_nodes = "chaosd can't read nodes when namespaces is set"
    if _has_node_limits(policy) or policy.target is TargetKind.CONTROL_PLANE:
        yield ("target",), f"{cannot_read_nodes}: write target: pod, or remove namespaces"
    if policy.select.nodes:
        yield ("select", "nodes"), f"{cannot_read_nodes}: remove it, or remove namespaces"
    if policy.select.namespace_labels:
        yield ("select", "namespaceLabels"), "doesn't work with namespaces: remove it"
    for number, glob in enumerate(policy.select.namespaces):
        if not glob.startswith("!") and not any(fnmatchcase(name, glob) for name in namespaces):
            advice = "remove it here, or add it there"
            yield (
                ("select", "namespaces", number),
                f"{quote(glob)} isn't in the top-level namespaces: {advice}",
            )


def _check_bounds(configuration: Configuration, policy: Policy) -> Mistakes:
    """Check numbers and durations that limit each other."""
    bounds = {
        "limits.concurrent": configuration.limits.concurrent,
        "the policy's limits.concurrent": policy.limits.concurrent,
        "node.maxUnavailable": policy.node.max_unavailable if _has_node_limits(policy) else None,
        "the number of clusters": len(policy.clusters) or None,
        "limits.minGap": 1 if configuration.limits.min_gap or policy.limits.min_gap else None,
        "schedule.meanTimeBetweenKills": 1 if isinstance(policy.schedule, MeanTime) else None,
    }
    allowed, name = min((bound, name) for name, bound in bounds.items() if bound is not None)
    if policy.count > 1 and policy.target is TargetKind.CONTROL_PLANE:
        yield ("count",), "the control plane loses only one pod at a time: remove it"
    elif policy.count > allowed:
        yield ("count",), f"more than {name} allows: write count: {allowed} or less, or raise it"
    evicts = policy.target == TargetKind.POD and facts_of(policy.action).removes_pod
    if policy.pdb is BudgetMode.EXERCISE and not evicts:
        yield ("pdb",), "exercise only works with target: pod and action: evict: write respect"
    if policy.node.switchover and policy.pdb is BudgetMode.BYPASS:
        yield ("node", "switchover"), "doesn't work with pdb: bypass: remove one of them"
    if policy.node.partial and _has_node_limits(policy):
        yield from _check_partial_drain(policy)
    if policy.draw == "evidence" and isinstance(policy.schedule, MeanTime):
        yield ("draw",), "only works with every and cron: remove it"
    if policy.limits.unrecovered is not None:
        yield ("limits", "unrecovered"), "only works at the top: move it there"
    deadline = render(policy.deadline)
    grace = policy.grace_period_seconds
    if grace is not None and grace >= policy.deadline.total_seconds():
        reason = f"{grace}s leaves no time to recover within the deadline, {deadline}"
        yield (
            ("gracePeriodSeconds",),
            f"{reason}: write a shorter grace period, or a longer deadline",
        )
    if policy.hold > policy.longest_hold:
        reason = f"more than a third of the deadline, {deadline}, in which it also has to recover"
        advice = f"write {render(policy.longest_hold)} or less, or a longer deadline"
        yield ("hold",), f"{reason}: {advice}"


def _check_partial_drain(policy: Policy) -> Mistakes:
    key = ("node", "partial")
    if policy.action is not Action.DRAIN:
        yield key, "only works with action: drain, since the other pods stay on the node: remove it"
    if policy.pdb is BudgetMode.BYPASS:
        yield key, "doesn't work with pdb: bypass: remove one of them"
    if policy.node.switchover:
        yield key, "doesn't work with node.switchover: remove one of them"


def _check_times(policy: Policy, written: RawKeys, now: datetime) -> Mistakes:
    """Check that windows, deadline and schedule allow a kill within the next year."""
    windows = policy.windows
    deadline = policy.deadline
    schedule = policy.schedule
    until = now + _HORIZON
    first_interval = next(strikeable_intervals(windows, deadline, now, until), None)
    if first_interval is None:
        lengths = [end - start for start, end in open_intervals(windows, now, until)]
        if lengths:
            longest = render(max(lengths))
            reason = f"the longest window is {longest}, so the policy would never run"
            yield ("deadline",), f"{reason}: write less than {longest}, or longer windows"
        else:
            never = "never open at the same time as the global windows within a year"
            yield ("windows",), f"{never}: write windows that overlap with those"
    elif isinstance(schedule, MeanTime):
        key = "minGap" if "minGap" in written["schedule"] else "meanTimeBetweenKills"
        for message in check_meantime(schedule, windows, deadline, policy.cooldown):
            yield ("schedule", key), message
    elif isinstance(schedule, Cron):
        inside = next(cron_times(schedule, windows, deadline, now, until), None)
        all_times = cron_times(schedule, Windows(windows.zone), deadline, now, until)
        if not inside and next(all_times, None):  # 29 February may have no time within a year
            zone = ZoneInfo(windows.zone)
            start, end = (f"{at.astimezone(zone):%a %Y-%m-%d %H:%M}" for at in first_interval)
            reason = f"never inside a window with {render(deadline)} (the deadline) left"
            advice = f"choose times inside, for example between {start} and {end} {windows.zone}"
            yield ("schedule", "cron"), f"{reason}: {advice}"
