"""Judge what a client met that stayed on its connection to the victim."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.codes import DROPS_CONNECTIONS, PROXY_KEEPS_CONNECTIONS, STOPS_BEFORE_PROXY
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage
from chaosd.evidence.figures import describe_excused, in_seconds
from chaosd.evidence.limits import CRASH_LIMIT, EVICTION_LIMIT, STOP_LIMIT
from chaosd.evidence.steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, time_span
from chaosd.ledger.shown import KeptConnection, Method
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence, several

_READ_LOGS = "read the logs of the pod's containers for that time"
_FOLLOW = "they get these errors too, unless they follow the Service's endpoints"
_KEPT = "a connection that chaosd kept open"


class KeptConnectionCheck(AdditionalCheck):
    """Judges the requests on one open connection, which the Service check's new ones can't see."""

    covers_main = False

    @classmethod
    def applies_to(cls, main: Check) -> bool:
        if main.kind.costs_an_outage:
            return False
        kept = _read_record(main)
        return bool(kept and (kept.failed or kept.excused)) or main.has_weakness(STOPS_BEFORE_PROXY)

    @cached_property
    def _kept(self) -> KeptConnection:
        return _read_record(self.main) or KeptConnection()

    @property
    def _is_eviction(self) -> bool:
        return facts_of(self.main.kind.action).is_graceful

    @property
    def _seconds(self) -> float:
        return self._kept.failures.seconds if self._kept.failures else 0.0

    @property
    def _is_beyond_limit(self) -> bool:
        is_long = self._seconds > STOP_LIMIT if self._is_eviction else self._seconds >= CRASH_LIMIT
        return is_long or self._kept.has_hung

    @property
    def _has_stopped_before_proxy(self) -> bool:
        """Whether a proxy's errors went beyond the limit, and a weakness has their cause."""
        seconds = self._kept.proxy_errors.seconds if self._kept.proxy_errors else 0.0
        if self.main.has_weakness(STOPS_BEFORE_PROXY):
            # With a sleep on the proxy alone, the errors begin at once.
            return seconds >= EVICTION_LIMIT
        return seconds > STOP_LIMIT and self.main.has_weakness(DROPS_CONNECTIONS)

    def _choose_effect(self) -> Effect:
        # A mesh takes its callers off a pod that has left its Service.
        if not self.main.result.in_mesh:
            if self._has_stopped_before_proxy:
                return Effect.FAILS
            if self._is_beyond_limit:
                return Effect.SUSPECTS
        has_unseen_harm = self.main.has_weakness(STOPS_BEFORE_PROXY)
        return Effect.WITHHOLDS_PASS if has_unseen_harm else Effect.PASSES

    @cached_property
    def result(self) -> AdditionalResult:
        kept = self._kept
        return AdditionalResult(
            self._choose_effect(),
            seconds=self._seconds,
            tries=max(kept.tries, kept.failed),
            failed=kept.failed,
            method=self.main.result.method,
            allows_harsher_kill=not self._is_eviction,
        )

    @property
    def over_limit_at(self) -> float | None:
        kept = self._kept
        run = kept.proxy_errors if self._has_stopped_before_proxy else kept.failures
        limit = STOP_LIMIT if self._is_eviction else CRASH_LIMIT
        if self._has_stopped_before_proxy and self.main.has_weakness(STOPS_BEFORE_PROXY):
            limit = EVICTION_LIMIT
        return run.first + limit if run else None

    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        had_requests = self.main.result.method in (Method.PROBE_PATH, Method.PATH)
        if had_requests and later.result.method is Method.CONNECTIONS:
            return False
        retest = KeptConnectionCheck(later)
        return retest.result.effect is not Effect.SUSPECTS or retest.is_excused_by(witnessed)

    @property
    def has_figures(self) -> bool:
        return self.result.effect is not Effect.PASSES

    def cost(self) -> str | None:
        kept = self._kept
        if errors := self.describe_errors():
            return errors + self._explain()
        if self.result.effect is Effect.WITHHOLDS_PASS:
            return "requests on open connections can fail while the pod stops"
        return None if self.main.result.excused else describe_excused(kept.excused)

    def describe_errors(self) -> str | None:
        kept = self._kept
        if not kept.failed:
            return None
        error = f" ({kept.error})" if kept.error else ""
        lasting = f", over {in_seconds(self._seconds)}" if self._seconds else ""
        return f"on {_KEPT}, {several(kept.failed, 'test request')} failed{error}{lasting}"

    def _explain(self) -> str:
        if self.result.effect is Effect.SUSPECTS and self._kept.may_be_unready:
            return ". The pod may only have been reporting that it isn't Ready"
        if self.result.effect is not Effect.PASSES:
            return ""
        if self._is_beyond_limit:
            return ", which doesn't count, because the mesh moves real callers to other pods"
        return ", which is within the limit"

    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        main = self.main
        if self.result.effect is Effect.FAILS and not main.is_measured:
            return Coverage(Basis(main.result.method or Method.PROBE_PATH))
        if self.result.effect is not Effect.SUSPECTS or main.has_weakness(PROXY_KEEPS_CONNECTIONS):
            return coverage
        spot = BlindSpot(main.workload, Blind.REQUESTS, "the cause of these errors")
        if self._is_eviction and not main.result.proxied:
            spot = replace(spot, step=Step.NAME_APPLICATION.text(guess="one of its containers"))
        elif self._kept.may_be_unready:
            spot = replace(spot, step=Step.OTHER_PATH.text())
        elif main.result.grpc and self._kept.proxy_errors and not self._is_eviction:
            spot = BlindSpot(main.workload, Blind.OPEN_CHANNELS, "real gRPC callers", why=_FOLLOW)
        else:
            spot = replace(spot, why=_READ_LOGS)
        return replace(coverage, blind_spots=(spot, *coverage.blind_spots))

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        if (failures := self._kept.failures) is None:
            return
        is_of_proxy = self._kept.proxy_errors is not None
        yield Row(
            "stranded",
            "Errors from its proxy" if is_of_proxy else "Errors on an open connection",
            time_span(max(0.0, failures.first), max(0.0, failures.last)),
            (Mark(Shape.FAILING, failures.first, failures.last),),
            Tone.NEUTRAL if self.result.effect is Effect.PASSES else Tone.BAD,
            as_sentence(self.cost() or ""),
        )


def _read_record(main: Check) -> KeptConnection | None:
    """Return the stored record. Release 0.2.0 kept only a proxy's last errors, for the timeline."""
    moments = main.shown.moments.get(main.workload)
    if main.shown.kept or moments is None or (errors := moments.stranded) is None:
        return main.shown.kept
    return KeptConnection(failed=errors.count, failures=errors, proxy_errors=errors)
