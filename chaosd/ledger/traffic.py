"""What gateways and meshes counted of a workload's real requests, before and after a kill."""

from typing import Annotated

from msgspec import Meta, Struct

AFTER = 240.0
"""For how many seconds requests are counted after a kill that must cost errors."""
SOON, LATE = 15.0, 75.0
"""After other kills, they are counted until these seconds after the recovery, and one scrape.
The longer time is for requests that hang until a gateway's usual timeout of 60 s."""
BEFORE = 600.0
"""For how many seconds before a kill they are counted."""
JUST_BEFORE = 60.0
"""Seconds before a kill in which errors show that a workload was failing anyway."""
TAIL = 60.0
"""The last seconds of ``AFTER``. By then, the errors that a kill must cost have been counted."""
MAX_SOURCES = 10
"""Of how many gateways and meshes the record of one workload has counts."""
MAX_SUSPECTS = 50
"""How many other workloads are kept as possible causes of a workload's errors."""
MAX_PORTS = 20
"""How many of a Service's port names go into a query."""
MAX_DUE = 10**8
"""More seconds after a kill may not fit into a date."""

_Count = Annotated[float, Meta(ge=0)]


class Requests(Struct, frozen=True, array_like=True):
    """The requests of some time, and the errors among them."""

    total: _Count = 0.0
    errors: _Count = 0.0

    @property
    def share(self) -> float:
        """The share of requests that failed."""
        return self.errors / self.total if self.total else 0.0


class Growth(Struct, frozen=True, omit_defaults=True):
    """By how much a counter grew before a kill, after it, and in the ``TAIL``."""

    before: _Count = 0.0
    after: _Count = 0.0
    tail: _Count = 0.0


class SourceCounts(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What one gateway or mesh counted of a Service."""

    source: str
    """Its name, such as "Traefik"."""
    before: Requests = Requests()
    after: Requests = Requests()
    baseline: _Count = BEFORE
    """The seconds of ``before``. Those of earlier kills are left out."""
    seconds: _Count = AFTER
    """The seconds of ``after``."""
    just_before: Requests | None = None
    """This and ``tail`` are only counted if the kill must cost errors."""
    tail: Requests | None = None
    soon: Requests | None = None
    """The part of ``after`` until ``SOON``. This and the next two are for all other kills."""
    bursts: tuple[_Count, _Count] = (0.0, 0.0)
    """The most errors beyond the usual share, in any part of the baseline that is as long as
    ``soon``, and as ``after``."""
    failing: tuple[int, int] | None = None
    """Most errors beyond the usual share came between these seconds after the kill."""
    started: Growth | None = None
    """The requests that began, if the others leave out those that their callers gave up on."""
    has_gap: bool = False
    """Whether a gateway restarted after the kill, or wasn't scraped to the end."""
    is_unscraped: bool = False
    """Whether that is so of the whole source, and not only of some of its proxies."""
    has_retries: bool = False
    """Whether the errors include attempts that the gateway retried."""
    lacks_unrouted: bool = False
    """Whether they leave out the requests for which there was no Ready pod."""
    may_be_shared: bool = False
    """Whether chaosd couldn't read what would rule out that they include another Service's."""
    who: str = "users"
    """Whose requests it sees: "users" for a gateway, "callers" for a mesh."""
    why: str | None = None
    """In a few words, why some or all of its figures are missing."""

    @property
    def usual_rate(self) -> float:
        """The requests per second before the kill."""
        return self.before.total / self.baseline if self.baseline else 0.0

    @property
    def is_incomplete(self) -> bool:
        """Whether the counts have a gap that the next kill probably won't have."""
        # A mesh counts in each caller's pod, and those come and go all the time. The victim itself
        # may be one.
        return self.is_unscraped or (self.has_gap and self.who == "users")


class RealErrors(Struct, frozen=True, rename="camel", omit_defaults=True):
    """A gateway or mesh counted more errors than a kill explains."""

    why: str = ""
    """What was counted, in a few words."""
    may_include_outage: bool = False
    """Whether they may all belong to the outage that a store's witness saw."""


class AwaitedService(Struct, frozen=True, omit_defaults=True):
    """A Service whose requests are yet to be counted, with all that any leader needs for that."""

    name: str
    hit: float
    """How many seconds after the kill's reservation its first pod was hit."""
    sampled: float
    """For how many seconds after that chaosd's own test requests went on."""
    ports: tuple[str, ...] = ()
    """The names of its ports."""


class OtherServices(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The errors of all other Services, in an eviction that should cost none.

    It names nobody, so the result stays the same where the names of bystanders are left out.
    """

    failing: int = 0
    """How many Services had more errors than their own noise or schedule explains."""
    errors: int = 0
    """How many requests to those failed."""
    is_widespread: bool = False
    """Whether most Services of a gateway or mesh had errors, as when it stalls."""
    is_strike: bool = False
    """Whether one of them had long been calm, and nothing but this kill explains its errors."""
    repeats: int = 0
    """In how many such kills one of them failed, this one included; 0 if that may be chance."""
    callers: tuple[str, ...] = ()
    """The hashes of the Services whose errors came after a calm time."""
    has_idle_caller: bool = False
    """Whether one of the ``callers`` of an open finding had too few requests to show a fix."""


class Counted(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The real traffic of one workload in one kill."""

    sources: tuple[SourceCounts, ...] = ()
    """Each source that counts its requests, or can't be read."""
    unavoidable: float = 0.0
    """For how many seconds the kill costs even a sound workload all its requests."""
    was_emptied: bool = False
    """Whether its Service was seen without a Ready pod."""
    has_other_kill: bool = False
    """Whether a kill of another cost hit the workload in the same minutes, or its errors came
    during a kill in its namespace, or of a part of the cluster."""
    other_kill: str | None = None
    """The workload, node or component of such a kill. Tenants read it, so it is never a workload
    of another namespace."""
    suspects: tuple[str, ...] = ()
    """The hashes of other namespaces' workloads that were killed during its errors, in this kill
    and in each earlier one of a row with harm. It may depend on them."""
    pods: Annotated[int, Meta(ge=1)] = 1
    """How many pods shared the requests."""
    follows_harm: bool = False
    """Whether real traffic showed harm in the last kill of this kind and setup. That kill's record
    expires sooner, so this one keeps the answer. Only a kill with harm of its own asks."""
    is_widespread: bool = False
    """Whether most other Services of its gateway or mesh had errors too. Only a kill with harm of
    its own asks."""
    others: OtherServices | None = None
    """None unless the kill was aimed at it and should cost no errors, and others were counted."""
    due: Annotated[int, Meta(ge=0, le=MAX_DUE)] | None = None
    """By how many seconds after the kill the counts will be stored; None once they are. If they
    never come, this stays, and ``sources`` has the reason if a query failed."""
    awaited: AwaitedService | None = None
    """What to count while ``due`` is set."""
