"""The sentences on what chaosd's test requests met at a workload's Service during a kill.

The *Service check* judges most kills. Its *tries* are requests for a path that the owner named,
requests for the health check, or bare connections. Where chaosd may send nothing, it only watches
the endpoints. The check's ``basis`` says which it was, and the words claim no more than that. They
never speak of real users. For example: "9 of 160 test connections failed, over 1.6 s".

Results, the report and the timeline on a kill's page call this class through ``CheckWording``.
``in_full`` asks for the report's long form of a clause. A *worker* is a workload that runs jobs
instead of serving requests, and a *witness* is the owner's own test client.
"""

from collections.abc import Iterator
from typing import override

from chaosd.actions import facts_of
from chaosd.evidence.checks.service import STEPS_TO_SEND_REQUESTS, ServingCheck, step_past_proxy
from chaosd.evidence.coverage import Basis
from chaosd.evidence.limits import CRASH_LIMIT_SECONDS, EVICTION_LIMIT_SECONDS
from chaosd.evidence.next_steps import Step
from chaosd.evidence.service_figures import (
    NOT_TESTED,
    describe_endpoints,
    describe_excused,
    describe_failed,
    describe_tries,
    name_health_check,
)
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.timeline.service import ServiceRows
from chaosd.evidence.weakness_table import CUTS_REQUESTS, facts_of_weakness
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.evidence.worker_figures import explain_why_worker
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import CheckCause, Method, Routing, Served
from chaosd.ledger.witnessed import Witnessed

_ONLY_ENDPOINTS = "only its Service's endpoints were watched"
_USUAL = "some also fail without a kill"
_ADD_PROBE = "add a readiness probe that sends a request"
_FIX_SELECTOR = "make the Service select only pods that answer at its port"
_REACH = {
    Reach.SHOWN: "{proxy} passes test requests on, since they failed without the application",
    Reach.TRUSTED: "chaosd assumes that {proxy} passes test requests on to the application",
    Reach.NOT_ASKED: "{proxy} accepts connections in the application's place",
    Reach.NO_REQUEST: "only {proxy} was tested, not the application behind it",
    Reach.UNCLEAR: "chaosd could not tell whether {proxy} answers test requests by itself",
    Reach.REFUTED: "{proxy} answered by itself while the application was down",
    Reach.DISCREDITED: "another kill has shown that {proxy} answers test requests by itself",
}
"""What a pass is worth if a proxy, such as nginx or a mesh, stands in front of the application."""


class ServingWording(CheckWording[ServingCheck]):
    """The words for requests, connections, or else the endpoints."""

    @override
    def outcome(self, *, is_proof: bool) -> str:
        """Give the result in a phrase that follows the workload's name, such as "kept serving".

        ``is_proof``: the workload has survived, so the phrase may claim that users were served.
        """
        check, result = self.check, self.check.result
        if result.served is Served.NO:
            return "did not keep serving"
        if check.has_weakness(CUTS_REQUESTS):
            return "cut off slow requests, but took new ones"
        if result.went_wrong and (is_proof or check.could_have_failed):
            return "stayed within the limit"
        if is_proof:
            return "kept serving"
        # Nothing shows what users got, so name only what was tested.
        if check.basis is Basis.PROBE_PATH and (result.worker or not result.stops_at_proxy):
            return "answered health checks"
        return "accepted connections" if check.basis is Basis.CONNECTIONS else "kept its endpoints"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Give the figures of the tries, with what limits their meaning."""
        result = self.check.result
        if not in_full and (reason := self._why_tries_say_nothing):
            return reason
        if self.check.basis is Basis.ENDPOINTS:
            cost = self._describe_endpoints(in_full=in_full)
        else:
            cost = self._describe_failed(in_full=in_full)
        # These tries got a 503 from the readiness path of a stopping pod, which is no failure.
        if result.excused:
            cost += f"; {describe_excused(result.excused)}"
        cost += self._describe_proxy(in_full=in_full)
        # Where there is room for it all, each weakness has its own sentence.
        return cost if in_full else "; ".join((*self._hidden_costs, cost))

    def _describe_proxy(self, *, in_full: bool) -> str:
        """Say how a proxy limits the figures, in words that follow them; "" if none does."""
        result, proxied = self.check.result, self.check.result.proxied
        if proxied is None or not result.tries:
            return ""
        text = ""
        # A proxy can answer by itself, which puts only a pass in doubt. A short result mentions the
        # proxy only if it may have done so.
        if result.served is Served.YES and (result.stops_at_proxy or in_full):
            proxy = f"container {proxied.container}" if proxied.container else "the mesh"
            text = ", but " if result.stops_at_proxy else "; "
            text += _REACH.get(proxied.reach, _REACH[Reach.UNCLEAR]).format(proxy=proxy)
            if proxied.reach is Reach.NO_REQUEST and result.why:
                text += f": {result.why}"
        if proxied.is_outside_mesh:
            text += "; chaosd called from outside the mesh"
            # A real caller's own proxy may retry, or avoid a pod that hangs.
            if result.failed:
                text += ", and real callers inside may see fewer failures"
        return text

    @property
    def _why_tries_say_nothing(self) -> str | None:
        """A clause in place of figures that would mean nothing; None if they mean something."""
        result = self.check.result
        if (sign := explain_why_worker(result)) and not self._has_worker_cost:
            return f"{sign}, so chaosd treats it as a worker, whose jobs no test request can check"
        if result.served is Served.NO_SERVICE:
            return "it has no Service, so chaosd sent it no test requests"
        # The victim happened to be a primary and was soon replaced, so the gap isn't judged.
        return f"it {self.missing_outcome}" if result.is_failover else None

    def _describe_endpoints(self, *, in_full: bool) -> str:
        """Word a check that sent nothing. Endpoints can show an outage, but no success."""
        result = self.check.result
        if in_full or result.served is Served.NO:
            return describe_endpoints(result)
        return f"{NOT_TESTED}: {result.why or _ONLY_ENDPOINTS}"

    def _describe_failed(self, *, in_full: bool) -> str:
        """Count the failed tries, or say that the health check answered them all."""
        result = self.check.result
        tries = describe_tries(result, in_full=in_full)
        cost = describe_failed(result.went_wrong, tries, result.seconds)
        # Noise means that the owner's path also fails now and then without a kill.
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
        # Nothing failed. Name the health check, so that nobody takes it for a real page.
        answered = f"{name_health_check(result)} answered"
        if result.is_mixed:
            connections = describe_failed(0, f"{result.tries:,} test connections")
            return f"{answered} every test request, and {connections}"
        return f"{answered} all {result.tries:,} test requests"

    def _compare_with_limit(self) -> str:
        """Name the limit, in words that follow the figures of failed tries."""
        result, kind = self.check.result, self.check.kind
        facts = facts_of(kind.action)
        # The loss of a leader or of all pods isn't judged here, and a freeze has its own limit.
        if kind.costs_an_outage or facts.lasts:
            return ""
        limit = CRASH_LIMIT_SECONDS if facts.ends_container else EVICTION_LIMIT_SECONDS
        if result.served is Served.YES:
            of_what = "" if result.seconds else " of failures"
            return f", which is within the limit of {limit:g} s{of_what}"
        return self._name_exceeded_limit(result.seconds, limit)

    def _name_exceeded_limit(self, seconds: float, limit: float) -> str:
        """Add a sentence with the limit that ``seconds`` of failures reached; else ""."""
        check = self.check
        # If a workload keeps data, its witness decides, by a tolerance of its own.
        has_other_limit = check.keeps_data and check.workload in check.shown.witnesses
        return "" if has_other_limit or seconds < limit else f". The limit is {limit:g} s"

    @property
    def _hidden_costs(self) -> list[str]:
        """Clauses for the weaknesses that cost clients something, whatever the tries saw."""
        all_facts = [facts_of_weakness(weakness.code) for weakness in self.check.shown.weaknesses]
        return [facts.hidden_cost for facts in all_facts if facts.hidden_cost]

    @property
    def _has_worker_cost(self) -> bool:
        """Whether anything went wrong at a worker's Service. Successes there say nothing."""
        result = self.check.result
        has_passed = result.served in (Served.YES, Served.NO_SERVICE)
        return not has_passed or bool(result.went_wrong or result.excused or self._hidden_costs)

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return ServiceRows(context, self.check.workload, self.check.result).entries()

    @property
    @override
    def has_figures(self) -> bool:
        # Only the loss of a leader or of all pods stores an outage that is reported, not judged.
        return self.check.shown.outage is not None

    @override
    def cost_after_others(self, *, is_covered: bool) -> str | None:
        """Word the cost to follow that of other checks, such as the load balancer's.

        None if it adds nothing. ``is_covered``: the others say enough, unless something went wrong
        at the Service.
        """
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
        """Word the cost to follow a witness's figures; None if those say as much."""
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
        """The report's phrase for a check that neither passed nor failed."""
        result = self.check.result
        if result.served is Served.NO_SERVICE:
            return "has no callers to check" if result.service else "has no Service to check"
        return f"failed over: {result.why}" if result.is_failover else super().missing_outcome

    @property
    @override
    def step_to_measure(self) -> str | None:
        """What to do about a check that neither passed nor failed; None to repeat the test."""
        result = self.check.result
        if result.cause in (CheckCause.NETWORK_POLICY, CheckCause.UNREACHABLE):
            return super().step_to_measure
        if result.cause is CheckCause.OWNERS_PATH:
            return Step.FIX_PATH.text()
        if result.cause is CheckCause.READINESS_PATH:
            return Step.OTHER_PATH.text()
        # A hang shows only in requests, so a freeze can lack a result just because none was sent.
        lacks_only_requests = (
            result.method is Method.ENDPOINTS
            and result.cause in (None, CheckCause.TEMPORARY_ERROR)
            and facts_of(self.check.kind.action).hangs
        )
        is_refused = result.cause is CheckCause.MESH_REFUSES
        if is_refused or (result.stops_at_proxy and lacks_only_requests):
            return step_past_proxy(result).text()
        if result.cause is CheckCause.SIBLING_FAILS:
            return _FIX_SELECTOR
        if self.check.shown.freeze and result.method is Method.ENDPOINTS:
            # Such a Service would send chaosd only to the pods on chaosd's own node.
            if Routing.NODE_LOCAL in result.routing:
                return Step.ADD_WITNESS.text()
            return STEPS_TO_SEND_REQUESTS.get(result.cause, Step.ADD_PATH).text()
        if result.cause is not CheckCause.UNPROBED:
            return super().step_to_measure
        # Nothing failed, but the readiness probe is missing or only connects.
        if result.method in (Method.CONNECTIONS, Method.PROBE_PATH) and not result.grpc:
            return f"{_ADD_PROBE}, or {Step.ADD_PATH.text()}"
        return _ADD_PROBE  # it has a path, or chaosd may be unable to call one
