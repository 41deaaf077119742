"""Tells an owner what chaosd's test requests met at their Service during a kill.

For example: "9 of 160 test connections failed, over 1.6 s". These are chaosd's own tries, so the
words never speak of real users.
"""

from collections.abc import Iterator
from typing import override

from chaosd.actions import facts_of
from chaosd.evidence.checks.service import BEYOND_ENDPOINTS, ServingCheck, step_past_proxy
from chaosd.evidence.codes import CUTS_REQUESTS, facts_of_weakness
from chaosd.evidence.coverage import Basis
from chaosd.evidence.figures import (
    NOT_TESTED,
    describe_endpoints,
    describe_excused,
    describe_failed,
    describe_tries,
    name_health_check,
)
from chaosd.evidence.limits import CRASH_LIMIT, EVICTION_LIMIT
from chaosd.evidence.steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.timeline.service import ServiceRows
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.evidence.wording.checks.proxied import describe_reach, with_view
from chaosd.evidence.workers import describe_sign
from chaosd.ledger.shown import CheckCause, Method, Routing, Served
from chaosd.ledger.witnessed import Witnessed

_ONLY_ENDPOINTS = "only its Service's endpoints were watched"
_USUAL = "some also fail without a kill"
_ADD_PROBE = "add a readiness probe that sends a request"
_FIX_SELECTOR = "make the Service select only pods that answer at its port"


class ServingWording(CheckWording[ServingCheck]):
    """The words for requests, connections, or else the endpoints."""

    @override
    def outcome(self, *, is_proof: bool) -> str:
        check, result = self.check, self.check.result
        if result.served is Served.NO:
            return "did not keep serving"
        if check.has_weakness(CUTS_REQUESTS):
            return "cut off slow requests, but took new ones"
        if result.went_wrong and (is_proof or check.could_have_failed):
            return "stayed within the limit"
        if is_proof:
            return "kept serving"
        if check.basis is Basis.PROBE_PATH and (result.worker or not result.stops_at_proxy):
            return "answered health checks"
        return "accepted connections" if check.basis is Basis.CONNECTIONS else "kept its endpoints"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        result = self.check.result
        if not in_full and (reason := self._why_tries_say_nothing):
            return reason
        if self.check.basis is Basis.ENDPOINTS:
            cost = self._describe_endpoints(in_full=in_full)
        else:
            cost = self._describe_failed(in_full=in_full)
        if result.excused:
            cost = f"{cost}; {describe_excused(result.excused)}"
        reach = describe_reach(result) if result.served is Served.YES else None
        if reach and result.stops_at_proxy:
            cost = f"{cost}, but {reach}"
        elif reach and in_full:
            cost = f"{cost}; {reach}"
        # Where there is room for it all, each weakness has its own sentence.
        return "; ".join((*(() if in_full else self._hidden_costs), with_view(cost, result)))

    @property
    def _why_tries_say_nothing(self) -> str | None:
        result = self.check.result
        if (sign := describe_sign(result)) and not self._has_worker_cost:
            return f"{sign}, so chaosd treats it as a worker, whose jobs no test request can check"
        if result.served is Served.NO_SERVICE:
            return "it has no Service, so chaosd sent it no test requests"
        return f"it {self.missing_outcome}" if result.is_failover else None

    def _describe_endpoints(self, *, in_full: bool) -> str:
        result = self.check.result
        if in_full or result.served is Served.NO:
            return describe_endpoints(result)
        return f"{NOT_TESTED}: {result.why or _ONLY_ENDPOINTS}"

    def _describe_failed(self, *, in_full: bool) -> str:
        result = self.check.result
        tries = describe_tries(result, in_full=in_full)
        cost = describe_failed(result.went_wrong, tries, result.seconds)
        if result.noise and result.went_wrong and not result.failed:
            return f"{cost}, which is normal for this path: {_USUAL}"
        if result.noise and result.went_wrong:
            cost = f"{cost} ({_USUAL})"
        if in_full:  # there, the outcome says whether that is within the limit
            return cost
        if result.went_wrong:
            return cost + self._compare_with_limit()
        if result.method is not Method.PROBE_PATH or result.tries < 2 or result.stops_at_proxy:
            return cost
        answered = f"{name_health_check(result)} answered"
        if result.is_mixed:
            connections = describe_failed(0, f"{result.tries:,} test connections")
            return f"{answered} every test request, and {connections}"
        return f"{answered} all {result.tries:,} test requests"

    def _compare_with_limit(self) -> str:
        """Name the limit, in words that follow the figures of failed tries."""
        result, kind = self.check.result, self.check.kind
        facts = facts_of(kind.action)
        if kind.costs_an_outage or facts.lasts:
            return ""
        limit = CRASH_LIMIT if facts.ends_container else EVICTION_LIMIT
        if result.served is Served.YES:
            of_what = "" if result.seconds else " of failures"
            return f", which is within the limit of {limit:g} s{of_what}"
        return self._name_exceeded_limit(result.seconds, limit)

    def _name_exceeded_limit(self, seconds: float, limit: float) -> str:
        """Give a sentence with the limit, unless a store's witness has a limit of its own."""
        check = self.check
        has_other_limit = check.keeps_data and check.workload in check.shown.witnesses
        return "" if has_other_limit or seconds < limit else f". The limit is {limit:g} s"

    @property
    def _hidden_costs(self) -> list[str]:
        """Clauses for the weaknesses that cost callers something, whatever this check saw."""
        rows = (facts_of_weakness(weakness.code) for weakness in self.check.shown.weaknesses)
        return [row.hidden_cost for row in rows if row.hidden_cost]

    @property
    def _has_worker_cost(self) -> bool:
        """Whether anything went wrong at a worker's Service. Successes there say nothing."""
        result = self.check.result
        has_passed = result.served in (Served.YES, Served.NO_SERVICE)
        return not has_passed or bool(result.went_wrong or result.excused or self._hidden_costs)

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return self._rows(context, ServiceRows)

    def _rows(self, context: TimelineContext, rows: type[ServiceRows]) -> Iterator[Entry]:
        return rows(context, self.check.workload, self.check.result).entries()

    @property
    @override
    def has_figures(self) -> bool:
        return self.check.shown.outage is not None

    @override
    def cost_after_others(self, *, is_covered: bool) -> str | None:
        result = self.check.result
        if not self.check.is_measured or (result.worker and not self._has_worker_cost):
            return None
        has_failed = result.went_wrong or result.served is Served.NO
        has_cost = has_failed or result.excused or self._hidden_costs or not is_covered
        has_requests = self.check.basis in (Basis.PROBE_PATH, Basis.PATH)
        where = "On new connections to its Service" if has_requests else "At the workload's Service"
        return f"{where}, {self.cost()}" if has_cost else None

    @override
    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        result = self.check.result
        # The witness of a workload without data may have called other pods.
        saw_more = not self.check.keeps_data or result.seconds >= witnessed.outage
        return self.cost() if self._hidden_costs or (result.failed and saw_more) else None

    @property
    @override
    def no_result(self) -> str:
        return "chaosd can't tell whether it kept serving"

    @property
    @override
    def missing_outcome(self) -> str:
        result = self.check.result
        if result.served is Served.NO_SERVICE:
            return "has no callers to check" if result.service else "has no Service to check"
        return f"failed over: {result.why}" if result.is_failover else super().missing_outcome

    @property
    @override
    def step_to_measure(self) -> str | None:
        result = self.check.result
        if result.cause in (CheckCause.NETWORK_POLICY, CheckCause.UNREACHABLE):
            return super().step_to_measure
        if result.cause is CheckCause.OWNERS_PATH:
            return Step.FIX_PATH.text()
        if result.cause is CheckCause.READINESS_PATH:
            return Step.OTHER_PATH.text()
        is_refused = result.cause is CheckCause.MESH_REFUSES
        if is_refused or (result.stops_at_proxy and self._was_nothing_sent):
            return step_past_proxy(result).text()
        if result.cause is CheckCause.SIBLING_FAILS:
            return _FIX_SELECTOR
        if self.check.shown.freeze and result.method is Method.ENDPOINTS:
            if Routing.NODE_LOCAL in result.routing:
                return Step.ADD_WITNESS.text()
            return BEYOND_ENDPOINTS.get(result.cause, Step.ADD_PATH).text()
        if result.cause is not CheckCause.UNPROBED:
            return super().step_to_measure
        if result.method in (Method.CONNECTIONS, Method.PROBE_PATH) and not result.grpc:
            return f"{_ADD_PROBE}, or {Step.ADD_PATH.text()}"
        return _ADD_PROBE  # it has a path, or chaosd may be unable to call one

    @property
    def _was_nothing_sent(self) -> bool:
        """Whether it lacks a result only for want of a request, as a freeze can."""
        result = self.check.result
        has_no_obstacle = result.cause in (None, CheckCause.TEMPORARY_ERROR)
        is_unexplained = result.method is Method.ENDPOINTS and has_no_obstacle
        return is_unexplained and facts_of(self.check.kind.action).hangs
