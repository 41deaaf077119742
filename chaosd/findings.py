"""What ``chaosd risks`` finds. It is apart from the rules because the daemon's state holds it."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from msgspec import Struct

type Manifest = Mapping[str, Any]


class Finding(Struct, frozen=True, rename="camel", kw_only=True):
    """One risk of one object, as ``chaosd risks`` finds it."""

    rule: str
    about: str
    owner: str
    owner_from: str
    """Where the owner's name was found."""
    what: str
    why: str
    change: tuple[Manifest, ...] = ()
    """Patches that fix it."""
    create: tuple[Manifest, ...] = ()
    """Objects to create that fix it."""
    run: str = ""
    """A command that fixes it."""
    check: str = ""
    """What a person should check or do, above all where no fix is known to be safe."""
    place: str = ""
    """The object's file and line, if it is from a file."""
    proof: str = "not tested"
    """What kills have shown about it."""


class Coverage(Struct, frozen=True, rename="camel", kw_only=True):
    """What a scan judged, and what it didn't."""

    workloads: int = 0
    """How many workloads were checked."""
    other_objects: int = 0
    """How many webhook configurations and aggregated APIs were checked."""
    skipped_kinds: Mapping[str, int] = {}
    """The number of objects of each kind that no rule knows."""
    skipped_rules: Mapping[str, str] = {}
    """Why a rule was skipped, everywhere or in part, by its code."""
    unjudged: tuple[str, ...] = ()
    """Sentences about objects that were read but can't be judged, such as a budget without pods."""
    unread_essentials: tuple[str, ...] = ()
    """Why pods, workloads, Services or budgets could not be read. With any, the scan has failed."""

    @property
    def has_gaps(self) -> bool:
        """Whether something that the rules are about was not judged."""
        return bool(self.skipped_rules or self.unjudged or self.unread_essentials)

    def __add__(self, other: Coverage) -> Coverage:
        """What two scans of different objects judged together."""
        return Coverage(
            workloads=self.workloads + other.workloads,
            other_objects=self.other_objects + other.other_objects,
            skipped_kinds=dict(Counter(self.skipped_kinds) + Counter(other.skipped_kinds)),
            skipped_rules={**other.skipped_rules, **self.skipped_rules},
            unjudged=tuple(dict.fromkeys(self.unjudged + other.unjudged)),
            unread_essentials=self.unread_essentials + other.unread_essentials,
        )


class ZoneFinding(Finding, frozen=True, kw_only=True):
    """What one workload, etcd cluster or control plane loses with a zone."""

    cause: str | None = None
    """Why pods don't come back; None if they all do."""
    pods: int = 0
    """How many pods, members or nodes it has."""
    lost: int = 0
    """How many of them are in the zone."""
    pending: int = 0
    """How many replacements would stay Pending."""


class Quorum(Struct, frozen=True, rename="camel", kw_only=True):
    """What is left of an etcd cluster without a zone."""

    about: str
    members: int
    left: int
    """The members that are known to run outside the zone."""
    unlocated: int
    """The members whose zone is not known."""
    is_kept: bool | None
    """None if that depends on the unlocated members."""


class ZoneOutage(Struct, frozen=True, rename="camel", kw_only=True):
    """What would happen if one zone failed."""

    zone: str
    nodes: int
    pods: int
    counts: Mapping[str, int]
    """The number of findings by rule, worst first."""
    findings: tuple[ZoneFinding, ...]
    waiting: tuple[str, ...]
    """StatefulSets that keep Ready pods, and whose other pods wait for the zone. No findings."""
    etcd: tuple[Quorum, ...]


class ZoneForecast(Struct, frozen=True, rename="camel", kw_only=True):
    """The answer of ``chaosd risks --zone``."""

    zones: tuple[ZoneOutage, ...] = ()
    workloads: int = 0
    """How many workloads were checked."""
    unjudged: tuple[str, ...] = ()
    """Sentences about what could not be read or judged in this cluster."""
    limits: tuple[str, ...] = ()
    """Sentences about what no forecast can know. They are no gap."""


class Risks(Struct, frozen=True, rename="camel"):
    """What this process's newest nightly scan found."""

    at: datetime | None = None
    """When it ran; None if it hasn't yet."""
    counts: Mapping[str, int] = {}
    """The number of findings by rule, worst first."""
    worst: tuple[Finding, ...] = ()
    """A few findings of each rule."""
    more: Mapping[str, Sequence[str]] = {}
    """The objects of all other findings, by rule."""
    unread: tuple[str, ...] = ()
    """What could not be read."""
    coverage: Coverage | None = None
    """What the scan judged; None if there was none, or an earlier release stored it."""
    zones: ZoneForecast | None = None
    """What the failure of each zone would do; None as for ``coverage``."""
