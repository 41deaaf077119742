"""Set up the checks of an attempt for a question about workloads' next tests."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from msgspec import Struct

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.config.model import Configuration, Policy, TargetKind
from chaosd.evidence.fleet.next_test import NextTest
from chaosd.history.store import HistoryStore
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.guards import VictimChecks
from chaosd.ledger.failing_checks import recent_errors
from chaosd.ledger.ledger import Ledger
from chaosd.measure.front_door.listing import has_route
from chaosd.reasons import Reason
from chaosd.review.preview import Preview
from chaosd.review.track_record import QuestionRecords
from chaosd.risks.scan import Reader
from chaosd.risks.selection import Selection
from chaosd.victims.guard import Guard
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Scope

_CHEAP_LIST = 1_500
"""So many objects of a kind are worth listing, instead of reading those of each workload."""


class Inquiry(Struct, frozen=True):
    """What the asker knows beyond the cluster's objects, and how long it may wait."""

    seconds: float = math.inf
    """In real time."""
    guards: Sequence[Guard] = ()
    """Without them, no witness is read."""
    closed: Mapping[str, Reason] = {}
    """The namespaces in which nothing may be killed, with the reason."""
    has_next_tests: bool = True
    """Without it, no pod is read, and each workload's next test is unknown."""


def prepare_previews(
    api: Api,
    history: HistoryStore,
    ledger: Ledger,
    configuration: Configuration,
    about: Sequence[WorkloadKey],
    inquiry: Inquiry,
) -> Callable[[Policy], Preview | None]:
    """Return what :class:`Selection` needs. Only the workloads ``about`` can be asked, if any."""
    may_list_all = configuration.namespaces is None and not about
    api = api.for_one_question(inquiry.seconds)
    api = api.with_shared_lists(_CHEAP_LIST, may_list_all=may_list_all)
    targets = {TargetKind.POD: PodTarget(ClusterClient(api), has_route=partial(has_route, api))}
    # A failover may involve any workload.
    has_failovers = any(policy.has_role for policy in configuration.policies)
    records = QuestionRecords(history, api.clock, () if has_failovers else about)
    guards = VictimChecks(inquiry.guards)
    by_name: dict[str, Preview | None] = {}

    def preview_of(policy: Policy) -> Preview | None:
        if inquiry.has_next_tests and policy.name not in by_name:
            scope = Scope(configuration, policy, api.clock.now(), wants_all_reasons=True)
            try:
                record = records.of(policy, ledger, configuration)
            except CallFailed:
                by_name[policy.name] = None
            else:
                preview = Preview(scope, ledger, targets, guards, record, inquiry.closed)
                by_name[policy.name] = preview
        return by_name.get(policy.name)

    return preview_of


def read_next_test(
    api: Api,
    ledger: Ledger,
    configuration: Configuration,
    workload: WorkloadKey,
    preview_of: Callable[[Policy], Preview | None],
) -> NextTest:
    """Return one workload's next test, as the report has it. It is unknown if a read fails."""
    now, name = api.clock.now(), str(workload)
    selection = Selection(configuration, {}, Reader(api, [workload.namespace]), now, preview_of)
    return selection.examine(name, recent_errors(ledger.failing_checks, now).get(name)).next_test
