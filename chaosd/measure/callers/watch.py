"""Record who sent to a frozen pod, once its thaw is proven.

It needs only the intent and the helper's report, so a new leader can do it too.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.history.kinds import kind_of_failure
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.k8s.owner_keys import read_keys
from chaosd.k8s.pods import Pod
from chaosd.kill.context import Context
from chaosd.kill.measurement_plan import Subject, allows_measuring, is_measured
from chaosd.ledger.action_state import Freeze, Thaw
from chaosd.ledger.callers import RealCallers
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.measure.callers.conduct import (
    Identity,
    Terms,
    is_inside,
    judge_callers,
    rank_addresses,
    without_insiders,
)
from chaosd.measure.callers.naming import find_pods, name_pods
from chaosd.measure.callers.ports import Ports, describe_ports
from chaosd.measure.callers.summary import parse_summary
from chaosd.measure.client.dial import StartThread
from chaosd.measure.freeze.time_in_service import SLACK_SECONDS
from chaosd.measure.service.destination import Destination, describe_read_failure
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.victims.target import Scope
from chaosd.victims.workloads import read_workload_object, workload_of

_MAX_SECONDS = 8.0
"""For all reads. The record should be there for the verdict, 15 s after the thaw."""


class CallerWatch:
    """Names and judges callers on a thread of its own, so that no other thaw waits for that.

    ``owner_of`` gets the configuration's ``ownerLabel``, a workload and its namespace.
    """

    def __init__(
        self,
        context: Context,
        api: Api,
        start: StartThread,
        owner_of: Callable[[str | None, Object, Object], str],
        own_pod: str = "",
    ) -> None:
        self._context = context
        self._api = api
        self._start = start
        self._owner_of = owner_of
        self._own_pod = own_pod

    def begin(self, intent: Intent, report: str) -> None:
        """Start on a freeze that has ended with this ``report`` of its helper. Returns at once."""
        configuration = self._context.loaded.configuration
        policy = self._context.policy(intent.policy)
        freeze = intent.freeze
        if configuration and policy and is_measured(policy) and freeze and freeze.frozen_at:
            scope = Scope(configuration, policy, self._context.clock.now())
            self._start(partial(self._record, scope, intent, freeze, report))

    def _record(self, scope: Scope, intent: Intent, freeze: Freeze, report: str) -> None:
        try:
            callers = self._read(scope, intent, freeze, report)
        except CallFailed as error:
            callers = RealCallers(why=describe_read_failure("read the pod after its thaw", error))
        if callers:
            self._context.showed(intent.id, Shown(callers=callers))

    def _read(
        self, scope: Scope, intent: Intent, freeze: Freeze, report: str
    ) -> RealCallers | None:
        """None if its owner has turned measuring off. Raises CallFailed."""
        api = self._api.for_one_question(_MAX_SECONDS, most=0)
        reads = ClusterClient(api)
        key = WorkloadKey.parse(intent.workload)
        victim = reads.pod(key.namespace, intent.victim.name)
        if victim is None or victim.uid != intent.victim.uid:
            return RealCallers(why="the pod was gone after the freeze")
        workload = read_workload_object(reads, key, victim) or victim
        if not allows_measuring(read_keys(workload)):
            return None
        ended = freeze.seconds if freeze.thaw is Thaw.GONE else None
        terms = Terms(
            freeze.tolerance + SLACK_SECONDS, _read_ports(api, intent), ended, intent.workload
        )
        if (summary := parse_summary(report)) is None:
            return judge_callers(None, terms, {})
        summary = without_insiders(summary, victim, terms.limit_seconds)
        configuration = scope.configuration
        addresses = rank_addresses(summary, terms)
        # Slow searches must leave time to name the pods that were found.
        searches = ClusterClient(self._api.for_one_question(_MAX_SECONDS / 2, most=0))
        pods = find_pods(searches, addresses, key.namespace, configuration.namespaces)
        own = self._read_own_addresses(reads, pods) if addresses else set()
        peers = tuple(peer for peer in summary.peers if peer.address not in own)
        owner_of = partial(self._owner_of, configuration.owner_label)
        identities = name_pods(reads, scope, pods, intent.reserved_at, owner_of)
        inside = (address for address in addresses if is_inside(address, victim))
        identities |= dict.fromkeys(inside, Identity(intent.workload))
        return judge_callers(replace(summary, peers=peers), terms, identities)

    def _read_own_addresses(self, reads: ClusterClient, pods: Mapping[str, Pod]) -> set[str]:
        """The addresses of chaosd, whose Service check calls the pod. Another replica may have."""
        namespace, _, name = self._own_pod.partition("/")
        own = None
        with suppress(CallFailed):
            own = reads.pod(namespace, name) if name else None
        if own is None:
            return set()
        replicas = (ip for ip, pod in pods.items() if workload_of(pod) == workload_of(own))
        return {*own.ips, *replicas}


def _read_ports(api: Api, intent: Intent) -> Ports | None:
    """The ports whose callers decide; None if no Service lists the pod."""
    if kind_of_failure(intent).costs_an_outage:
        return Ports()
    pod = read_pod_as_written(api, intent.victim.namespace, intent.victim.name)
    subject = Subject(WorkloadKey.parse(intent.workload), pod.name, silent=True)
    serving = Destination(api, subject, pod, connects=False).serving
    return describe_ports(pod, serving) if serving.service else None
