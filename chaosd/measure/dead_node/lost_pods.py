"""Tests one Service that loses pods when chaosd reboots or terminates their node without a drain.

The base class sends *tries* (test connections and requests) and reads the Service's endpoints. This
one follows the stages of a node's death, which decide which tries count:

1. The kill is recorded as an *intent* in chaosd's ledger. The node dies at some unseen time after.
2. Kubernetes *notices*, after about 50 s: the dead pods stop serving in the endpoints. If the
   Service has pods elsewhere, failures until then are excused.
3. The workload is *healthy*: it has all its pods again.
4. All other workloads of the node are *back* too. If tries fail well after that, it is *stuck*.

The dead node's sampler calls ``take_snapshot`` and ``follow`` until ``done``. Then ``check`` gives
the result, by the rules in :mod:`chaosd.measure.dead_node.rules`. Times are on the boot clock.
"""

from collections import Counter
from typing import override

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.dead_node import DeadPods
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import CheckCause, Moments, Served, ServiceCheck
from chaosd.measure.client.dial import StartThread
from chaosd.measure.client.wire import Sockets
from chaosd.measure.dead_node import rules
from chaosd.measure.service.kept_serving import MAX_CHECK_SECONDS, KillTimes, Observed
from chaosd.measure.service.service_samples import CALM_SECONDS, MAX_NODE_SECONDS, ServiceSamples
from chaosd.measure.service.services import Endpoint
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot
from chaosd.measure.timing import to_boot

_CONFIRM_SECONDS = 10.0
"""By so long after a rebooted pod serves again, the ledger has the reboot."""
type _Identity = tuple[str, tuple[str, ...] | None]
"""A pod's UID and addresses. After a reboot, it keeps its UID, but usually gets a new address."""


class DeadNodeSamples(ServiceSamples):
    """Samples a Service until it has its pods again, and for as long as tries keep failing."""

    # Controls, the direct tries of pods on other nodes, test only the network. As requests they
    # could hang too, and so excuse a workload that is stuck.
    controls_only_connect = True

    def __init__(
        self, api: Api, subject: Subject, node: str, start: StartThread, sockets: Sockets
    ) -> None:
        super().__init__(api, subject, node, start, sockets=sockets)
        self.others_back_at: float | None = None
        """Since when all workloads of the node have served again. The sampler sets it."""
        self.serves_since: float | None = None
        """Since when its Service has served without the dead pods; None while it doesn't."""
        self.dead = DeadPods()
        """How many of its pods served on the node before the kill, and how many elsewhere."""
        self._reserved_at: float | None = None
        self._is_confirmed = False  # whether the ledger says that the machine went down
        self._pods_on_node: frozenset[_Identity] = frozenset()
        self._unnoticed_pods: set[_Identity] = set()  # those of them that still seem to serve
        self._unchanged_since = self._began
        self._noticed_at: float | None = None
        self._reads_of_other_nodes: list[rules.ReadOfOtherNodes] = []  # until the death was known
        self._healthy_at: float | None = None
        self._note_layout()

    def _note_layout(self) -> None:
        """Note which serving pods are on the node, and where the others are."""
        # The base class calls an endpoint "drained" if it is on the kill's node.
        here = [each for each in self.endpoints if each.serves and self._is_drained(each)]
        nodes = {each.uid: each.node_name for each in self._list_elsewhere() if each.ready}
        elsewhere = Counter(node for uid, node in nodes.items() if uid)
        pods = len({each.uid for each in here})
        is_even = pods <= min(elsewhere.values(), default=0)
        self.dead = DeadPods(pods=pods, others=elsewhere.total(), is_even=is_even)
        self._pods_on_node = frozenset(map(_identify, here))
        self._unnoticed_pods = set(self._pods_on_node)

    def _list_elsewhere(self) -> list[Endpoint]:
        """List the endpoints that aren't on the node, also those that are no pods.

        An owner's own EndpointSlice may list a pod of the node again, without its node.
        """
        here = {each.uid for each in self.endpoints if self._is_drained(each)}
        return [each for each in self.destination.endpoints if each.uid not in here]

    @override
    def take_snapshot(self) -> EndpointSnapshot | None:
        """Read the endpoints, and note when Kubernetes noticed, and when the Service was back."""
        if (snapshot := super().take_snapshot()) is None:
            return None
        if self._noticed_at is None or not self._is_confirmed:
            serves = any(each.serves for each in self._list_elsewhere())
            self._reads_of_other_nodes.append(rules.ReadOfOtherNodes(snapshot.at, serves))
        # Until the kill, pods may still come and go.
        if self._reserved_at is None:
            self._note_layout()
            return snapshot
        self._note_notice(snapshot.at)
        # A Service with publishNotReadyAddresses still sends requests to pods that don't serve.
        has_dead_ends = any(each.gets_requests and not each.serves for each in self.endpoints)
        is_serving = snapshot.serving_pods and not (self._unnoticed_pods or has_dead_ends)
        self.serves_since = (self.serves_since or snapshot.at) if is_serving else None
        return snapshot

    def _note_notice(self, at: float) -> None:
        """Note when the last dead pod has stopped serving. ``at`` is the latest read's time."""
        serving = {_identify(endpoint) for endpoint in self.endpoints if endpoint.serves}
        # A pod stays noticed if it serves again, as it may after a reboot.
        self._unnoticed_pods &= serving
        if self._is_confirmed or not self._pods_on_node <= serving:
            self._unchanged_since = at
        elif at > self._unchanged_since + _CONFIRM_SECONDS:
            # All serve again, and the ledger still knows of no reboot. So they had only flapped,
            # and the death is yet to come.
            self._unnoticed_pods = set(self._pods_on_node)
        if self._unnoticed_pods:
            self._noticed_at = None
        else:
            self._noticed_at = self._noticed_at or at

    @property
    def _has_lost_all_pods(self) -> bool:
        """Whether all the pods that served before the kill were seen to die with the node."""
        return self._is_confirmed and self._noticed_at is not None and not self.dead.others

    @override
    def _is_control(self, endpoint: Endpoint) -> bool:
        return not self._is_drained(endpoint)

    @override
    def follow(self, intent: Intent) -> None:
        """Note how far the kill is, stop the tries once there are enough, and set ``done``."""
        self._stop_if_diverted()
        now = self._clock.boot()
        # All its pods on the node count as killed from when the intent was written: the ledger
        # learns of a reboot only when the node is back, or has long been silent.
        sent = self._reserved_at = self._reserved_at or to_boot(self._clock, intent.reserved_at)
        self._is_confirmed = intent.machine_struck
        # If the endpoints have shown no death well after the recovery, its pods restarted between
        # two reads, at their old addresses.
        if intent.verdict is Verdict.RECOVERED:
            recovered_at = to_boot(self._clock, intent.verdict_at or intent.recover_by)
            if now > recovered_at + rules.JUDGED_SECONDS:
                self._unnoticed_pods = set()
        self._kills = {self.pod.uid: KillTimes(sent, self._noticed_at or sent)}
        self._note_recovery(intent, now)
        if self._has_tried_enough(sent, now):
            self.stop()
        # There is nothing to judge if the Service or its consent changed, or it lost no pod.
        is_pointless = self._diverted or not self.dead.pods
        has_ended = intent.closed_at is not None and intent.verdict is not Verdict.RECOVERED
        is_over = self._is_calm(now) or (self._recovered_at is not None and not self.is_dialing)
        if intent.result is not None and (is_pointless or has_ended or is_over):
            self.done = True
            self.stop()

    def _note_recovery(self, intent: Intent, now: float) -> None:
        """Note when the workload has all its pods again, and from when the test may end."""
        if self._recovered_at is not None or self._noticed_at is None or not self._is_confirmed:
            return
        if not (intent.verdict is Verdict.RECOVERED or self._has_all_pods):
            return
        self._healthy_at = self._healthy_at or now
        # Even after a quick recovery, enough tries must follow the excused time.
        if now >= self._noticed_at + rules.ROUTING_SECONDS + rules.JUDGED_SECONDS:
            self._recovered_at = max(now, self._healthy_at + CALM_SECONDS)

    @property
    def _back_at(self) -> float | None:
        """Since when nothing that the kill took has been missing, so that failures should end."""
        if self._healthy_at is None or self.others_back_at is None:
            return None
        return max(self._healthy_at, self.others_back_at)

    def _has_tried_enough(self, sent: float, now: float) -> bool:
        """Whether more tries would show nothing new. The kill was ``sent`` at that time."""
        if now > sent + MAX_NODE_SECONDS:
            return True
        if self._noticed_at is None:
            return False
        # While tries fail, go on until it is clear whether the workload is stuck.
        if self._has_recent_failure(now):
            back = self._back_at
            return back is not None and now > back + SETTLE_SECONDS + rules.STUCK_SECONDS
        return now > self._noticed_at + MAX_CHECK_SECONDS

    @override
    def observed(self) -> Observed | None:
        """Return the samples that are judged, without the excused time; None before the kill."""
        observed = super().observed()
        if observed is None or self._noticed_at is None or not self.dead.others:
            return observed
        return rules.without_excused(observed, self._noticed_at)

    @override
    def check(self, observed: Observed) -> ServiceCheck:
        """Decide whether the workload served once Kubernetes had noticed the dead node."""
        check = super().check(observed)
        if not check.service:
            return check
        if not self.dead.pods:
            why = "none of its pods on this node was serving"
            return ServiceCheck(service=check.service, why=why)
        all_samples = super().observed() or observed
        dead = rules.with_costs(self.dead, all_samples, self._noticed_at, self.serves_since)
        if self._noticed_at is None and dead.others:
            check = self._without_notice(check)
        elif self._healthy_at and self._recovered_at is None:
            # It had its pods again, but too few tries followed. Say so, if nothing else is wrong.
            is_unmeasured = check.served is Served.NOT_MEASURED and check.tries
            if is_unmeasured and not (check.cause or check.failed):
                why = "the test ended too soon after Kubernetes had noticed the dead node"
                check = check.with_why(why, CheckCause.UNNOTICED)
        check = rules.withhold_if_excessive(check, dead, all_samples)
        check = self._with_hidden_outages(check, all_samples.sent)
        back = self._back_at
        is_stuck = back is not None and rules.count_stuck_tries(observed, back) > 0
        dead = replace(dead, is_stuck=is_stuck and check.served is Served.NO)
        return replace(check, dead=dead)

    def _with_hidden_outages(self, check: ServiceCheck, sent: float) -> ServiceCheck:
        """Correct a result that rests on endpoints, which list dead pods as serving for a while."""
        reads = [read for read in self._reads_of_other_nodes if read.at >= sent]
        if self._has_lost_all_pods:
            # A Service that selects one pod by its role may be empty during a failover.
            has_stand_in = self.serving.by_role or any(read.serves for read in reads)
            is_certain = not (has_stand_in or self._diverted or self.destination.why_unread)
            check = rules.withhold_if_reads_had_gap(check, reads, sent)
            check = rules.count_hidden_outage(check, self.route, is_certain=is_certain)
        elif self.dead.others and (noticed := self._noticed_at) is not None:
            before_notice = [read for read in reads if read.at <= noticed]
            check = rules.withhold_if_others_lapsed(check, self.route, before_notice)
        else:
            return check
        return self._with_interruption(check)

    def _without_notice(self, check: ServiceCheck) -> ServiceCheck:
        """Give no result: Kubernetes never noticed, so all tries lie in the excused time."""
        unjudged = replace(check, served=Served.NOT_MEASURED, tries=0, failed=0, seconds=0.0)
        unjudged = replace(unjudged, unexplained=0, was_slow=False)
        if self.has_given_up:  # tries failed before the kill, which stays the reason
            return unjudged
        why = "its Service still listed the pods of the dead node when the test ended"
        return self._with_interruption(unjudged.with_why(why, CheckCause.UNNOTICED))

    @override
    def moments(self, observed: Observed, check: ServiceCheck, began: float) -> Moments:
        """Return the times for the kill's timeline."""
        # Leave out when its pods were hit: chaosd can't see the moment of a node's death.
        moments = replace(super().moments(observed, check, began), hit=None)
        # No sample dates a hidden outage. It was certain once Kubernetes had noticed.
        if check.served is Served.NO and moments.over_limit is None and self._has_lost_all_pods:
            return replace(moments, over_limit=check.dead.noticed if check.dead else None)
        return moments


def _identify(endpoint: Endpoint) -> _Identity:
    return endpoint.uid, endpoint.addresses
