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
"""

import math
from bisect import insort
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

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
    hurt_by_name: dict[str, list[Hurt]] = {}
    chances: dict[str, float] = {}
    for age, bystanders in enumerate(kills):
        for hurt in bystanders.hurt:
            name = hurt.workload
            # An old fall only counts beside a recent one. Otherwise it may have been fixed.
            if age >= _CLEARING_KILLS and name not in hurt_by_name:
                continue
            # Requests are counted for longer than pods are watched, which gives chance more time.
            seconds = traffic.AFTER if words.has_only_errors(hurt) else max(1, bystanders.seconds)
            calm_seconds = min(max(0, hurt.calm), _MAX_CALM_SECONDS)
            hurt_by_name.setdefault(name, []).append(hurt)
            chances[name] = chances.get(name, 1.0) * seconds / (seconds + calm_seconds)
    # The falls could have come in any of the kills, so count all ways to choose those.
    return [
        Falls(name, tuple(hurt), len(kills), math.comb(len(kills), len(hurt)) * chances[name])
        for name, hurt in hurt_by_name.items()
    ]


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
    victim = None if kill.workload.startswith(f"{NODE}/") else kill.workload
    series = Series(nouns(kill.kind, without_drain=kill.shown.without_drain), victim)
    bystanders = bystanders if bystanders.hurt else _HARMLESS
    return BystanderEvidence(series, kill.kind, bystanders, kill.shown.without_drain)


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
        insort(newest, (kill.at, beside.bystanders), key=lambda entry: -entry[0].timestamp())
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
    return bool(list_unexplained(shown) or shown.hung)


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
