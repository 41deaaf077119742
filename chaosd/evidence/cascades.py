"""Finds the workloads that fall over when another is killed, without blaming those that just flap.

For example, ``cart`` restarted during three of four evictions of ``db``, after hours of calm each
time. Its liveness probe probably calls the database, and the report says so.

If a workload's trouble has nothing to do with a kill, it is as likely to begin in any second. So a
workload that was calm for an hour has a chance of about 1 in 60 to fail in the next minute. The
chances of several kills multiply.

If each kill is watched for a minute, a weakness takes 2 failures in a row of a workload that had
been calm for an hour, 3 for 15 minutes, and 4 for 5 minutes. Failed requests alone take 6. All
nodes count as one victim.
"""

import math
from bisect import insort
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import FALLS_WITH_OTHERS
from chaosd.evidence.figures import in_seconds
from chaosd.history.kinds import nouns
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE
from chaosd.ledger import traffic
from chaosd.ledger.cascades import CascadePlacebos
from chaosd.ledger.dead_node import HungCallers
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import Bystanders, Hurt, Shown, Weakness
from chaosd.text import as_sentence, several

MAX_KILLS = 10
"""How many of the newest kills of one victim and kind are evidence."""
_CLEARING_KILLS = 5
"""After this many kills in a row that left a workload alone, it is no longer reported."""
_MAX_CHANCE = 0.001
_MAX_CALM_SECONDS = 86_400
"""A longer calm counts no more. Otherwise one coincidence would be nearly enough."""
_FIX_HUNG_CALLER = (
    "It may wait on connections to dead pods: give its calls a timeout, and retry once on a new"
    " connection."
)
_SPARES = "chaosd repeats such a kill only after a change to either, or `chaosd forgive`."
_HARMLESS = Bystanders(watched=1)
"""Stands for every kill that hurt nobody, to save memory."""
type _Nouns = tuple[str, str]
"""The name of a kind of failure, in the singular and the plural."""
_READINESS_TIMEOUT = 2.0
"""Seconds that an API server's readiness check waits for etcd (``--etcd-readycheck-timeout``)."""


def may_traffic_come(intent: Intent, now: datetime) -> bool:
    """Whether the counts of real requests may yet be added to a kill. The queries take a while."""
    killed_at = intent.settled_at if intent.result is Result.KILLED else None
    wait = timedelta(seconds=traffic.AFTER, minutes=2)
    return killed_at is not None and killed_at <= now < killed_at + wait


def explain_hurt(hurt: Hurt, shown: Shown) -> str | None:
    """Say why the fall of an API server is no coincidence: chaosd saw it stall. Else return None.

    A static pod's name ends with its node's. Tenants have no pods in kube-system.
    """
    api = shown.kubernetes_api
    if api is None or hurt.restarts or hurt.errors:
        return None
    for server in api.servers:
        is_same = hurt.workload == f"kube-system/Pod/kube-apiserver-{server.node}"
        if is_same and server.stall >= _READINESS_TIMEOUT:
            is_with_member = server.is_excused and api.role
            how = f"for {in_seconds(server.stall)}"
            how = "with the etcd member on its node" if is_with_member else how
            return as_sentence(
                f"{server} lost readiness. That is expected, because it stalled {how}"
            )
    return None


def list_unexplained(shown: Shown) -> tuple[Hurt, ...]:
    """List the workloads that were hurt during a kill, perhaps by chance."""
    fallen = shown.bystanders.hurt if shown.bystanders else ()
    return tuple(hurt for hurt in fallen if explain_hurt(hurt, shown) is None)


def has_hurt_others(shown: Shown) -> bool:
    """Whether another workload fell or hung during a kill, perhaps by chance."""
    return bool(list_unexplained(shown) or (shown.hung_callers and shown.hung_callers.hung))


def _list_explanations(shown: Shown) -> list[str]:
    fallen = shown.bystanders.hurt if shown.bystanders else ()
    return [text for hurt in fallen if (text := explain_hurt(hurt, shown))]


def _without_explained(shown: Shown) -> Bystanders | None:
    return shown.bystanders and replace(shown.bystanders, hurt=list_unexplained(shown))


def _with_hung_callers(
    bystanders: Bystanders | None, callers: HungCallers | None
) -> Bystanders | None:
    """Count a caller that hung on a dead node as one whose requests failed."""
    if callers is None or not callers.judged:
        return bystanders
    bystanders = bystanders or Bystanders()
    hurt = {fall.workload: fall for fall in bystanders.hurt}
    for caller in callers.hung:
        calm = min(caller.calm, int(traffic.BEFORE))
        fall = hurt.get(caller.workload) or Hurt(caller.workload, calm=calm)
        hurt[caller.workload] = replace(fall, errors=caller.failed, has_hung=True)
    watched = max(bystanders.watched, callers.judged)
    return replace(bystanders, watched=watched, hurt=tuple(hurt.values()))


class Falls(Struct, frozen=True):
    """How often one workload was hurt during ``kills`` kills of the same victim and kind."""

    workload: str
    hurt: tuple[Hurt, ...]
    kills: int
    chance: float
    """How likely that is at most, if the workload only flaps by itself."""

    @property
    def is_weakness(self) -> bool:
        """Whether it repeated, more often than the workload's own flapping explains."""
        return len(self.hurt) > 1 and self.chance < _MAX_CHANCE


def find_falls(kills: Sequence[Bystanders]) -> list[Falls]:
    """Count the falls of each workload that was hurt lately. ``kills`` are newest first."""
    hurt_by_name: dict[str, list[Hurt]] = {}
    chances: dict[str, float] = {}
    for age, bystanders in enumerate(kills):
        for hurt in bystanders.hurt:
            seconds = traffic.AFTER if _has_only_errors(hurt) else max(1, bystanders.seconds)
            name = hurt.workload
            if age < _CLEARING_KILLS or name in hurt_by_name:
                calm = min(max(0, hurt.calm), _MAX_CALM_SECONDS)
                hurt_by_name.setdefault(name, []).append(hurt)
                chances[name] = chances.get(name, 1.0) * seconds / (seconds + calm)
    return [
        Falls(name, tuple(hurt), len(kills), math.comb(len(kills), len(hurt)) * chances[name])
        for name, hurt in hurt_by_name.items()
    ]


class Series(Struct, frozen=True, gc=False):
    """The kills that are compared: those of one kind and ``victim``.

    All nodes count as one victim, None, since the same one is rarely drawn twice.
    """

    nouns: _Nouns
    victim: str | None


class Beside(Struct, frozen=True, gc=False):
    """What one kill shows of other workloads."""

    series: Series
    kind: FailureKind
    bystanders: Bystanders


def find_beside(kill: Kill) -> Beside | None:
    """Return what a kill shows of other workloads; None if it is no evidence about them."""
    bystanders = _with_hung_callers(_without_explained(kill.shown), kill.shown.hung_callers)
    if bystanders is None or not bystanders.watched or kill.unclear:
        return None
    if kill.shown.changes:  # a bad release hurts its neighbors too
        return None
    victim = None if kill.workload.startswith(f"{NODE}/") else kill.workload
    series = Series(nouns(kill.kind, without_drain=kill.shown.without_drain), victim)
    return Beside(series, kill.kind, bystanders if bystanders.hurt else _HARMLESS)


class Cascades:
    """Collects kills in any order, and says which workloads fell over at the same time."""

    def __init__(self) -> None:
        self._kills: dict[Series, list[tuple[datetime, Bystanders]]] = {}

    def note(self, kill: Kill) -> None:
        """Add a kill."""
        if (beside := find_beside(kill)) is None:
            return
        newest = self._kills.setdefault(beside.series, [])
        insort(newest, (kill.at, beside.bystanders), key=lambda entry: -entry[0].timestamp())
        del newest[MAX_KILLS:]

    def weaknesses(self) -> dict[str, list[Weakness]]:
        """The weaknesses of each workload that fell over, the most certain first."""
        weaknesses: dict[str, list[Weakness]] = {}
        for falls, sentence, victim in self._described():
            if falls.is_weakness:
                evidence = f"{sentence}, which its own flapping doesn't explain"
                advice = f"{_advice(falls, victim)} {_SPARES}"
                weakness = Weakness(FALLS_WITH_OTHERS, evidence, advice)
                weaknesses.setdefault(falls.workload, []).append(weakness)
        return weaknesses

    def coincidences(self) -> dict[str, list[str]]:
        """For each workload, the falls that are no weakness, in words."""
        coincidences: dict[str, list[str]] = {}
        for falls, sentence, _ in self._described():
            if not falls.is_weakness:
                is_once = len(falls.hurt) == 1
                why = "once is a coincidence" if is_once else "its own flapping can explain that"
                if _has_hung(falls.hurt):
                    why = f"that is too seldom to be sure. {_FIX_HUNG_CALLER}"
                coincidences.setdefault(falls.workload, []).append(f"{sentence}; {why}")
        return coincidences

    def _described(self) -> Iterator[tuple[Falls, str, str | None]]:
        all_falls = [
            (falls, series.nouns, series.victim)
            for series, kills in self._kills.items()
            for falls in find_falls([bystanders for _, bystanders in kills])
        ]
        for falls, kind, victim in sorted(all_falls, key=lambda entry: entry[0].chance):
            kills = f"{len(falls.hurt)} of {several(falls.kills, *kind)}"
            where = f" in {victim}" if victim else ""
            yield (
                falls,
                f"it {describe_symptom(falls.hurt)} at the same time as {kills}{where}",
                victim,
            )


def _has_only_errors(hurt: Hurt) -> bool:
    return bool(hurt.errors) and not (hurt.unready or hurt.restarts)


def _has_hung(hurt: Sequence[Hurt]) -> bool:
    return all(fall.has_hung for fall in hurt)


def describe_symptom(hurt: Sequence[Hurt]) -> str:
    """Say how a workload fell in these kills, such as "restarted"."""
    if _has_hung(hurt):
        return "began to fail test requests, and didn't stop,"
    if all(map(_has_only_errors, hurt)):
        count = several(hurt[0].errors, "request") if len(hurt) == 1 else "requests"
        return f"failed {count} while it stayed Ready"
    if any(map(_has_only_errors, hurt)):
        of_pods = [fall for fall in hurt if not _has_only_errors(fall)]
        return f"{describe_symptom(of_pods)} or failed requests"
    if not any(fall.restarts for fall in hurt):
        return "lost readiness"
    return "restarted" if all(fall.restarts for fall in hurt) else "restarted or lost readiness"


def _advice(falls: Falls, victim: str | None) -> str:
    dependency = victim or "a service that ran on those nodes"
    if _has_hung(falls.hurt):
        return _FIX_HUNG_CALLER
    if all(map(_has_only_errors, falls.hurt)):
        return (
            f"Check whether it reconnects to {dependency}, and looks up its address again. For"
            " example, nginx resolves a proxy_pass name only at startup."
        )
    if any(fall.restarts for fall in falls.hurt):
        return (
            f"Check whether its liveness probe calls {dependency}, or whether it exits when it"
            " loses that connection. A liveness probe should test only the process itself."
        )
    return (
        f"Check whether its readiness probe calls {dependency}. If it does, all its pods leave"
        " their Service together."
    )


def warn_of_hurt(shown: Shown) -> Iterator[str]:
    """Yield the lines of a result that name other workloads that were hurt."""
    yield from _list_explanations(shown)
    if (bystanders := _without_explained(shown)) and bystanders.hurt:
        yield f"At the same time, maybe by chance: {describe_hurt(bystanders)}."


def describe_others(shown: Shown) -> str:
    """Say what happened to other workloads during one kill, and first what its stall explains."""
    return " ".join((*_list_explanations(shown), describe_bystanders(_without_explained(shown))))


def describe_bystanders(bystanders: Bystanders | None) -> str:
    """Say in a sentence or two which workloads were hurt, perhaps by chance."""
    if bystanders is None or (bystanders.why and not bystanders.watched):
        why = f" ({bystanders.why})" if bystanders else ""
        return f"Other workloads were not measured{why}."
    if not bystanders.watched:
        return "Other workloads were not measured (none was stable enough to watch)."
    gap = f" Some workloads were not measured ({bystanders.why})." if bystanders.why else ""
    if not (bystanders.hurt or bystanders.more):
        calm = "No other previously stable workload lost readiness or restarted"
        return f"{calm} ({bystanders.watched:,} watched). {describe_counted(bystanders)}{gap}"
    caution = "One kill alone may be a coincidence; `chaosd report` says whether it repeats."
    hurt = describe_hurt(bystanders)
    return f"At the same time, {hurt}. {caution} {describe_counted(bystanders)}{gap}"


def describe_hurt(bystanders: Bystanders) -> str:
    """Name the other workloads that were hurt, each with its symptom."""
    if not bystanders.hurt:
        return f"{several(bystanders.more, 'other workload was', 'other workloads were')} affected"
    falls = [f"{hurt.workload} {describe_symptom([hurt])}" for hurt in bystanders.hurt]
    more = f", and {bystanders.more:,} more were affected" if bystanders.more else ""
    return ", ".join(falls) + more


def describe_counted(bystanders: Bystanders) -> str:
    """Say whether the failed requests of a workload that stayed Ready would have been seen."""
    if not bystanders.counted:
        return "Only readiness and restarts were watched, not requests."
    if bystanders.counted == bystanders.watched:
        return "Real requests were counted too."
    return (
        f"Real requests were counted for {bystanders.counted:,} of the watched workloads; of the"
        " others, only readiness and restarts were watched."
    )


def count_placebo(placebos: CascadePlacebos, bystanders: Bystanders) -> CascadePlacebos:
    """Count a placebo run. Nothing was killed, so all runs are judged as kills of one victim."""
    if not bystanders.watched:
        return placebos
    recent = (bystanders, *placebos.recent)[:MAX_KILLS]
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
    """How often chaosd would have blamed another workload wrongly; None without any run."""
    if not placebos.runs:
        return None
    return (
        f"Another workload failed during {placebos.coincidences:,} of"
        f" {several(placebos.runs, 'placebo run')}, and {placebos.accused:,} of those would have"
        " been reported as a weakness."
    )
