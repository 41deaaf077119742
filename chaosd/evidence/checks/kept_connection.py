"""Judges what a client with a connection pool meets in a kill, which new connections can't show.

chaosd sends test requests on a *kept connection*: one to the victim that it keeps open through the
kill. For example, an application stops 10 s before the nginx in its pod. New connections already go
to other pods, but each request on an old one gets a 502. With the cause known, that fails the kill.
Otherwise it only prevents a pass. This is an *additional* check: it returns an ``Effect`` on the
result of the ``main`` check, which makes a new connection to the Service for each request.

Outside a mesh, an eviction fails if the proxy's errors last over 2 seconds, or a second if only the
proxy has a preStop sleep. It also fails if the application itself answers the *owner's path* (the
page in ``chaosd.io/check-path``) with 5xx for a second. A request that hangs, or other answers than
2xx for over 2 seconds, prevent a pass.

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
from chaosd.evidence.coverage import Basis, BlindSpot, BlindSpotKind, Coverage
from chaosd.evidence.limits import (
    CRASH_LIMIT_SECONDS,
    EVICTION_LIMIT_SECONDS,
    PROXY_STOP_LIMIT_SECONDS,
)
from chaosd.evidence.next_steps import Step
from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import (
    DROPS_CONNECTIONS,
    FAILS_KEPT_CONNECTIONS,
    PROXY_KEEPS_CONNECTIONS,
    STOPS_BEFORE_PROXY,
)
from chaosd.ledger.shown import Burst, KeptConnection, Method, Weakness
from chaosd.ledger.witnessed import Witnessed

_READ_LOGS = "read the logs of the pod's containers for that time"
_FOLLOW = "they get these errors too, unless they follow the Service's endpoints"
_MIN_SERVER_ERRORS = 4
"""A stopping server may fail one request on each of the 3 kept connections, and close it."""
_CLOSE_CONNECTIONS = (
    "After SIGTERM, serve the requests that still come, with Connection: close, and close idle"
    " connections. A preStop sleep is not enough, because callers with a pool keep sending."
)


class KeptConnectionCheck(AdditionalCheck):
    """Judges the requests on one open connection, which the Service check's new ones can't see."""

    @classmethod
    @override
    def applies_to(cls, main: Check) -> bool:
        # After the loss of a leader or of all pods, requests must fail on any connection.
        if main.kind.costs_an_outage:
            return False
        kept = main.shown.kept
        return bool(kept and (kept.failed or kept.excused)) or main.has_weakness(STOPS_BEFORE_PROXY)

    @cached_property
    def kept(self) -> KeptConnection:
        """What the test requests on the kept connection met."""
        return self.main.shown.kept or KeptConnection()

    @cached_property
    @override
    def result(self) -> AdditionalResult:
        kept = self.kept
        weakness = None
        if errors := self._failing_server_errors:
            evidence = (
                f"a stopping pod kept a connection open, and answered it with errors"
                f" ({kept.error}) for {in_seconds(errors.seconds)}"
            )
            weakness = Weakness(FAILS_KEPT_CONNECTIONS, evidence, _CLOSE_CONNECTIONS)
        return AdditionalResult(
            self._choose_effect(),
            seconds=self._failing_seconds,
            tries=max(kept.tries, kept.failed),
            failed=kept.failed,
            method=self.main.result.method,
            fix=weakness,
        )

    def _choose_effect(self) -> Effect:
        # A mesh takes its callers off a pod that has left its Service, so they get no such errors.
        if not self.main.result.in_mesh:
            # Only errors with a known cause, and so with a fix, fail the kill.
            if self._has_stopped_before_proxy or self._failing_server_errors:
                return Effect.FAILS
            if self.is_beyond_limit:
                return Effect.SUSPECTS
            if self.has_excused_owners_path:
                return Effect.WITHHOLDS_PASS
        # The application was seen to stop before its proxy, even if these requests didn't suffer.
        if self.main.has_weakness(STOPS_BEFORE_PROXY):
            return Effect.WITHHOLDS_PASS
        return Effect.PASSES

    @property
    def _is_eviction(self) -> bool:
        return facts_of(self.main.kind.action).is_graceful

    @property
    def _failing_seconds(self) -> float:
        """The length of the longest run of failed requests, whoever sent the errors."""
        return self.kept.failures.seconds if self.kept.failures else 0.0

    @property
    def limit(self) -> float:
        """For how many seconds the requests on the kept connection may fail."""
        # The application's own errors have the stricter limit of an eviction.
        if self._server_errors and self._failing_seconds < EVICTION_LIMIT_SECONDS:
            return EVICTION_LIMIT_SECONDS
        return PROXY_STOP_LIMIT_SECONDS if self._is_eviction else CRASH_LIMIT_SECONDS

    @property
    def is_beyond_limit(self) -> bool:
        """Whether the requests failed for longer than this kind of failure must cost."""
        # chaosd gave up on a request, so the end of the failures is unknown.
        if self.kept.has_hung:
            return True
        if self._is_eviction:
            return self._failing_seconds > PROXY_STOP_LIMIT_SECONDS
        return self._failing_seconds >= CRASH_LIMIT_SECONDS

    @property
    def _has_stopped_before_proxy(self) -> bool:
        """Whether a proxy's errors went beyond the limit, and a weakness has their cause."""
        seconds = self.kept.proxy_errors.seconds if self.kept.proxy_errors else 0.0
        # With a preStop sleep on the proxy alone, the errors begin at once.
        if self.main.has_weakness(STOPS_BEFORE_PROXY):
            return seconds >= EVICTION_LIMIT_SECONDS
        # Otherwise the limit is longer, because two containers never stop at the same time.
        return seconds > PROXY_STOP_LIMIT_SECONDS and self.main.has_weakness(DROPS_CONNECTIONS)

    @property
    def _server_errors(self) -> Burst | None:
        """The application's own 5xx answers as it stopped, however short."""
        # A stopping pod may fail its health check.
        return None if self.main.result.is_health_check else self.kept.own_errors

    @property
    def _failing_server_errors(self) -> Burst | None:
        """The application's own 5xx answers as it stopped, if they fail the kill."""
        errors = self._server_errors
        if (
            errors
            and errors.seconds >= EVICTION_LIMIT_SECONDS
            and errors.count >= _MIN_SERVER_ERRORS
        ):
            return errors
        return None

    @property
    def has_excused_owners_path(self) -> bool:
        """Whether the owner's path got 503s that only count as a failed readiness check."""
        return bool(self.kept.excused) and self.main.result.method is Method.PATH

    @property
    @override
    def over_limit_at(self) -> float | None:
        if errors := self._failing_server_errors:
            return errors.first + EVICTION_LIMIT_SECONDS
        burst, limit = self.kept.failures, self.limit
        if self._has_stopped_before_proxy:
            burst = self.kept.proxy_errors
            if self.main.has_weakness(STOPS_BEFORE_PROXY):
                limit = EVICTION_LIMIT_SECONDS
        return burst.first + limit if burst else None

    @override
    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        # A later kill only shows a fix if it could have seen the same errors. Mere connections get
        # no answers, and the application's own 5xx only count on the owner's path.
        had_requests = self.main.result.method in (Method.PROBE_PATH, Method.PATH)
        if had_requests and later.result.method is Method.CONNECTIONS:
            return False
        has_kept_owners_path = later.shown.kept and later.result.method is Method.PATH
        if self._failing_server_errors and not has_kept_owners_path:
            return False
        retest = KeptConnectionCheck(later)
        return retest.result.effect is not Effect.SUSPECTS or retest.is_excused_by(witnessed)

    @override
    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        """Add what these requests left open, with the step by which the owner can settle it."""
        main, effect = self.main, self.result.effect
        # The main check has no result, so the failure rests on these requests alone.
        if effect is Effect.FAILS and not main.is_measured:
            return Coverage(Basis(main.result.method or Method.PROBE_PATH))
        if effect is Effect.WITHHOLDS_PASS and self.has_excused_owners_path:
            step = Step.OTHER_PATH.text()
            spot = BlindSpot(main.workload, BlindSpotKind.REQUESTS, "error responses", step)
            return replace(coverage, blind_spots=(spot, *coverage.blind_spots))
        # Only errors of an unknown cause remain to be explained.
        if effect is not Effect.SUSPECTS or main.has_weakness(PROXY_KEEPS_CONNECTIONS):
            return coverage
        spot = BlindSpot(main.workload, BlindSpotKind.REQUESTS, "the cause of these errors")
        # They may come from a proxy that chaosd didn't recognize.
        if self._is_eviction and not main.result.proxied:
            spot = replace(spot, step=Step.NAME_APPLICATION.text(guess="one of its containers"))
        # They were all 503s of the readiness path, which may only mean "not ready".
        elif self.kept.may_be_unready:
            spot = replace(spot, step=Step.OTHER_PATH.text())
        elif main.result.grpc and self.kept.proxy_errors and not self._is_eviction:
            spot = BlindSpot(
                main.workload, BlindSpotKind.OPEN_CHANNELS, "real gRPC callers", why=_FOLLOW
            )
        else:
            spot = replace(spot, why=_READ_LOGS)
        return replace(coverage, blind_spots=(spot, *coverage.blind_spots))
