"""Judges what a client with a connection pool meets, which new connections can't show.

For example, an application stops 10 s before the nginx in its pod. New connections already go to
other pods, but each request on an old one gets a 502. With the cause known, that fails the kill.
Otherwise it only prevents a pass.

Outside a mesh, an eviction fails if the proxy's errors last over 2 seconds, or a second if only the
proxy sleeps. It also fails if the application itself answers the owner's path with 5xx for a
second. A request that hangs, or other answers than 2xx for over 2 seconds, prevent a pass.

After a crash, errors for 3 seconds prevent a pass, with the weakness ``proxyKeepsConnections``.
Only a proxy that closes the connection clears it. A gRPC channel gives the same result without the
weakness, because the suggested settings aren't known to help there.
"""

from functools import cached_property
from typing import override

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.codes import (
    DROPS_CONNECTIONS,
    FAILS_KEPT_CONNECTIONS,
    PROXY_KEEPS_CONNECTIONS,
    STOPS_BEFORE_PROXY,
)
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage
from chaosd.evidence.figures import in_seconds
from chaosd.evidence.limits import CRASH_LIMIT, EVICTION_LIMIT, STOP_LIMIT
from chaosd.evidence.steps import Step
from chaosd.ledger.shown import Burst, KeptConnection, Method, Weakness
from chaosd.ledger.witnessed import Witnessed

_READ_LOGS = "read the logs of the pod's containers for that time"
_FOLLOW = "they get these errors too, unless they follow the Service's endpoints"
_MIN_OWN_ERRORS = 4  # a server may fail one request on each of the 3 connections, and close it
_CLOSE_CONNECTIONS = (
    "After SIGTERM, serve the requests that still come, with Connection: close, and close idle"
    " connections. A preStop sleep is not enough, because callers with a pool keep sending."
)


class KeptConnectionCheck(AdditionalCheck):
    """Judges the requests on one open connection, which the Service check's new ones can't see."""

    @classmethod
    @override
    def applies_to(cls, main: Check) -> bool:
        if main.kind.costs_an_outage:
            return False
        kept = main.shown.kept
        return bool(kept and (kept.failed or kept.excused)) or main.has_weakness(STOPS_BEFORE_PROXY)

    @cached_property
    def kept(self) -> KeptConnection:
        """What the requests met."""
        return self.main.shown.kept or KeptConnection()

    @property
    def _is_eviction(self) -> bool:
        return facts_of(self.main.kind.action).is_graceful

    @property
    def _seconds(self) -> float:
        return self.kept.failures.seconds if self.kept.failures else 0.0

    @property
    def limit(self) -> float:
        """For how many seconds the requests may fail."""
        if self._stop_errors and self._seconds < EVICTION_LIMIT:
            return EVICTION_LIMIT
        return STOP_LIMIT if self._is_eviction else CRASH_LIMIT

    @property
    def is_beyond_limit(self) -> bool:
        """Whether the requests failed for longer than this kind of failure must cost."""
        is_long = self._seconds > STOP_LIMIT if self._is_eviction else self._seconds >= CRASH_LIMIT
        return is_long or self.kept.has_hung

    @property
    def _has_stopped_before_proxy(self) -> bool:
        """Whether a proxy's errors went beyond the limit, and a weakness has their cause."""
        seconds = self.kept.proxy_errors.seconds if self.kept.proxy_errors else 0.0
        if self.main.has_weakness(STOPS_BEFORE_PROXY):
            # With a sleep on the proxy alone, the errors begin at once.
            return seconds >= EVICTION_LIMIT
        return seconds > STOP_LIMIT and self.main.has_weakness(DROPS_CONNECTIONS)

    @property
    def _stop_errors(self) -> Burst | None:
        """The application's last 5xx, unless for a health check, which a stopping pod may fail."""
        return None if self.main.result.is_health_check else self.kept.own_errors

    @property
    def _own_errors(self) -> Burst | None:
        """Those errors, if they went beyond the limit."""
        errors = self._stop_errors
        is_long = errors and errors.seconds >= EVICTION_LIMIT and errors.count >= _MIN_OWN_ERRORS
        return errors if is_long else None

    @property
    def has_excused_owners_path(self) -> bool:
        """Whether the owner's path got 503s that only count as a failed readiness check."""
        return bool(self.kept.excused) and self.main.result.method is Method.PATH

    def _describe_own_errors(self) -> Weakness | None:
        if (errors := self._own_errors) is None:
            return None
        seen = (
            f"a stopping pod kept a connection open, and answered it with errors"
            f" ({self.kept.error}) for {in_seconds(errors.seconds)}"
        )
        return Weakness(FAILS_KEPT_CONNECTIONS, seen, _CLOSE_CONNECTIONS)

    def _choose_effect(self) -> Effect:
        # A mesh takes its callers off a pod that has left its Service.
        if not self.main.result.in_mesh:
            if self._has_stopped_before_proxy or self._own_errors:
                return Effect.FAILS
            if self.is_beyond_limit:
                return Effect.SUSPECTS
            if self.has_excused_owners_path:
                return Effect.WITHHOLDS_PASS
        has_unseen_harm = self.main.has_weakness(STOPS_BEFORE_PROXY)
        return Effect.WITHHOLDS_PASS if has_unseen_harm else Effect.PASSES

    @cached_property
    @override
    def result(self) -> AdditionalResult:
        kept = self.kept
        return AdditionalResult(
            self._choose_effect(),
            seconds=self._seconds,
            tries=max(kept.tries, kept.failed),
            failed=kept.failed,
            method=self.main.result.method,
            fix=self._describe_own_errors(),
        )

    @property
    @override
    def over_limit_at(self) -> float | None:
        kept = self.kept
        if errors := self._own_errors:
            return errors.first + EVICTION_LIMIT
        run = kept.proxy_errors if self._has_stopped_before_proxy else kept.failures
        limit = self.limit
        if self._has_stopped_before_proxy and self.main.has_weakness(STOPS_BEFORE_PROXY):
            limit = EVICTION_LIMIT
        return run.first + limit if run else None

    @override
    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        had_requests = self.main.result.method in (Method.PROBE_PATH, Method.PATH)
        if had_requests and later.result.method is Method.CONNECTIONS:
            return False
        if self._own_errors and not (later.shown.kept and later.result.method is Method.PATH):
            return False
        retest = KeptConnectionCheck(later)
        return retest.result.effect is not Effect.SUSPECTS or retest.is_excused_by(witnessed)

    @override
    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        main = self.main
        if self.result.effect is Effect.FAILS and not main.is_measured:
            return Coverage(Basis(main.result.method or Method.PROBE_PATH))
        if self.result.effect is Effect.WITHHOLDS_PASS and self.has_excused_owners_path:
            step = Step.OTHER_PATH.text()
            spot = BlindSpot(main.workload, Blind.REQUESTS, "error responses", step)
            return replace(coverage, blind_spots=(spot, *coverage.blind_spots))
        if self.result.effect is not Effect.SUSPECTS or main.has_weakness(PROXY_KEEPS_CONNECTIONS):
            return coverage
        spot = BlindSpot(main.workload, Blind.REQUESTS, "the cause of these errors")
        if self._is_eviction and not main.result.proxied:
            spot = replace(spot, step=Step.NAME_APPLICATION.text(guess="one of its containers"))
        elif self.kept.may_be_unready:
            spot = replace(spot, step=Step.OTHER_PATH.text())
        elif main.result.grpc and self.kept.proxy_errors and not self._is_eviction:
            spot = BlindSpot(main.workload, Blind.OPEN_CHANNELS, "real gRPC callers", why=_FOLLOW)
        else:
            spot = replace(spot, why=_READ_LOGS)
        return replace(coverage, blind_spots=(spot, *coverage.blind_spots))
