"""Load the configuration from a file and ``CHAOSD_*`` variables, and reload it on changes.

Errors come from three stages: parsing YAML, validating each value against the model, and the checks
between keys. Each error is reported at the line or the variable that set its key.
"""

import hashlib
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from chaosd.actions import facts_of
from chaosd.config.model import EMPTY_ALLOW, Configuration, Policy, TargetKind
from chaosd.config.types import KeyPath, Mistakes, clean_pasted, describe_value
from chaosd.interfaces import Loaded, MountedFile
from chaosd.loading.checks import check
from chaosd.loading.document import Document, Problem, read, render_path
from chaosd.loading.kinds import NotInstalled, describe_kind, read_options
from chaosd.loading.schema import Json, explain_errors
from chaosd.loading.size import MAX_FILE_BYTES
from chaosd.loading.sources import merge_sources, select_overrides
from chaosd.schedule.times import MeanTime
from chaosd.schedule.week import check_hours
from chaosd.victims.kinds import ANY_ACTION, kind_of
lazy from chaosd.loading.variables import VariableSource

_MODEL = TypeAdapter(Configuration)


@dataclass(frozen=True, slots=True)
class LoadResult:
    """Either a valid configuration or its errors."""

    configuration: Configuration | None
    problems: tuple[Problem, ...] = ()


def load(
    path: str | os.PathLike[str], environ: Mapping[str, str], now: datetime | None = None
) -> LoadResult:
    """Read a configuration file; ``CHAOSD_*`` variables in `environ` override it."""
    return load_text(read_file(path), environ, now)


def read_file(path: str | os.PathLike[str]) -> bytes | Problem:
    """Read a file, up to one byte more than a configuration may have."""
    try:
        with open(path, "rb") as file:
            return file.read(MAX_FILE_BYTES + 1)
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or error
        name = os.fspath(path).encode("utf-8", "replace").decode()
        return Problem("", None, f"can't read {name!r}: {reason}; name a YAML file")


def load_text(
    text: str | bytes | Problem, environ: Mapping[str, str], now: datetime | None = None
) -> LoadResult:
    """Load a configuration from a text, or from the result of `read_file`."""
    document = Document(problems=[text]) if isinstance(text, Problem) else read(text)
    file_keys = document.value
    if not isinstance(file_keys, dict) or _is_kubernetes_object(file_keys):
        problems = list(document.problems)
        if file_keys is not None or not problems:
            problems.append(Problem("", document.lines.get(()), _explain_wrong_content(file_keys)))
        return LoadResult(None, _sort_problems(problems))

    keys, variables = merge_sources(file_keys, environ)
    problems = list(document.problems)
    for variable in variables:
        problems += variable.problems

    configuration = None
    errors: Mistakes = ()
    try:
        configuration = _resolve(_MODEL.validate_python(keys), keys)
    except ValidationError as error:
        errors = explain_errors(error)
    if configuration is not None and not problems:
        errors = [*_check_hours(keys), *_check_blank_allow(keys, document)]
        errors = errors or check(configuration, keys, now or datetime.now(UTC))
    problems += [_locate(path, message, document, variables) for path, message in errors]
    return LoadResult(None if problems else configuration, _sort_problems(problems))


def _check_hours(keys: Json) -> Mistakes:
    """Report ambiguous hours. That depends on how they are written, which the model forgets."""
    for path, windows in _find_windows(keys):
        for key, rules in windows.items():
            for number, rule in enumerate(rules if isinstance(rules, list) else ()):
                yield from _check_rule_hours(rule, (*path, key, number))


def _check_rule_hours(rule: object, path: KeyPath) -> Mistakes:
    for kind in ("weekly", "monthly"):
        if isinstance(rule, dict) and (hours := rule.get(kind)):
            start, end = hours.get("from") or "00:00", hours.get("to") or "24:00"
            try:
                check_hours(clean_pasted(start), clean_pasted(end))
            except ValueError as error:
                yield (*path, kind), str(error)


def _check_blank_allow(keys: Json, document: Document) -> Mistakes:
    """Report a policy's ``allow:`` whose last rule was removed. As unset, it would open more."""
    for path, windows in _find_windows(keys):
        if path[0] == "policies" and (*path, "allow") in document.lines and "allow" not in windows:
            yield (*path, "allow"), EMPTY_ALLOW


def _find_windows(keys: Json) -> Iterator[tuple[KeyPath, Json]]:
    """Yield the global windows and those of each policy, as a valid file has written them."""
    owners: list[tuple[KeyPath, Json]] = [((), keys)]
    owners += [(("policies", number), policy) for number, policy in enumerate(keys["policies"])]
    for path, owner in owners:
        if isinstance(windows := owner.get("windows"), dict):
            yield (*path, "windows"), windows


def _is_kubernetes_object(keys: Json) -> bool:
    return "apiVersion" in keys and "kind" in keys


def _locate(
    path: KeyPath, message: str, document: Document, variables: Sequence[VariableSource]
) -> Problem:
    """Attribute an error to a variable that sets its key, or else to a line of the file."""
    names = {variable.path: variable.name for variable in variables}
    for variable_path, name in reversed(names.items()):
        depth = min(len(variable_path), len(path))
        if variable_path[:depth] == path[:depth]:
            return Problem(render_path(path[depth:], name), None, message)
    # A missing key is reported at the line of the nearest key above it.
    enclosing = [path[:length] for length in range(len(path), 0, -1)] or [path]
    line = next((document.lines[key] for key in enclosing if key in document.lines), None)
    return Problem(render_path(path), line, message)


def _sort_problems(problems: Sequence[Problem]) -> tuple[Problem, ...]:
    """Drop duplicates and sort by line. Problems without a line come last."""
    unique = dict.fromkeys(problems)
    return tuple(sorted(unique, key=lambda problem: (problem.line is None, problem.line or 0)))


def _explain_wrong_content(value: object) -> str:
    if isinstance(value, dict):
        return (
            "a Kubernetes object: save what its ConfigMap has under data in a file of its own, or"
            " check all of chaosd's manifests with `chaosd check - < FILE`"
        )
    if value is None:
        return "empty: write a configuration, such as policies: []"
    return f"expected keys such as dryRun, windows and policies, {describe_value(value)}"


def _resolve(configuration: Configuration, written: Json) -> Configuration:
    """Fill in defaults that depend on other keys, and apply global settings to the policies."""
    helper = configuration.helper
    configuration = replace(
        configuration,
        windows=replace(configuration.windows, zone=configuration.timezone),
        helper=helper if helper and helper.namespace else None,
    )
    policies = tuple(
        _resolve_policy(policy, configuration, keys)
        for policy, keys in zip(configuration.policies, written["policies"], strict=True)
    )
    return replace(configuration, policies=policies)


def _resolve_policy(policy: Policy, configuration: Configuration, written: Json) -> Policy:
    with suppress(NotInstalled):  # the checks report it
        policy = replace(
            policy, options=read_options(describe_kind(policy.target), policy.options)[0]
        )
    kind = kind_of(policy.target)
    if kind.deadline and "deadline" not in written:
        policy = replace(policy, deadline=kind.deadline)
    policy = _with_hold_default(with_spare_default(policy), written)
    if policy.node.partial:
        policy = _with_partial_drain_defaults(policy, written)
    hold = policy.hold
    schedule = policy.schedule
    if "hold" not in kind.actions.get(policy.action, ANY_ACTION):
        hold = timedelta(0)
    elif "hold" not in written:
        hold = min(hold, policy.longest_hold)
    if isinstance(schedule, MeanTime) and not schedule.min_gap:
        schedule = replace(schedule, min_gap=policy.deadline + policy.cooldown)
    return replace(
        policy,
        hold=hold,
        schedule=schedule,
        dry_run=configuration.dry_run or policy.dry_run,
        windows=replace(
            configuration.windows,
            allow=(*configuration.windows.allow, *policy.windows.allow),
            deny=(*configuration.windows.deny, *policy.windows.deny),
        ),
    )


def with_spare_default(policy: Policy) -> Policy:
    """Apply the default of ``spareFailed``. Only the plain eviction of one pod keeps None.

    That one repeats a failure which a rollout has too. Any other action repeats none.
    """
    evicts_pods = policy.target is TargetKind.POD and facts_of(policy.action).removes_pod
    is_harsher = policy.take or policy.has_role or policy.grace_period_seconds is not None
    if policy.spare_failed is None and (is_harsher or not evicts_pods):
        return replace(policy, spare_failed=True)
    return policy


def _with_hold_default(policy: Policy, written: Json) -> Policy:
    """Apply the default of the ``hold`` of a freeze or a cut."""
    hold = facts_of(policy.action).hold if policy.target is TargetKind.POD else None
    return replace(policy, hold=hold) if hold and "hold" not in written else policy


def _with_partial_drain_defaults(policy: Policy, written: Json) -> Policy:
    """A partial drain's taint is only a preference, which no autoscaler minds.

    Holding it tests nothing, and makes a descheduler evict pods on other nodes.
    """
    if "hold" not in written:
        policy = replace(policy, hold=timedelta(0))
    if "statusTaint" not in written["node"]:
        policy = replace(policy, node=replace(policy.node, status_taint=False))
    return policy


def fingerprint(content: str | bytes | Problem, environ: Mapping[str, str]) -> str:
    """Hash a configuration's file and variables, to tell it from another."""
    content = content.encode() if isinstance(content, str) else content
    variables = sorted(select_overrides(environ).items())
    return hashlib.sha256(repr((content, variables)).encode()).hexdigest()


def find_in_volume(path: Path) -> str | None:
    """Return the path at which the kubelet provides this file; None if it doesn't.

    The kubelet writes each version of a volume into a folder such as ``..2027_01_05``, and points
    the link ``..data`` at it. Where the file leads counts, since a link may lead out of the volume.
    """
    resolved = Path(os.path.realpath(path))
    for version in resolved.parents:
        # Not by comparing with the link's target, which may change at this very moment.
        if version.name.startswith("..") and (version.parent / "..data").is_symlink():
            return str(version.parent / resolved.relative_to(version))
    return None


class FileSettings:
    """A configuration file that may change at any time. The environment is read once.

    Each `load` resolves the path again, because a ConfigMap volume is updated through a symlink.
    """

    def __init__(
        self,
        path: str | os.PathLike[str],
        environ: Mapping[str, str],
        now: Callable[[], datetime] = lambda: datetime.now(UTC),
    ) -> None:
        self._path = Path(path)
        self._environ = select_overrides(environ)
        self._now = now
        self._cached: tuple[bytes | Problem, Loaded] | None = None

    def load(self) -> Loaded:
        """Return the current configuration. Unchanged content is not parsed again.

        While the file is invalid, missing or unreadable, the result has its problems and the last
        valid configuration.
        """
        content = read_file(self._path)
        last_content, last_loaded = self._cached or (None, None)
        if last_loaded is not None and last_content == content:
            return last_loaded
        last_valid = last_loaded.configuration if last_loaded else None
        result = load_text(content, self._environ, self._now())
        in_volume = find_in_volume(self._path)
        loaded = Loaded(
            configuration=result.configuration or last_valid,
            problems=tuple(map(str, result.problems)),
            fingerprint=fingerprint(content, self._environ),
            mounted=MountedFile(in_volume, content)
            if in_volume and isinstance(content, bytes)
            else None,
        )
        # One assignment, so that another thread sees either the old state or the new one.
        self._cached = content, loaded
        return loaded
