"""Counts the errors of *bystanders*: the Services of workloads that a kill didn't hit.

A workload that calls the victim can fail its own clients while it stays Ready, and a backend has no
counter at the gateway at all. So :class:`BystanderCount` *surveys* all Services of each gateway and
mesh, in any namespace. It then reads the few with the most unusual errors step by step, and looks
up their workloads. ``victim_errors`` decides when that is due, and stores the result.

The eviction of one pod of several should cost nobody a request, so any errors beyond a Service's
noise count. After other kills, callers may pass on errors until the victim has recovered. Only
those beyond that *allowance* count, and they don't change the kill's result.
:mod:`chaosd.evidence.cascades` decides whether errors repeat beyond chance.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cache
from itertools import chain, filterfalse

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import ENDPOINT_SLICES
from chaosd.evidence.other_services import was_widespread
from chaosd.evidence.traffic_rule import (
    MIN_CONTROL_REQUESTS,
    Level,
    has_extra_errors,
    is_clearly_worse,
    judge_with_allowance,
    list_widespread_errors,
)
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Intent, workload_hash
from chaosd.ledger.shown import MAX_HURT, Bystanders, Hurt
from chaosd.ledger.traffic import BEFORE, OtherServices, SourceCounts
from chaosd.measure.aftermath.bystanders import (
    Snapshot,
    Victims,
    has_rolled_out,
    read_after,
    with_errors,
    with_owners,
)
from chaosd.measure.service.services import SERVICE_NAME_LABEL, ServiceSlice
from chaosd.measure.traffic.allowance import unavoidable_seconds_of_callers
from chaosd.measure.traffic.calm import LOOKBACK_SECONDS, MINUTE, judge_past, weigh_fall
from chaosd.measure.traffic.count import (
    MAX_LOOKBACK_SECONDS,
    Window,
    count_steps,
    steps_between,
    summarize,
)
from chaosd.measure.traffic.earlier_kills import time_all_kills
from chaosd.measure.traffic.namesakes import Namesakes
from chaosd.measure.traffic.other_kills import is_under_way, seconds_until_next_kill
from chaosd.measure.traffic.prometheus import (
    STEP,
    InDoubtError,
    RequestCounter,
    Store,
    Surveyed,
    Timeline,
)
from chaosd.measure.traffic.sources import selectors_for_all

_MIN_ERRORS = 3
"""No rule makes anything of fewer errors."""
_STRIKE_CALM_SECONDS = 3600
"""After a shorter calm, a Service's errors only withhold the pass, and are no finding."""


def _survey_others(
    store: Store, counter: RequestCounter, own: Sequence[RequestCounter], seconds: float
) -> list[Surveyed]:
    """Survey a counter for the ``seconds`` after a kill, without the victim's ``own`` Service."""
    alike = (each for each in own if each.source.name == counter.source.name)
    excluded = {service.name for each in alike for service in store.survey(each, seconds)}
    return [service for service in store.survey(counter, seconds) if service.name not in excluded]


def have_most_failed(store: Store, own: Sequence[RequestCounter], window: Window) -> bool:
    """Whether most other Services had errors, at any source of a victim's ``own`` counters."""
    for counter in own:
        of_all = replace(counter, selectors=tuple(selectors_for_all(counter.source)))
        with suppress(InDoubtError):  # the victim's counts from this source say why
            services = _survey_others(store, of_all, [counter], window.end_seconds(own))
            if list_widespread_errors((service.before, service.after) for service in services):
                return True
    return False


class BystanderCounts(Struct, frozen=True):
    """What the other Services' counters show of one kill."""

    bystanders: Bystanders
    """The comparison of pods, with the workloads that had errors added."""
    others: OtherServices | None
    """None if they don't judge the kill, or show no errors but are idle or incomplete."""
    missing: tuple[SourceCounts, ...]
    """The sources that may have counted more errors, each with the reason."""
    busy: frozenset[str]
    """The hashes of the Services with enough requests for errors to show."""


class BystanderCount:
    """Counts the other Services of one kill, in a ``store`` that is at the end of its ``window``.

    ``read_kills`` returns the records of all kills. Methods raise CallFailed.
    """

    def __init__(
        self,
        api: Api,
        store: Store,
        window: Window,
        intent: Intent,
        intents: Iterable[Intent],
        read_kills: Callable[[], Sequence[Kill]],
    ) -> None:
        self._api = api
        self._store = store
        self._window = window
        self._intent = intent
        self._other_kills = [other for other in intents if other.id != intent.id]
        self._read_kills = cache(read_kills)
        self._namesakes = Namesakes(api, store)
        self._read_pods = cache(lambda name: read_after(ClusterClient(api), Snapshot((name,))))
        self._has_allowance = window.settled_seconds is None

    def count(
        self, counters: Sequence[RequestCounter], own: Sequence[RequestCounter] = ()
    ) -> BystanderCounts:
        """Count the Services in these ``counters``, except for the victim's ``own``."""
        seconds = self._window.end_seconds(counters)
        services: list[Surveyed] = []
        missing = []
        widespread: list[int] = []
        for counter in counters:
            source = SourceCounts(counter.source.name, who=counter.source.who)
            try:
                surveyed = _survey_others(self._store, counter, own, seconds)
            except InDoubtError as doubt:
                missing.append(replace(source, why=str(doubt)))
                continue
            has_gap, is_unscraped = self._store.find_gap(counter, seconds)
            source = replace(source, has_gap=has_gap, is_unscraped=is_unscraped)
            missing += [source] if source.is_incomplete else []
            widespread += list_widespread_errors((each.before, each.after) for each in surveyed)
            services += surveyed

        service_falls = [*self._find_falls(services, seconds, is_widespread=bool(widespread))]
        falls = sorted((fall for _, fall in service_falls), key=lambda fall: -fall.errors)
        # Of a workload's Services, the one with the most errors stands for it.
        hurt = {fall.workload: fall for fall in reversed(falls) if fall.workload}.values()
        bystanders = replace(
            with_errors(self._intent.shown.bystanders or Bystanders(), reversed(hurt)),
            counted=len(services),
            counted_seconds=0 if self._has_allowance else round(seconds),
        )
        is_strike = not widespread and any(fall.calm >= _STRIKE_CALM_SECONDS for fall in hurt)
        # Errors of most Services withhold the pass even if each has too few for a fall.
        errors = max([fall.errors for fall in falls], widespread, key=len)
        callers = tuple(_hash_of(service) for service, fall in service_falls if fall.calm)
        others = OtherServices(
            len(errors), sum(errors), bool(widespread), is_strike, callers=callers
        )
        busy = frozenset(map(_hash_of, filter(_is_busy, services)))
        is_judged = not self._has_allowance and (errors or (busy and not missing))
        return BystanderCounts(bystanders, others if is_judged else None, tuple(missing), busy)

    def _find_falls(
        self, services: Iterable[Surveyed], seconds: float, *, is_widespread: bool
    ) -> Iterator[tuple[Surveyed, Hurt]]:
        """Yield the errors that count, by Service. Without a name, the workload is empty."""
        suspects = [service for service in services if service.after.errors >= _MIN_ERRORS]
        suspects.sort(key=_rank, reverse=True)
        lookback = BEFORE if self._has_allowance else MAX_LOOKBACK_SECONDS
        for service in suspects[:MAX_HURT]:
            counter = service.counter
            timeline = self._store.read(counter, lookback + counter.scrape_seconds + STEP, seconds)
            counts = summarize(timeline, counter, self._window, seconds)
            if self._has_allowance:
                fall = self._examine_with_allowance(service, timeline, counts)
            else:
                fall = self._examine(service, counts, is_widespread=is_widespread)
            if fall:
                yield service, fall
        # The rest aren't worth so many queries, but their errors must not go unseen.
        for service in suspects[MAX_HURT:]:
            if is_clearly_worse(service.after, service.before.share):
                yield service, Hurt("", errors=round(service.after.errors))

    def _examine_with_allowance(
        self, service: Surveyed, timeline: Timeline, counts: SourceCounts
    ) -> Hurt | None:
        """Return a Service's errors if they are more than the kill may cost its callers."""
        level = judge_with_allowance(counts, unavoidable_seconds_of_callers(self._intent)).level
        # Errors that began during a later kill are not this one's.
        alone = steps_between(0, max(1.0, seconds_until_next_kill(self._intent, self._other_kills)))
        has_begun = is_clearly_worse(count_steps(timeline, alone), counts.before.share)
        if level is not Level.HARM or not has_begun:
            return None
        fall, has_new_pods = self._name_fall(service, round(counts.after.errors))
        return None if has_new_pods else replace(fall, calm=int(BEFORE))

    def _examine(
        self, service: Surveyed, counts: SourceCounts, *, is_widespread: bool
    ) -> Hurt | None:
        """Return a Service's errors in an eviction, unless its noise or schedule explains them."""
        intent, errors = self._intent, round(service.after.errors)
        # Its name came back changed, as one of extreme length does, so nothing clears it.
        if not counts.after.total:
            return Hurt("", errors=errors)
        if not has_extra_errors(counts):
            return None
        day = self._store.read(service.counter, LOOKBACK_SECONDS, counts.seconds, MINUTE)
        past = judge_past(day, counts, time_all_kills(intent, self._other_kills))
        if past.is_scheduled:
            return None
        # Errors that another kill or a rollout may explain accuse nobody. But they may hide the
        # victim's, so they still withhold its pass.
        failing = counts.failing or (0, counts.seconds)
        has_other_kill = any(is_under_way(other, intent, *failing) for other in self._other_kills)
        fall, has_new_pods = self._name_fall(service, errors)
        kill = Kill.of(intent)
        if has_other_kill or has_new_pods or not (fall.workload and kill):
            return fall

        def is_stall(other: Kill) -> bool:
            # In a stall, every Service has errors, so it shows nothing about this one. But if most
            # fail in this kill too, those stalls are what it is compared with.
            is_comparable = is_widespread or other.workload == intent.workload
            return not is_comparable and was_widespread(other.shown, other.workload)

        known = [*filterfalse(is_stall, self._read_kills())]
        return weigh_fall(fall, counts, past, kill, known)

    def _name_fall(self, service: Surveyed, errors: int) -> tuple[Hurt, bool]:
        """Assign errors to the one bystander behind a Service, and say if it has got new pods."""
        unnamed = Hurt("", errors=errors)
        identity = self._namesakes.identify(service)
        if identity is None:
            return unnamed, False
        namespace, name = identity
        label = f"{SERVICE_NAME_LABEL}={name}"
        pages = self._api.pages(ENDPOINT_SLICES, namespace, ServiceSlice, labels=label)
        uids = {pod.uid for part in chain.from_iterable(pages) for pod in part.all}
        workloads = self._read_pods(namespace).workloads
        behind = [(key, pods) for key, pods in workloads.items() if not uids.isdisjoint(pods)]
        victims = Victims.around(self._intent, self._other_kills)
        if len(behind) != 1 or victims.has_workload(*behind[0]):
            return unnamed, False
        key, pods = behind[0]
        # Earlier kills have it under its owner's name, and it is about to be compared with them.
        falls = Bystanders(hurt=(Hurt(str(key), errors=errors),))
        (fall,) = with_owners(ClusterClient(self._api), falls).hurt
        return fall, has_rolled_out(pods, self._intent.reserved_at)


def _is_busy(service: Surveyed) -> bool:
    """Whether new errors would have shown. They wouldn't in a Service that is idle, or down."""
    return service.after.total - service.after.errors >= MIN_CONTROL_REQUESTS


def _hash_of(service: Surveyed) -> str:
    """Identify a Service at one gateway or mesh across kills, without its name."""
    return workload_hash(f"{service.counter.source.name} {service.name}")


def _rank(service: Surveyed) -> float:
    """Return by about how many standard deviations a Service had more errors than usual."""
    expected = service.after.total * service.before.share
    return (service.after.errors - expected) / math.sqrt(1 + expected)
