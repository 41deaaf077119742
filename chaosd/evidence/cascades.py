"""Finds the workloads that fall over when another is killed, without blaming those that just flap.

For example, ``cart`` restarted during three of four evictions of ``db``, after hours of calm each
time. Its liveness probe probably calls the database, and the report says so.

Each kill's measurements (``Shown``) list its *bystanders*: the other workloads that were watched,
and which of them were ``Hurt``. Such a restart, loss of readiness or run of failed requests is a
*fall*. One fall proves nothing, so :class:`Cascades` compares the newest kills of the same victim
and kind. Falls that chance can't explain are a *weakness* of the bystander, not of the victim.

If a workload's trouble has nothing to do with a kill, it is as likely to begin in any second. So a
workload that was calm for an hour has a chance of about 1 in 60 to fail in the next minute. The
chances of several kills multiply.

If each kill is watched for a minute, a weakness takes 2 failures in a row of a workload that had
been calm for an hour, 3 for 15 minutes, and 4 for 5 minutes. Failed requests alone take 6. All
nodes count as one victim.

The eviction of one pod of several should cost nobody a request. There, Prometheus' history says for
how long a Service had been calm, and the same rule can also fail the victim
(:func:`count_repeats`). Among 30 Services, that takes 3 kills after two calm hours, and more after
fewer. If the victim's own page kept answering, the weakness stays the bystander's.
"""

import math
from bisect import insort
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from itertools import filterfalse

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.other_services import (
    advise_suspect,
    find_other_services,
    has_failing_services,
    is_callers_fault,
)
from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import FALLS_WITH_OTHERS
from chaosd.evidence.wording.findings import bystanders as words
from chaosd.history.kinds import nouns
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE
from chaosd.ledger import traffic
from chaosd.ledger.cascades import CascadePlacebos
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import Bystanders, Hurt, Shown, Weakness
from chaosd.text import as_sentence, several

MAX_KILLS = 10
"""How many of the newest kills of one victim and kind are evidence."""
_CLEARING_KILLS = 5
"""After this many kills in a row that left a workload alone, it is no longer reported."""
_MAX_CHANCE = 0.001
"""Falls are a weakness only if they are less likely than this to be a coincidence."""
_MAX_CALM_SECONDS = 86_400
"""A longer calm counts no more. Otherwise one coincidence would be nearly enough."""
_STRICTNESS = 10
"""Errors that can fail a victim must be so many times less likely, and then once more for each
Service that was counted. Any of those could have had them, and most have some every day."""
_MIN_ERROR_FALLS = 3
"""Errors in two kills can be chance even after a calm day, as a simulation has shown."""
_HARMLESS = Bystanders(watched=1)
"""Stands for every kill that hurt nobody, to save memory."""
_READINESS_TIMEOUT = 2.0
"""Seconds that an API server's readiness check waits for etcd (``--etcd-readycheck-timeout``)."""


class Falls(Struct, frozen=True):
    """How often one workload was hurt during ``kills`` kills of the same victim and kind."""

    workload: str
    hurt: tuple[Hurt, ...]
    """Its falls, newest first."""
    kills: int
    chance: float
    """How likely so many falls are at most, if the workload only flaps by itself."""

    @property
    def is_weakness(self) -> bool:
        """Whether the workload fell repeatedly, and more often than its own flapping explains."""
        return len(self.hurt) > 1 and self.chance < _MAX_CHANCE


def find_falls(kills: Sequence[Bystanders]) -> list[Falls]:
    """Count the falls of each workload that was hurt lately. ``kills`` are newest first."""
    by_name: dict[str, list[tuple[Hurt, Bystanders]]] = {}
    for age, bystanders in enumerate(kills):
        for hurt in bystanders.hurt:
            # An old fall only counts beside a recent one. Otherwise it may have been fixed.
            if age < _CLEARING_KILLS or hurt.workload in by_name:
                by_name.setdefault(hurt.workload, []).append((hurt, bystanders))
    # The falls could have come in any of the kills, so count all ways to choose those.
    return [
        Falls(
            name,
            tuple(hurt for hurt, _ in falls),
            len(kills),
            math.comb(len(kills), len(falls)) * _estimate_chance(falls),
        )
        for name, falls in by_name.items()
    ]


def _estimate_chance(falls: Sequence[tuple[Hurt, Bystanders]]) -> float:
    """Return how likely a workload falls by chance in each of these kills."""
    # A long calm says nothing against a batch job that shares the kills' schedule.
    after_calm = sum(hurt.calm >= traffic.BEFORE for hurt, _ in falls)
    is_enough = after_calm >= _MIN_ERROR_FALLS and any(hurt.is_specific for hurt, _ in falls)
    trusts_history = is_enough and all(
        words.has_only_errors(hurt) and kill.counted_seconds for hurt, kill in falls
    )
    chance = float(_STRICTNESS * max(1, falls[0][1].counted) if trusts_history else 1)
    for hurt, kill in falls:
        seconds, max_calm = float(kill.seconds), float(_MAX_CALM_SECONDS)
        if trusts_history:
            seconds = kill.counted_seconds
        # Requests are counted for longer than pods are watched, which gives chance more time.
        elif words.has_only_errors(hurt):
            seconds, max_calm = traffic.AFTER, traffic.BEFORE
        chance *= max(1, seconds) / (max(1, seconds) + min(max(0, hurt.calm), max_calm))
    return chance


def count_repeats(kill: Kill, earlier: Iterable[Kill]) -> int:
    """Return in how many evictions the same workload failed requests; 0 if that may be chance.

    ``kill`` must be among them. ``earlier`` are the same test, newest first.
    """
    own = find_other_services(kill.shown, kill.workload) or traffic.OtherServices()
    series: list[Bystanders] = []
    for each in (kill, *earlier):
        others, bystanders = find_other_services(each.shown, each.workload), each.shown.bystanders
        # A kill that couldn't be judged neither is a strike, nor ends a run of them.
        if others is None or bystanders is None or each.shown.changes:
            continue
        # Errors of most Services are no strike. Only the same again makes them one.
        if others.is_widespread == own.is_widespread:
            hurt = tuple(filter(words.has_only_errors, bystanders.hurt))
            series.append(replace(bystanders, hurt=hurt))
        elif own.is_widespread:
            series.append(_HARMLESS)
    fallen = {hurt.workload for hurt in list_unexplained(kill.shown) if hurt.is_specific}
    all_falls = find_falls(series[:MAX_KILLS])
    repeated = (falls for falls in all_falls if falls.is_weakness and falls.workload in fallen)
    return max((len(falls.hurt) for falls in repeated), default=0)


class Series(Struct, frozen=True, gc=False):
    """Says which kills are compared with each other: those of one kind and victim."""

    nouns: tuple[str, str]
    """The kind's name in the singular and the plural, such as "eviction" and "evictions"."""
    victim: str | None
    """None for nodes. They count as one victim, since the same one is rarely drawn twice."""


class BystanderEvidence(Struct, frozen=True, gc=False):
    """What one kill shows of other workloads, and with which kills that is compared."""

    series: Series
    kind: FailureKind
    bystanders: Bystanders
    without_drain: bool = False
    advice: str | None = None
    """The next step if the errors of others make the victim a suspect."""


def find_bystander_evidence(kill: Kill) -> BystanderEvidence | None:
    """Return what a kill shows of other workloads; None if it is no evidence about them."""
    bystanders = _without_explained(kill.shown)
    # After a node has died, workloads that had no pod on it get test requests too. One that kept
    # failing those has *hung*, and counts like one whose real requests failed.
    callers = kill.shown.hung_callers
    if callers and callers.judged:
        bystanders = bystanders or Bystanders()
        hurt = {fall.workload: fall for fall in bystanders.hurt}
        for caller in callers.hung:
            calm = min(caller.calm, int(traffic.BEFORE))
            fall = hurt.get(caller.workload) or Hurt(caller.workload, calm=calm)
            hurt[caller.workload] = replace(fall, errors=caller.failed, has_hung=True)
        watched = max(bystanders.watched, callers.judged)
        bystanders = replace(bystanders, watched=watched, hurt=tuple(hurt.values()))
    # Nobody was watched, or the kill may not have happened.
    if bystanders is None or not bystanders.watched or kill.unclear:
        return None
    # Somebody changed a workload during the kill, and a bad release hurts its neighbors too.
    if kill.shown.changes:
        return None
    # If most Services had errors, the gateway may have stalled. That neither blames nor clears one.
    others = find_other_services(kill.shown, kill.workload)
    if others and others.is_widespread and not others.repeats:
        bystanders = _without_errors(bystanders)
        if not bystanders.hurt:
            return None
    victim = None if kill.workload.startswith(f"{NODE}/") else kill.workload
    series = Series(nouns(kill.kind, without_drain=kill.shown.without_drain), victim)
    bystanders = bystanders if bystanders.hurt else _HARMLESS
    advice = advise_suspect(kill.shown, kill.workload) if others and others.failing else None
    return BystanderEvidence(series, kill.kind, bystanders, kill.shown.without_drain, advice)


class Cascades:
    """Collects kills in any order, and says which workloads fell over at the same time."""

    def __init__(self) -> None:
        self._kills: dict[Series, list[tuple[datetime, Bystanders]]] = {}

    def note(self, kill: Kill) -> None:
        """Add a kill. Only the newest ones of each victim and kind are kept."""
        beside = find_bystander_evidence(kill)
        if beside is None:
            return
        newest = self._kills.setdefault(beside.series, [])
        bystanders, others = beside.bystanders, find_other_services(kill.shown, kill.workload)
        # Such errors are the victim's finding, which has the fixes for both sides.
        if others and not is_callers_fault(kill.shown, kill.workload):
            bystanders = _without_errors(bystanders)
        insort(newest, (kill.at, bystanders), key=lambda entry: -entry[0].timestamp())
        del newest[MAX_KILLS:]

    def weaknesses(self) -> dict[str, list[Weakness]]:
        """Return the weaknesses of each workload that fell over, the most certain first."""
        weaknesses: dict[str, list[Weakness]] = {}
        for falls, sentence, victim in self._describe_all_falls():
            if falls.is_weakness:
                evidence = f"{sentence}, which its own flapping doesn't explain"
                fix = words.suggest_fix(falls.hurt, victim)
                weakness = Weakness(FALLS_WITH_OTHERS, evidence, fix)
                weaknesses.setdefault(falls.workload, []).append(weakness)
        return weaknesses

    def coincidences(self) -> dict[str, list[str]]:
        """Return for each workload the falls that are no weakness, in words."""
        coincidences: dict[str, list[str]] = {}
        for falls, sentence, _ in self._describe_all_falls():
            if not falls.is_weakness:
                why = words.explain_coincidence(falls.hurt)
                coincidences.setdefault(falls.workload, []).append(f"{sentence}; {why}")
        return coincidences

    def _describe_all_falls(self) -> list[tuple[Falls, str, str | None]]:
        """Return the falls in each series, with a sentence and the victim, least likely first."""
        described = []
        for series, kills in self._kills.items():
            for falls in find_falls([bystanders for _, bystanders in kills]):
                kill_count = several(falls.kills, *series.nouns)
                sentence = words.describe_falls(falls.hurt, kill_count, series.victim)
                described.append((falls, sentence, series.victim))
        return sorted(described, key=lambda entry: entry[0].chance)


def explain_hurt(hurt: Hurt, shown: Shown) -> str | None:
    """Say why a fall was to be expected; None if it may be chance or a weakness.

    There is one such case: an API server lost its readiness while chaosd saw it stall.
    """
    api = shown.kubernetes_api
    if api is None or hurt.restarts or hurt.errors:
        return None
    for server in api.servers:
        # A static pod's name ends with its node's. Tenants have no pods in kube-system.
        is_same = hurt.workload == f"kube-system/Pod/kube-apiserver-{server.node}"
        if is_same and server.stall >= _READINESS_TIMEOUT:
            # The victim was an etcd member (it has a role) on this server's node.
            if server.is_excused and api.role:
                how = "with the etcd member on its node"
            else:
                how = f"for {in_seconds(server.stall)}"
            return as_sentence(
                f"{server} lost readiness. That is expected, because it stalled {how}"
            )
    return None


def list_unexplained(shown: Shown) -> tuple[Hurt, ...]:
    """List the workloads that were hurt during a kill, perhaps by chance."""
    falls = shown.bystanders.hurt if shown.bystanders else ()
    return tuple(hurt for hurt in falls if explain_hurt(hurt, shown) is None)


def has_hurt_others(shown: Shown) -> bool:
    """Whether another workload fell or hung during a kill, perhaps by chance."""
    return bool(list_unexplained(shown) or shown.hung) or has_failing_services(shown)


def _without_errors(bystanders: Bystanders) -> Bystanders:
    """Leave out the workloads whose requests failed while their pods stayed Ready."""
    return replace(bystanders, hurt=tuple(filterfalse(words.has_only_errors, bystanders.hurt)))


def _without_explained(shown: Shown) -> Bystanders | None:
    """Return a kill's bystanders, without the falls that were to be expected."""
    if shown.bystanders is None:
        return None
    return replace(shown.bystanders, hurt=list_unexplained(shown))


def _list_explanations(shown: Shown) -> list[str]:
    """Return a sentence for each of a kill's falls that was to be expected."""
    falls = shown.bystanders.hurt if shown.bystanders else ()
    return [text for hurt in falls if (text := explain_hurt(hurt, shown))]


def warn_of_hurt(shown: Shown) -> Iterator[str]:
    """Yield the lines of a kill's result that name other workloads that were hurt."""
    yield from _list_explanations(shown)
    bystanders = _without_explained(shown)
    # The result's second line has said whose users got errors.
    if bystanders and has_failing_services(shown):
        bystanders = _without_errors(bystanders)
    if bystanders and bystanders.hurt:
        yield f"At the same time, maybe by chance: {words.describe_hurt(bystanders)}."


def describe_others(shown: Shown) -> str:
    """Say what happened to other workloads during one kill, the expected falls first."""
    return " ".join(
        (*_list_explanations(shown), words.describe_bystanders(_without_explained(shown)))
    )


def may_traffic_come(intent: Intent, now: datetime) -> bool:
    """Whether the counts of real requests may yet be added to a kill's record in the ledger."""
    killed_at = intent.settled_at if intent.result is Result.KILLED else None
    # Requests are counted for some minutes, and then the queries take a while.
    wait = timedelta(seconds=traffic.AFTER, minutes=2)
    return killed_at is not None and killed_at <= now < killed_at + wait


def count_placebo(placebos: CascadePlacebos, bystanders: Bystanders) -> CascadePlacebos:
    """Count a *placebo run*, which kills nothing, and so shows how often this rule errs."""
    if not bystanders.watched:
        return placebos
    # Nothing was killed, so all runs are judged as kills of one victim.
    # Nobody asks about such a run, so the ledger needn't keep its namespaces.
    recent = (replace(bystanders, namespaces=()), *placebos.recent)[:MAX_KILLS]
    hurt_now = {hurt.workload for hurt in bystanders.hurt}
    is_accused = any(
        falls.is_weakness and falls.workload in hurt_now for falls in find_falls(recent)
    )
    return CascadePlacebos(
        runs=placebos.runs + 1,
        coincidences=placebos.coincidences + bool(hurt_now),
        accused=placebos.accused + is_accused,
        recent=recent,
    )


def describe_cascade_placebos(placebos: CascadePlacebos) -> str | None:
    """Say how often chaosd would have blamed another workload wrongly; None without any run."""
    if not placebos.runs:
        return None
    return (
        f"Another workload failed during {placebos.coincidences:,} of"
        f" {several(placebos.runs, 'placebo run')}, and {placebos.accused:,} of those would have"
        " been reported as a weakness."
    )
