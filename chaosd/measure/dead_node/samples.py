"""Take samples of a Service that loses pods with a node. All times are on the boot clock."""

from collections import Counter
from typing import override

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.dead_node import DeadPods
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import CheckCause, Moments, Served, ServiceCheck
from chaosd.measure.client.dial import Start
from chaosd.measure.client.wire import Sockets
from chaosd.measure.dead_node.check import (
    JUDGED_SECONDS,
    ROUTING_SECONDS,
    STUCK_SECONDS,
    Elsewhere,
    count_hidden_outage,
    count_stuck_tries,
    doubt_gap,
    doubt_lapse,
    limit_excuse,
    with_costs,
    without_excused,
)
from chaosd.measure.service.check import MAX_CHECK_SECONDS, KillTimes, Observed
from chaosd.measure.service.samples import CALM_SECONDS, MAX_NODE_SECONDS, ServiceSamples
from chaosd.measure.service.services import Endpoint
from chaosd.measure.shutdown.check import EndpointSnapshot
from chaosd.measure.timing import to_boot

_CONFIRM_SECONDS = 10.0
"""By so long after a rebooted pod serves again, the ledger has the reboot."""
type _Identity = tuple[str, tuple[str, ...] | None]
"""After a reboot, a pod keeps its UID, but usually gets a new address."""


class DeadNodeSamples(ServiceSamples):
    """Samples a Service until it has its pods again, and for as long as tries keep failing."""

    controls_only_connect = True

    def __init__(
        self, api: Api, subject: Subject, node: str, start: Start, sockets: Sockets
    ) -> None:
        super().__init__(api, subject, node, start, sockets=sockets)
        self.others_back_at: float | None = None
        """Since when all workloads of the node have served again. The sampler sets it."""
        self.serves_since: float | None = None
        """Since when its Service has served without the dead pods; None while it doesn't."""
        self.dead = DeadPods()
        self._sent: float | None = None
        self._is_confirmed = False  # whether the ledger says that the machine went down
        self._doomed: frozenset[_Identity] = frozenset()
        self._unnoticed: set[_Identity] = set()
        self._unchanged_since = self._began
        self._noticed_at: float | None = None
        self._elsewhere: list[Elsewhere] = []  # each read until the death was known
        self._healthy_at: float | None = None
        self._note_layout()

    def _note_layout(self) -> None:
        """Note which serving pods are on the node, and where the others are."""
        here = [each for each in self.endpoints if each.serves and self._is_drained(each)]
        nodes = {each.uid: each.node_name for each in self._list_elsewhere() if each.ready}
        elsewhere = Counter(node for uid, node in nodes.items() if uid)
        pods = len({each.uid for each in here})
        is_even = pods <= min(elsewhere.values(), default=0)
        self.dead = DeadPods(pods=pods, others=elsewhere.total(), is_even=is_even)
        self._doomed = frozenset(map(_identify, here))
        self._unnoticed = set(self._doomed)

    def _list_elsewhere(self) -> list[Endpoint]:
        """List the endpoints that aren't on the node, also those that are no pods.

        An owner's own EndpointSlice may list a pod of the node again, without its node.
        """
        here = {each.uid for each in self.endpoints if self._is_drained(each)}
        return [each for each in self.destination.endpoints if each.uid not in here]

    @override
    def take_snapshot(self) -> EndpointSnapshot | None:
        """Also note when Kubernetes has noticed, and when the Service serves again."""
        if (snapshot := super().take_snapshot()) is None:
            return None
        if self._noticed_at is None or not self._is_confirmed:
            serves = any(each.serves for each in self._list_elsewhere())
            self._elsewhere.append(Elsewhere(snapshot.at, serves))
        if self._sent is None:
            self._note_layout()
            return snapshot
        self._note_notice(snapshot.at)
        has_dead_ends = any(each.gets_requests and not each.serves for each in self.endpoints)
        is_serving = snapshot.serving and not (self._unnoticed or has_dead_ends)
        self.serves_since = (self.serves_since or snapshot.at) if is_serving else None
        return snapshot

    def _note_notice(self, at: float) -> None:
        """Note when the last dead pod has stopped serving. It may serve again after a reboot."""
        serving = {_identify(each) for each in self.endpoints if each.serves}
        self._unnoticed &= serving
        if self._is_confirmed or not self._doomed <= serving:
            self._unchanged_since = at
        elif at > self._unchanged_since + _CONFIRM_SECONDS:  # they had flapped before the death
            self._unnoticed = set(self._doomed)
        self._noticed_at = None if self._unnoticed else self._noticed_at or at

    @property
    def _has_lost_all_pods(self) -> bool:
        """Whether all the pods that served before the kill were seen to die with the node."""
        return self._is_confirmed and self._noticed_at is not None and not self.dead.others

    @override
    def _is_control(self, endpoint: Endpoint) -> bool:
        return not self._is_drained(endpoint)

    @override
    def follow(self, intent: Intent) -> None:
        """Count all its pods on the node as killed, from the reservation on.

        The ledger learns of a reboot only when the node is back, or has long been silent.
        """
        self._stop_if_diverted()
        now = self._clock.boot()
        sent = self._sent = self._sent or to_boot(self._clock, intent.reserved_at)
        self._is_confirmed = intent.machine_struck
        if intent.verdict is Verdict.RECOVERED and self._is_verdict_due(intent, now):
            self._unnoticed = set()  # its pods restarted between two reads, at their old addresses
        self._kills = {self.pod.uid: KillTimes(sent, self._noticed_at or sent)}
        self._note_recovery(intent, now)
        if self._has_tried_enough(sent, now):
            self.stop()
        is_pointless = self._diverted or not self.dead.pods
        has_ended = intent.closed_at is not None and intent.verdict is not Verdict.RECOVERED
        is_over = self._is_calm(now) or (self._recovered_at is not None and not self.is_dialing)
        if intent.result is not None and (is_pointless or has_ended or is_over):
            self.done = True
            self.stop()

    def _is_verdict_due(self, intent: Intent, now: float) -> bool:
        """Whether the EndpointSlices have had time to show what the verdict rests on."""
        judged_at = to_boot(self._clock, intent.verdict_at or intent.recover_by)
        return now > judged_at + JUDGED_SECONDS

    def _note_recovery(self, intent: Intent, now: float) -> None:
        if self._recovered_at is not None or self._noticed_at is None or not self._is_confirmed:
            return
        if not (intent.verdict is Verdict.RECOVERED or self._has_all_pods):
            return
        self._healthy_at = self._healthy_at or now
        if now >= self._noticed_at + ROUTING_SECONDS + JUDGED_SECONDS:
            self._recovered_at = max(now, self._healthy_at + CALM_SECONDS)

    @property
    def _back_at(self) -> float | None:
        """Since when nothing that the kill took has been missing, so that failures should end."""
        if self._healthy_at is None or self.others_back_at is None:
            return None
        return max(self._healthy_at, self.others_back_at)

    def _has_tried_enough(self, sent: float, now: float) -> bool:
        if now > sent + MAX_NODE_SECONDS:
            return True
        if self._noticed_at is None:
            return False
        if self._has_recent_failure(now):
            back = self._back_at
            return back is not None and now > back + SETTLE_SECONDS + STUCK_SECONDS
        return now > self._noticed_at + MAX_CHECK_SECONDS

    @override
    def observed(self) -> Observed | None:
        """Return the samples that are judged; None before the kill."""
        observed = super().observed()
        if observed is None or self._noticed_at is None or not self.dead.others:
            return observed
        return without_excused(observed, self._noticed_at)

    @override
    def check(self, observed: Observed) -> ServiceCheck:
        """Decide whether the workload served once Kubernetes had noticed the dead node."""
        check = super().check(observed)
        if not check.service:
            return check
        if not self.dead.pods:
            why = "none of its pods on this node was serving"
            return ServiceCheck(service=check.service, why=why)
        whole = super().observed() or observed
        dead = with_costs(self.dead, whole, self._noticed_at, self.serves_since)
        if self._noticed_at is None and dead.others:
            check = self._without_notice(check)
        elif self._healthy_at and self._recovered_at is None and not (check.cause or check.failed):
            why = "the test ended too soon after Kubernetes had noticed the dead node"
            check = _if_unmeasured(check, why)
        check = self._with_hidden_outages(limit_excuse(check, dead, whole), whole.sent)
        back = self._back_at
        is_stuck = back is not None and count_stuck_tries(observed, back) > 0
        dead = replace(dead, is_stuck=is_stuck and check.served is Served.NO)
        return replace(check, dead=dead)

    def _with_hidden_outages(self, check: ServiceCheck, sent: float) -> ServiceCheck:
        """Allow for the time in which the endpoints listed dead pods as serving."""
        reads = [read for read in self._elsewhere if read.at >= sent]
        if self._has_lost_all_pods:
            # A Service that selects one pod by its role may be empty during a failover.
            has_stand_in = self.serving.by_role or any(read.serves for read in reads)
            is_certain = not (has_stand_in or self._diverted or self.destination.unread)
            check = doubt_gap(check, reads, sent)
            check = count_hidden_outage(check, self.route, is_certain=is_certain)
        elif self.dead.others and (noticed := self._noticed_at) is not None:
            check = doubt_lapse(check, self.route, [it for it in reads if it.at <= noticed])
        else:
            return check
        return self._with_interruption(check)

    def _without_notice(self, check: ServiceCheck) -> ServiceCheck:
        """All tries lie in the excused time, so none is judged."""
        unjudged = replace(check, served=Served.NOT_MEASURED, tries=0, failed=0, seconds=0.0)
        unjudged = replace(unjudged, unexplained=0, was_slow=False)
        if self.has_given_up:
            return unjudged
        why = "its Service still listed the pods of the dead node when the test ended"
        return self._with_interruption(unjudged.with_why(why, CheckCause.UNNOTICED))

    @override
    def moments(self, observed: Observed, check: ServiceCheck, began: float) -> Moments:
        """Leave out when its pods were hit: chaosd can't see the moment of a node's death."""
        moments = replace(super().moments(observed, check, began), hit=None)
        if check.served is Served.NO and moments.over_limit is None and self._has_lost_all_pods:
            return replace(moments, over_limit=check.dead.noticed if check.dead else None)
        return moments


def _if_unmeasured(check: ServiceCheck, why: str) -> ServiceCheck:
    is_open = check.served is Served.NOT_MEASURED and check.tries
    return check.with_why(why, CheckCause.UNNOTICED) if is_open else check


def _identify(endpoint: Endpoint) -> _Identity:
    return endpoint.uid, endpoint.addresses
