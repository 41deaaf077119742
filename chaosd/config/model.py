"""The configuration: every key with its type, default and meaning.

``chaosd.loading`` reads files straight into these classes. The JSON schema, docs/configuration.md
and the names of environment variables are generated from them, so the docstrings are written for
users.

A loaded policy already includes the global settings: its windows are narrowed by the global ones,
it is a dry run if either level says so, and its `hold` is zero unless its action has one.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from fnmatch import fnmatchcase
from typing import Annotated, Any, Literal, get_args, override

from chaosd.config import types
from chaosd.config.backup import EtcdBackup, RestoreDrill, SnapshotInterval
from chaosd.config.front_door import FrontDoor
from chaosd.config.headers import Header, check_headers
from chaosd.config.take import Pods
from chaosd.config.types import Keys, Mistakes, OrBare, OrWord, Word, WrittenAs, one_of, schema
from chaosd.duration import render
from chaosd.k8s import meta
from chaosd.k8s.owner_keys import ENABLED
from chaosd.k8s.selector import Selector
from chaosd.schedule.period import EACH_YEAR, Period, has_offset, render_boundary
from chaosd.schedule.times import Every, MeanTime, Schedule
from chaosd.schedule.windows import (
    Always,
    Dates,
    Holidays,
    Monthly,
    Rule,
    Weekly,
    Windows,
    check_holidays,
)
from chaosd.text import OpenEnum

DEFAULT_FREEZE = timedelta(seconds=60)
MAX_FREEZE = timedelta(minutes=5)
ETCD = meta.ETCD
"""The kind of a declared cluster in workload keys and locks: ``Etcd/<name>``."""
CONTROL_PLANE = meta.CONTROL_PLANE
"""The kind of a control plane component in workload keys: ``ControlPlane/<component>``."""
EVERYTHING = Selector()
ALWAYS = Windows("UTC")


class TargetKind(OpenEnum):
    """What a policy takes down. Plug-ins can add kinds, whose names have a domain, such as
    ``example.com/workload``."""

    POD = "pod"
    NODE = "node"
    ETCD = "etcd"
    CONTROL_PLANE = "controlPlane"


class Action(OpenEnum):
    """How a victim is taken down. A plug-in's kind has its own actions."""

    EVICT = "evict"
    CRASH = "crash"
    FREEZE = "freeze"
    CUT = "cut"
    DRAIN = "drain"
    REBOOT = "reboot"
    TERMINATE = "terminate"
    KILL = "kill"
    MOVE_LEADER = "moveLeader"


class BudgetMode(StrEnum):
    """How a policy treats PodDisruptionBudgets."""

    RESPECT = "respect"
    EXERCISE = "exercise"
    BYPASS = "bypass"


OtherValues = Literal["veto", "ignore"]
Draw = Literal["random", "evidence"]
ServiceCheckMode = Literal["connections", "requests"]
OnFailure = Literal["record", "pause", "halt"]
ProbeTime = Literal["before", "during", "after"]
MemberRole = Literal["any", "leader", "follower"]
Component = Literal["kube-apiserver", "kube-scheduler", "kube-controller-manager"]
COMPONENTS: tuple[Component, ...] = get_args(Component)


@dataclass(frozen=True, slots=True)
class WeeklyKeys(Keys):
    """Hours on some days of the week."""

    days: types.Days
    """The days of the week, such as `Mon-Fri`."""
    from_: types.Start
    """The start time."""
    to: types.End
    """The end time (exclusive). If it is before `from`, the window ends on the next day."""

    @override
    def mistakes(self) -> Mistakes:
        return _check_length(self.from_, self.to)


@dataclass(frozen=True, slots=True)
class MonthlyKeys(Keys):
    """Some days of every month: whole days, or the same hours on each, as in `weekly`."""

    days: types.DaysOfMonth
    """The days of the month, such as `1-5`, `last 3 days` or `last Fri`."""
    from_: types.Start | None = None
    """The start time. By default `00:00`."""
    to: types.End | None = None
    """The end time (exclusive). By default `24:00`."""

    def rule(self, name: str = "") -> Monthly:
        """The rule."""
        return Monthly(self.days, self.from_ or 0, 86_400 if self.to is None else self.to, name)

    @override
    def mistakes(self) -> Mistakes:
        rule = self.rule()
        return _check_length(rule.start, rule.end)


def _check_length(start: int, end: int) -> Mistakes:
    if start == end:
        advice = 'write from: "00:00" and to: "24:00" for whole days'
        yield ("to",), f"the same time as from: {advice}"


@dataclass(frozen=True, slots=True)
class DatesKeys(Keys):
    """Whole local days, or the time between two hours on the calendar."""

    first: types.FirstDay
    """The first day, or the start, like `2027-06-11 15:00`. Without a year, like `12-24`, the rule
    repeats every year."""
    last: types.LastDay
    """The last day, included. With a time, like `2027-06-14 08:00`, the rule ends at that time."""

    def rule(self, name: str = "") -> Dates | Period:
        """The rule."""
        has_time = isinstance(self.first, datetime) or isinstance(self.last, datetime)
        return (Period if has_time else Dates)(self.first, self.last, name)

    @override
    def mistakes(self) -> Mistakes:
        rule = self.rule()
        if (self.first.year == EACH_YEAR) != (self.last.year == EACH_YEAR):
            yield ("last",), "write both first and last with a year, or neither"
        elif has_offset(self.first) != has_offset(self.last):
            yield (
                ("last",),
                "write both first and last with a time and an offset, or neither with an offset",
            )
        elif isinstance(rule, Period):
            if rule.end <= rule.start and not rule.is_over_new_year:
                last, first = map(render_boundary, (self.last, self.first))
                yield ("last",), f"{last} isn't after first, {first}: write a later time"
        elif self.first > self.last and self.first.year != EACH_YEAR:
            reason = f"{self.last} is before first, {self.first}"
            yield ("last",), f"{reason}: swap them, or correct the year"


@dataclass(frozen=True, slots=True)
class HolidaysKeys(Keys):
    """Public holidays, as whole local days."""

    country: types.Country
    """The country's two-letter ISO 3166-1 code."""
    subdivision: types.PastedText | None = None
    """The ISO 3166-2 code of a state or region, like `BE` or `ENG`. Without it, a `deny` rule
    also covers the holidays that at least half of the regions keep. `none`: only national ones."""

    @override
    def mistakes(self) -> Mistakes:
        try:
            check_holidays(self.country, self.subdivision)
        except ValueError as error:
            yield ("subdivision",), str(error)


@dataclass(frozen=True, slots=True)
class RuleKeys(Keys):
    """One rule that opens or closes a window. Set exactly one of `weekly`, `monthly`, `dates` and
    `holidays`."""

    __pydantic_config__ = one_of("weekly", "monthly", "dates", "holidays")

    name: types.PastedText = ""
    """A name for messages."""
    weekly: WeeklyKeys | None = None
    """Hours of the week."""
    monthly: MonthlyKeys | None = None
    """Days of each month."""
    dates: DatesKeys | None = None
    """Days of the calendar."""
    holidays: HolidaysKeys | None = None
    """Public holidays."""

    def value(self) -> Rule:
        """The rule."""
        match self.weekly or self.monthly or self.dates or self.holidays:
            case WeeklyKeys(days, start, end):
                return Weekly(days, start, end, self.name)
            case MonthlyKeys() | DatesKeys() as keys:
                return keys.rule(self.name)
            case HolidaysKeys(country, subdivision):
                return Holidays(country, subdivision, self.name)
        raise AssertionError("exactly one of them is written")


EMPTY_ALLOW = (
    "has no rules, which could mean never or always: add a rule, or write always."
    " To stop kills, write halted: true at the top, or dryRun: true in a policy"
)
AnyRule = Annotated[Rule, WrittenAs(RuleKeys)]
AllowRule = Annotated[AnyRule, OrWord("always", Always())]


@dataclass(frozen=True, slots=True)
class WindowKeys(Keys):
    """When kills may start. The windows of a policy only narrow the global ones."""

    allow: Annotated[tuple[AllowRule, ...] | None, OrWord("always", (Always(),))] = None
    """Open while any of these rules applies. Required at the top level, unless `dryRun` is
    `true`."""
    deny: tuple[AnyRule, ...] = ()
    """Closed while any of these rules applies, whatever `allow` says."""

    @override
    def mistakes(self) -> Mistakes:
        if self.allow == ():
            yield ("allow",), EMPTY_ALLOW

    def value(self) -> Windows:
        """The windows, in no time zone yet."""
        return Windows("", () if self.allow is None else (self.allow,), self.deny)


@dataclass(frozen=True, slots=True)
class ScheduleKeys(Keys):
    """When a policy kills. Set exactly one of `every`, `cron` and `meanTimeBetweenKills`
    ([examples](schedules.md#schedules))."""

    __pydantic_config__ = one_of("every", "cron", "meanTimeBetweenKills")

    every: types.Duration | None = None
    """One attempt per period, at a time that the seed chooses. If the windows are closed then, it
    moves into the next window that ends before the next attempt, or is skipped."""
    jitter: types.DurationOrZero | None = None
    """With `every`: delay each attempt by a random time up to this. Must be less than `every`."""
    cron: types.CronTimes | None = None
    """One attempt at each of these local times, such as `0 10 * * TUE`."""
    mean_time_between_kills: types.Duration | None = None
    """The average time between two kills of each workload, including closed hours. The times are
    random, and spread evenly over the open windows."""
    min_gap: types.Duration | None = None
    """With `meanTimeBetweenKills`: the shortest time between two kills of a workload. At least
    `deadline` + `cooldown`, which is also the default."""

    @override
    def mistakes(self) -> Mistakes:
        if self.jitter is not None and self.every is None:
            yield ("jitter",), "only works with every: remove it"
        if self.jitter and self.every and self.jitter >= self.every:
            yield ("jitter",), f"write less than every, {render(self.every)}"
        if self.min_gap is not None and self.mean_time_between_kills is None:
            advice = "remove it, and write cooldown in the policy"
            yield ("minGap",), f"only works with meanTimeBetweenKills: {advice}"

    def value(self) -> Schedule:
        """The schedule."""
        zero = timedelta(0)
        if self.every:
            return Every(self.every, self.jitter or zero)
        return self.cron or MeanTime(self.mean_time_between_kills or zero, self.min_gap or zero)


@dataclass(frozen=True, slots=True)
class Select(Keys):
    """Which candidates a policy may choose, among those that opted in. All conditions that are set
    must hold."""

    namespaces: tuple[types.NamespaceGlob, ...] = ()
    """For pods: names or globs, like `team-*`. `!production` excludes one. `kube-system` must be
    named in full."""
    namespace_labels: types.Labels = EVERYTHING
    """For pods: the namespace's labels, like `env in (test, staging)`."""
    labels: types.Labels = EVERYTHING
    """For pods: the labels of the workload or its pods."""
    annotations: types.Labels = EVERYTHING
    """Like `labels`, but for annotations."""
    kinds: tuple[types.Kind, ...] = ("Deployment", "StatefulSet")
    """For pods: the [kinds](#how-to-write-values) of workloads."""
    names: types.Regex = ""
    """The names of workloads or nodes, like `^api-`."""
    nodes: types.Labels = EVERYTHING
    """The labels of nodes. A pod matches if its node does."""
    min_age: types.DurationOrZero = timedelta(minutes=10)
    """Spare candidates that are younger than this."""
    min_replicas: types.Count = 2
    """Spare workloads with fewer Ready pods."""

    def in_namespace(self, name: str) -> bool:
        spared = [glob[1:] for glob in self.namespaces if glob.startswith("!")]
        wanted = [glob for glob in self.namespaces if not glob.startswith("!")]
        return any(fnmatchcase(name, glob) for glob in wanted or ("*",)) and not any(
            fnmatchcase(name, glob) for glob in spared
        )

    @property
    def named(self) -> tuple[str, ...]:
        """The selected namespaces if all are named in full, or () if there is a glob."""
        names = tuple(dict.fromkeys(glob for glob in self.namespaces if not glob.startswith("!")))
        return () if any(set("*?") & set(name) for name in names) else names


@dataclass(frozen=True, slots=True)
class NodeRules(Keys):
    """Limits for policies with `target: node`. To choose among the nodes that have opted in, use
    `select.nodes`, `select.names` and `select.minAge`."""

    max_unavailable: types.Count = 1
    """How many of the selected nodes may be out of service at once: not Ready, cordoned, being
    deleted, or taken by chaosd."""
    pool: types.PoolLabel = ""
    """The label that names a node's pool, like `eks.amazonaws.com/nodegroup`. By default all nodes
    are one pool."""
    min_nodes: types.CountOrZero = 1
    """How many Ready, schedulable nodes must remain in the pool."""
    last_of_zone: types.Flag = False
    """Allow taking down the last Ready node of a zone."""
    control_plane: types.Flag = False
    """Allow taking down control plane nodes. They are never terminated."""
    empty_dir: types.Flag = False
    """Allow evicting pods that keep [data in an `emptyDir`](concepts.md#harm-that-needs-consent),
    except those of StatefulSets."""
    allow_outage: types.Flag = False
    """Allow [outages](nodes.md#outages) of workloads that don't have `chaosd.io/allow-outage`. This
    never allows a loss of data."""
    status_taint: types.Flag = True
    """Drain with [a taint](nodes.md#return-a-node-to-service) that can't keep cluster-autoscaler
    from adding nodes. `false` means `chaosd.io/drain`, which is the default with `partial`."""
    switchover: types.Flag = False
    """Drain the node of a CloudNativePG primary, and wait until the operator has
    [switched over](databases.md#rehearse-the-switchover)."""
    partial: types.Flag = False
    """With `drain`: [move at most one pod](nodes.md#partial-and-full-drains) of each workload that
    has opted in, and leave the rest."""


@dataclass(frozen=True, slots=True)
class Limits(Keys):
    """How many kills are allowed. The defaults are for the top level, which counts all policies
    together. A policy's own limits apply in addition.

    Each victim counts as one kill, and so does an unclear kill. Refused and failed ones don't
    count.
    """

    per_hour: types.Kills | None = None
    """Maximum kills within any 60 minutes."""
    per_day: types.KillsADay | None = None
    """Maximum kills within any 24 hours. At most 1000."""
    concurrent: types.Kills | None = None
    """Maximum kills in progress at once. A kill counts until its workload recovers or its deadline
    passes."""
    unrecovered: types.Kills | None = None
    """Top level only. All kills stop when this many workloads [haven't
    recovered](operations.md#a-workload-didnt-recover)."""
    min_gap: types.UpToADay | None = None
    """The minimum time between two kills. At most `24h`."""


_LeaseName = Annotated[
    str,
    types.text(
        "Lease name", "my-controller", "^(kube-system/)?[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$"
    ),
]


@dataclass(frozen=True, slots=True)
class LeaderKeys(Keys):
    """For pods with `member`: how chaosd finds the leader. Set either `lease` or `labels`. By
    default, the leader is the pod that holds a Lease in its namespace."""

    __pydantic_config__ = one_of("lease", "labels")

    lease: _LeaseName | None = None
    """The Lease that it holds, in the workload's namespace or as
    [`kube-system/NAME`](pods.md#a-lease-in-kube-system)."""
    labels: types.Labels | None = None
    """Labels that only the running leader has, like `role=primary`."""

    @override
    def mistakes(self) -> Mistakes:
        if self.labels is not None and not self.labels:
            yield ("labels",), "empty, so every pod would lead: write labels such as role=primary"


NO_PROBE = ("none",)
"""The value of a policy's `probes` when it says `none`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy(Keys):
    """What is killed, when, and within which limits. Only the size of the file limits the number of
    policies."""

    name: types.Name
    """A unique name, for metrics and logs."""
    target: Annotated[TargetKind, Word(TargetKind, "^[a-z0-9][-a-z0-9.]*/[a-z0-9][-a-z0-9]*$")]
    """What is taken down. Plug-ins can add [more kinds](victims.md)."""
    action: Annotated[Action, Word(Action, "^[a-z][a-zA-Z]*$", "target")]
    """For pods: [`evict`, `crash`](pods.md), [`freeze` or `cut`](freeze.md). For
    [nodes](nodes.md#reboot-or-terminate): `drain`, `reboot` or `terminate`. For
    [etcd](etcd.md#kill-a-member): `kill` or `moveLeader`. For the [control
    plane](etcd.md#crash-the-control-plane): `crash`."""
    clusters: tuple[types.Name, ...] = ()
    """Required with `target: etcd`: names of clusters in `etcd`."""
    components: tuple[Component, ...] = COMPONENTS
    """With `target: controlPlane`: the components that may lose an instance. For a scheduler or
    controller manager, that is the leader."""
    member: MemberRole = "any"
    """For pods, and for etcd with `kill`: which one to kill, by its role at that moment."""
    leader: LeaderKeys | None = None
    """For pods with `member`: how the leader is found. By default it is the pod of the workload
    that holds a Lease in its namespace."""
    take: Pods | None = None
    """With `evict`: [how many pods](pods.md#take-several-pods) of one workload go down together,
    like `2`, `50%` or `all`. By default one."""
    container: types.Container = ""
    """With `crash` and `freeze`: the container to act on. By default the one in
    `kubectl.kubernetes.io/default-container`, or else the first, but never the proxy of a mesh."""
    options: Annotated[Any, types.MAP] = None
    """With a plug-in's target: the plug-in's own keys."""
    grace_period_seconds: types.GraceSeconds | None = None
    """How long an evicted pod may take to stop. By default the pod's own grace period."""
    schedule: Annotated[Schedule, WrittenAs(ScheduleKeys)]
    """When to kill."""
    count: types.Count = 1
    """How many victims at a time, in different workloads or etcd clusters. At most `concurrent`."""
    select: Select = Select()
    """Which victims it may choose from."""
    draw: Draw = "random"
    """With `every` and `cron`: how the next victim is chosen. `evidence` is [a
    queue](report.md#the-queue) that puts possible fixes and untested workloads first."""
    after: Annotated[tuple[types.FailureName, ...], OrBare(in_schema=True)] = ()
    """For pods: take only workloads that [survived](production.md#from-gentle-to-harsh) each of
    these kinds of failure, such as `evict`."""
    pdb: BudgetMode = BudgetMode.RESPECT
    """How the policy treats [PodDisruptionBudgets](pods.md#disruption-budgets). `exercise` evicts
    as many pods at once as a budget allows, and `bypass` ignores budgets."""
    deadline: types.Duration = timedelta(minutes=10)
    """How long a workload may take to recover, or a node to be drained, held and returned. Nothing
    starts if the window closes before that. For nodes the default is `15m`."""
    hold: types.DurationOrZero = timedelta(minutes=5)
    """How long a drained node stays out of service, or a freeze or a cut lasts (those at most
    `5m`). The default is `0s` with `node.partial`, `1m` for a freeze and `40s` for a cut. It is at
    most a third of `deadline`, which also shortens the default."""
    tolerance: types.Duration = timedelta(seconds=30)
    """With `freeze`: how long requests may fail. Make `hold` 10 seconds longer. With
    `leader.labels`: how long the failover may take."""
    node: NodeRules = NodeRules()
    """Limits for nodes."""
    cooldown: types.DurationOrZero = timedelta(hours=1)
    """How long a workload (or node, or etcd cluster) is left alone after it has recovered."""
    spare_failed: types.Flag | None = None
    """Spare a workload from what it [didn't survive](report.md#skip-workloads-that-failed). By
    default, chaosd repeats only the plain eviction of one pod, and only if a rollout has that
    failure too: requests that are lost while a pod stops or starts."""
    dry_run: types.Flag = False
    """Decide and report, but kill nothing. `false` can't override a global `true`."""
    windows: Annotated[Windows, WrittenAs(WindowKeys)] = ALWAYS
    """Narrows the global windows."""
    probes: Annotated[tuple[types.Name, ...], OrWord("none", NO_PROBE)] = ()
    """Names of the `probes` that apply to this policy. By default all."""
    shutdown_probe: types.Flag = True
    """Run [the checks](result-reference.md#the-checks) that measure each kill of pods or nodes."""
    service_check: ServiceCheckMode = "requests"
    """What the [Service check](result-reference.md#the-service-check) sends without a `check-path`:
    `requests` for the application's HTTP or gRPC probe, or only `connections`."""
    limits: Limits = Limits()
    """Limits for this policy, in addition to the global ones."""

    @property
    def has_role(self) -> bool:
        """Whether it chooses pods by their role, as leaders or followers."""
        return self.target is TargetKind.POD and self.member != "any"

    @property
    def goes_by_results(self) -> bool:
        """Whether earlier kills decide whom it draws, so that it needs each workload's setup."""
        return self.draw == "evidence" or bool(self.after)

    @property
    def fewest_pods(self) -> int:
        """How many kills one attempt counts as in limits, for the smallest workload."""
        return self.take.of(self.select.min_replicas) if self.take else 1

    @property
    def longest_hold(self) -> timedelta:
        """The upper limit of `hold`: a third of the deadline, in whole seconds.

        Half of the deadline is for evicting; the rest is for holding the node and for recovering.
        """
        return timedelta(seconds=self.deadline // timedelta(seconds=3))


@dataclass(frozen=True, slots=True)
class EtcdPods(Keys):
    """Members that are pods of this Kubernetes cluster. chaosd connects to each pod's IP."""

    namespace: types.Namespace
    """The namespace of the pods. chaosd needs a `Role` there to read them."""
    labels: types.Labels
    """Labels that all members have, and no other pods."""
    port: types.Port = 2379
    """The client port."""
    scheme: Literal["https", "http"] = "https"
    """`http` is for members without TLS."""

    @override
    def mistakes(self) -> Mistakes:
        if not self.labels:
            reason = "empty, so every pod of the namespace would count as a member"
            advice = "write labels that only members have, such as app.kubernetes.io/name=etcd"
            yield ("labels",), f"{reason}: {advice}"


@dataclass(frozen=True, slots=True)
class TlsFiles(Keys):
    """PEM files for `https`, in chaosd's container. They are read again whenever they change."""

    __pydantic_config__ = schema(dependentRequired={"cert": ["key"], "key": ["cert"]})

    ca: types.FilePath = ""
    """The CA that signed the servers' certificates. By default the system's CAs."""
    cert: types.FilePath = ""
    """A client certificate. Needs `key`."""
    key: types.FilePath = ""
    """Its private key."""
    server_name: types.HostName = ""
    """The name that the servers' certificates must have. By default the host in the URL."""

    @override
    def mistakes(self) -> Mistakes:
        if bool(self.cert) != bool(self.key):
            missing, present = ("key", "cert") if self.cert else ("cert", "key")
            yield (missing,), f"missing, but {present} needs it: write both, or neither"


def _check_tls(tls: TlsFiles | None, *urls: str) -> Mistakes:
    """Report `tls` if one of the URLs or schemes is plain HTTP."""
    if tls and any(url.partition(":")[0] == "http" for url in urls):
        yield ("tls",), "only works with https: write https in place of http, or remove it"


@dataclass(frozen=True, slots=True)
class EtcdAuth(Keys):
    """The user that chaosd signs in as, if etcd's authentication is enabled."""

    username: Annotated[str, types.text("user name", "root", r"^.*\S.*$")]
    """A user with the role `root`."""
    password_file: types.FilePath
    """A file with only the password, read at each sign-in."""

    @override
    def mistakes(self) -> Mistakes:
        if not self.password_file:
            yield ("passwordFile",), "empty: write the absolute path of the file with the password"


def pod_of_url(url: str) -> str | None:
    """Return ``namespace/name`` of the pod in a URL like ``POD.SERVICE.NAMESPACE.svc``, or None."""
    name = re.match(r"https?://([^./]+)\.[^./]+\.([^./]+)\.svc(?:[.:/]|$)", url.lower())
    return f"{name[2]}/{name[1]}" if name else None


NO_NODE = ("none",)
"""The value of an etcd cluster's `nodes` when it says `none`."""


@dataclass(frozen=True, slots=True)
class EtcdCluster(Keys):
    """[A declared cluster](etcd.md#declare-a-cluster), whose quorum no policy may break. Set either
    `endpoints` or `pods`."""

    __pydantic_config__ = one_of("endpoints", "pods")

    name: types.Name
    """A unique name, for policies, metrics and logs."""
    endpoints: tuple[types.ServerUrl, ...] = ()
    """The client URLs of all its members, such as `https://10.0.0.1:2379`."""
    nodes: Annotated[tuple[types.Text, ...], OrWord("none", NO_NODE)] = ()
    """The node of each endpoint, in the same order, or `none` if the members run outside this
    Kubernetes cluster. By default chaosd goes by the nodes' addresses."""
    pods: EtcdPods | None = None
    """The members, if they are pods of this Kubernetes cluster."""
    tls: TlsFiles | None = None
    """TLS settings for `https`. By default the system's CAs and no client certificate."""
    auth: EtcdAuth | None = None
    """The user and password for etcd. By default chaosd doesn't sign in."""
    backup: EtcdBackup | None = None
    """No member is taken down while the newest backup is too old. By default backups don't
    matter."""
    snapshot_check: SnapshotInterval | None = None
    """How often chaosd [verifies a snapshot](etcd-backups.md#snapshot-checks), at least `1m`. No
    member is taken down if the last check failed."""

    @override
    def mistakes(self) -> Mistakes:
        yield from _check_tls(self.tls, *self.endpoints, self.pods.scheme if self.pods else "")
        if self.nodes not in ((), NO_NODE) and len(self.nodes) != len(self.endpoints):
            count = f"{len(self.nodes)} for {len(self.endpoints)} endpoints"
            advice = "write the node of each endpoint, in their order, or none if there are none"
            yield ("nodes",), f"{count}: {advice}"
        for number, url in enumerate(self.endpoints):
            is_service = re.search(r"\.svc[.:]", url.lower()) and not pod_of_url(url)
            if is_service:  # its pod can't be protected
                advice = "write pods: {namespace: etcd, labels: app=etcd} in place of endpoints"
                yield ("endpoints", number), f"{url} is a Service: {advice}"

    @property
    def key(self) -> str:
        """Its workload key, which is also the lock that an intent on it holds: ``Etcd/<name>``."""
        return f"{ETCD}/{self.name}"


ALERTS = "alerts"
"""The name of the ready-made probe for firing alerts."""
DEFAULT_ALERTS = (
    'severity!~"(?i)none|debug|info(rmation(al)?)?|notice|warn(ing)?|ticket|low|minor|p[3-5]",'
    ' alertname!~"(?i)watchdog|heartbeat|.*deadmans?(switch|snitch)"'
)
"""Every alert that isn't known to be mild, or to fire always. Teams name their severities freely,
so a list of the serious ones would let kills through during somebody's incident."""


@dataclass(frozen=True, slots=True)
class Prometheus(Keys):
    """Your Prometheus. [Nothing is killed](probes.md) while a serious alert is firing there, or
    while it doesn't answer."""

    url: types.Url
    """Its address, such as `http://prometheus.monitoring:9090`."""
    alerts: types.AlertMatchers = DEFAULT_ALERTS
    """Which firing alerts stop all kills, by their labels. By default, all but mild ones and
    heartbeats. `none`: no alert does."""
    tls: TlsFiles | None = None
    """TLS settings for `https`. By default the system's CAs and no client certificate."""
    bearer_token_file: types.FilePath = ""
    """A file with a bearer token, read for each query."""
    cluster_labels: types.LabelMatchers = ""
    """If clusters share this Prometheus: the labels of this one's series, such as
    `cluster="prod"`. They select its [alerts](probes.md#clusters-that-share-a-store), also in
    Alertmanager, and its [real traffic](clear-result.md#count-your-users-errors)."""
    headers: tuple[Header, ...] = ()
    """More HTTP headers, such as `X-Scope-OrgID` for Mimir."""

    @override
    def mistakes(self) -> Mistakes:
        yield from check_headers(self.headers, self.bearer_token_file)
        yield from _check_tls(self.tls, self.url)


@dataclass(frozen=True, slots=True)
class Alertmanager(Keys):
    """Your [Alertmanager](probes.md#alerts-from-alertmanager-or-grafana), for alerts that
    Prometheus doesn't know. Nothing is killed while a serious alert is firing there, while it
    doesn't answer, or while it has no alerts at all."""

    url: types.Url
    """Its address, such as `http://alertmanager.monitoring:9093`."""
    alerts: types.AlertMatchers = DEFAULT_ALERTS
    """Which firing alerts stop all kills, by their labels. By default, all but mild ones and
    heartbeats. `none`: no alert does."""
    tls: TlsFiles | None = None
    """TLS settings for `https`. By default the system's CAs and no client certificate."""
    bearer_token_file: types.FilePath = ""
    """A file with a bearer token, read for each request."""
    headers: tuple[Header, ...] = ()
    """More HTTP headers, such as `X-Scope-OrgID` for Mimir."""

    @override
    def mistakes(self) -> Mistakes:
        yield from check_headers(self.headers, self.bearer_token_file)
        yield from _check_tls(self.tls, self.url)


@dataclass(frozen=True, slots=True, kw_only=True)
class Probe(Keys):
    """Up to 20 [queries or URLs](probes.md#your-own-probes) that must be healthy for chaosd to
    kill. Set either `query` with `expect`, or `url`. Only `url` takes `tls` and `headers`."""

    __pydantic_config__ = one_of("url", "query expect")

    name: types.Name
    """A unique name, for reasons and logs."""
    query: types.Query = ""
    """A PromQL query for the server under `prometheus`."""
    expect: types.Expectation = ""
    """A comparison for a single value, like `< 0.01`, or `empty` for no result."""
    url: types.Url = ""
    """It must answer a GET with 2xx within 5 seconds."""
    tls: TlsFiles | None = None
    """TLS settings for an `https` `url`. By default the system's CAs and no client certificate."""
    bearer_token_file: types.FilePath = ""
    """With `url`: a file with a bearer token."""
    headers: tuple[Header, ...] = ()
    """With `url`: more HTTP headers."""
    when: tuple[ProbeTime, ...] = ("before", "during", "after")
    """When the probe must be healthy: `before` a kill, `during` the policy's deadline, and `after`
    it. `before` is required."""
    on_failure: OnFailure = "record"
    """What a failure during or after a kill does, besides being recorded: `pause` the policy, or
    `halt` all kills until `chaosd resume`."""

    @override
    def mistakes(self) -> Mistakes:
        yield from check_headers(self.headers, self.bearer_token_file)
        keys = {"tls": self.tls, "bearerTokenFile": self.bearer_token_file, "headers": self.headers}
        for key, value in keys.items():
            if value and not self.url:
                yield (key,), "only works with url: write it under prometheus at the top"
        yield from _check_tls(self.tls, self.url)
        if "before" not in self.when:
            reason = "a probe that may fail before the kill can't tell what the kill did"
            yield ("when",), f"add before: {reason}"


@dataclass(frozen=True, slots=True)
class Messages(Keys):
    """Where chaosd sends [messages](monitoring.md#messages)."""

    addresses: types.FilePath = "/etc/chaosd/messages"
    """A folder with one file of addresses per owner, and a file `platform` for the team that runs
    chaosd. The chart mounts the Secret `messagesSecret` there."""
    kills: types.Flag = False
    """Also tell owners of each kill from which their workload recovered."""


@dataclass(frozen=True, slots=True)
class OptIn(Keys):
    """How workloads, namespaces and nodes opt in."""

    label: types.LabelKey = ENABLED
    """The label that opts in a workload, its pods, its namespace or a node."""
    value: types.OptInValue = "true"
    """The value that opts in."""
    other_values: OtherValues = "veto"
    """Whether other values of the label are a veto. Choose `ignore` for a label such as
    `environment=test`. Any value of `chaosd.io/enabled` but `true` is always a veto."""

    @property
    def labels(self) -> tuple[str, ...]:
        """The labels that may hold a veto, each once."""
        return tuple(dict.fromkeys((self.label, ENABLED)))

    def is_on_pod(self, labels: Mapping[str, str]) -> bool:
        """Whether these labels of a pod, or of a pod template, opt it in."""
        # kube-monkey reads it only on workloads. Teams that left it still have it on templates.
        return labels.get(self.label) == self.value and self.label != "kube-monkey/enabled"

    @property
    def needs_label(self) -> bool:
        """Whether only the label opts in. No configuration file can change that."""
        return True


@dataclass(frozen=True, slots=True)
class Helper(Keys):
    """Allows [helper pods](security.md#the-helper-pod), which run as root on their node. `crash`,
    `freeze`, `cut` and `reboot` need them. So does `kill`, except for etcd members that are pods
    with their own disk."""

    namespace: types.Namespace = ""
    """Their namespace, which must allow privileged pods. Without it, helpers are off."""
    image: types.Image = ""
    """chaosd's own image, by its digest. The chart sets it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Configuration(Keys):
    """The top level of the configuration file."""

    dry_run: types.Flag = True
    """Decide and report, but kill nothing."""
    timezone: types.Zone = "UTC"
    """The time zone of windows and schedules, such as `Europe/Berlin`."""
    cluster: types.Text = ""
    """The name of this cluster in metrics and messages."""
    page_url: types.Url | None = None
    """Where people open the status page, for [links to kills](monitoring.md#links-to-a-kill)."""
    seed: types.Filled | None = None
    """The same seed gives the same schedule and random choices. By default the UID of the namespace
    `kube-system`."""
    namespaces: tuple[types.Namespace, ...] | None = None
    """Read only these namespaces ([namespaced mode](deploy.md#namespaced-mode)). Then `seed` is
    required, and nodes, etcd and the control plane are out of reach."""
    opt_in: OptIn = OptIn()
    """The label by which victims opt in."""
    owner_label: types.LabelKey | None = None
    """The label or annotation that names an [owner](risks.md#owners). By default
    `app.kubernetes.io/part-of`, `team` or `owner`."""
    placebo_every: types.CountOrZero = 20
    """One in this many evictions is followed by a [placebo run](report.md#placebo-runs). `0`:
    never."""
    survey_every: types.Duration = timedelta(minutes=5)
    """How often workloads are read for `meanTimeBetweenKills` and `draw: evidence`."""
    pause_after_outage: types.DurationOrZero = timedelta(minutes=5)
    """How long nothing is killed after the API server or chaosd was down for over 15 seconds."""
    halted: types.Flag = False
    """Kill nothing new."""
    windows: Annotated[Windows, WrittenAs(WindowKeys)] = ALWAYS
    """When kills may start."""
    limits: Limits = Limits(per_hour=6, per_day=20, concurrent=1, unrecovered=2)
    """How many kills are allowed, across all policies."""
    helper: Helper | None = None
    """Allows the helper pod for `crash`, `freeze`, `cut`, `reboot`, and `kill` of etcd on nodes."""
    etcd: tuple[EtcdCluster, ...] = ()
    """Declared etcd clusters. No policy may break their quorum, and only these can be a policy's
    target."""
    restore_drill: RestoreDrill | None = None
    """Report the result of the [restore drill](etcd-backups.md#restore-drill), and optionally wait
    for it. The chart sets this with `restoreDrill.enabled`. By default no result is read."""
    prometheus: Prometheus | None = None
    """Your Prometheus. Serious alerts that are firing there stop all kills."""
    alertmanager: Alertmanager | None = None
    """Your Alertmanager, for alerts that Prometheus doesn't know. They stop all kills, too."""
    probes: tuple[Probe, ...] = ()
    """Queries and URLs that must be healthy before, during and after a kill. At most 20."""
    front_door: FrontDoor | None = None
    """The load balancers through which evictions are also checked. By default none is called."""
    messages: Messages = Messages()
    """Where chaosd sends messages."""
    policies: tuple[Policy, ...]
    """What is killed, and when. Only the file's size limits their number."""

    def policy(self, name: str) -> Policy | None:
        return next((policy for policy in self.policies if policy.name == name), None)

    def etcd_cluster(self, name: str) -> EtcdCluster | None:
        return next((cluster for cluster in self.etcd if cluster.name == name), None)
