"""By default, chaosd repeats only a failure that a rollout has too."""

from datetime import timedelta
from itertools import permutations

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence import weakness_table as table
from chaosd.evidence.assessment import assess
from chaosd.ledger.ledger import Revision, workload_hash
from chaosd.ledger.shown import (
    Burst,
    CheckCause,
    DoorResult,
    KeptConnection,
    Method,
    Moments,
    Routing,
    Served,
    ServiceCheck,
    Shown,
    Weakness,
)
from chaosd.reasons import Code
from tests.evidence.kills import KEPT, NOW, OLD, WEB, kill
from tests.review.policies import EVICTING, find_codes, list_spared, on_node
from tests.support.traffic import counted

DROPS, EARLY = table.DROPS_CONNECTIONS, table.READY_TOO_EARLY
TIMES = Moments(hit=0.1, left=0.6, refused=0.2, ended=1.5, successor=30, serving=30.2)
AT_STOP, AT_START = Burst(0.2, 1.8, 9), Burst(29.6, 38, 40)
THROUGHOUT = Burst(0.2, 30, 290)


def shown_by(bursts, *codes, times=TIMES, **check):
    """Test requests to web failed at these times, and its pods showed these weaknesses."""
    failed = sum(burst.count for burst in bursts)
    seconds = max(burst.seconds for burst in bursts)
    result = ServiceCheck(Served.NO, "web", Method.PATH, 400, failed, seconds, setup=OLD.setup)
    return Shown(
        weaknesses=tuple(Weakness(code, "seen") for code in codes),
        checks={WEB: replace(result, **check)},
        moments={WEB: replace(times, failures=tuple(bursts))} if times else {},
    )


def evicted(*seen, **more):
    return kill(1, shown=shown_by(*seen, **more))


def drained(*bursts, **moments):
    """A drain follows no pod, so it finds no weakness."""
    return replace(on_node(Action.DRAIN), shown=shown_by(bursts, times=Moments(hit=0.1, **moments)))


def beside_service(*codes, **shown):
    """The Service kept serving, but another check failed."""
    weaknesses = tuple(Weakness(code, "seen") for code in codes)
    return kill(1, shown=Shown(weaknesses, checks={WEB: KEPT}, **shown))


DOOR = DoorResult(
    "Ingress web", Served.NO, pods=2, tries=90, failed=20, failures=(Burst(1, 14, 20),)
)


def with_real_errors(failing):
    """For the second time, a gateway counted errors, between these seconds."""
    figures = counted(90, follows_harm=True)
    sources = tuple(replace(source, failing=failing) for source in figures.sources)
    return beside_service(traffic={WEB: replace(figures, sources=sources)}, moments={WEB: TIMES})


ERRORS = Burst(0.3, 9, 80)
IN_ROLLOUTS = {
    "no preStop sleep": evicted([AT_STOP], DROPS),
    "slow routing": evicted([Burst(0.2, 2.5, 12), Burst(3.7, 6.4, 14)], DROPS),
    "slow endpoints": evicted([Burst(0.2, 11, 50)], DROPS, times=replace(TIMES, left=9)),
    "a stray error later": evicted([AT_STOP, Burst(12, 12, 1), Burst(21, 21, 1)], DROPS),
    "killed at the end of its grace period": evicted([AT_STOP], DROPS, table.IGNORES_SIGTERM),
    "requests in flight too": evicted([AT_STOP], DROPS, table.CUTS_REQUESTS),
    "behind a proxy": evicted([AT_STOP], table.STOPS_BEFORE_PROXY),
    "a cold start": evicted([AT_START], EARLY),
    "both": evicted([AT_STOP, AT_START], DROPS, EARLY),
    "both at once": evicted([THROUGHOUT], DROPS, EARLY, times=replace(TIMES, successor=3)),
    "unready pods are listed": evicted([AT_STOP], routing=(Routing.LISTS_UNREADY,)),
    "a load balancer lags": beside_service(table.BALANCER_LAGS, front_door=DOOR),
    "open connections": beside_service(kept=KeptConnection(90, 80, 0, ERRORS, own_errors=ERRORS)),
    "real errors at the stop": with_real_errors((0, 15)),
    "a record without moments": evicted([AT_STOP], DROPS, times=None),
    "a cold start without moments": evicted([AT_START], EARLY, times=None),
    "as a drain stopped its pod": drained(AT_STOP),
}
OTHERS = {
    "an outage": evicted([THROUGHOUT], table.NO_READY_ENDPOINT),
    "a short outage without a sleep": evicted([AT_STOP], DROPS, table.NO_READY_ENDPOINT),
    "an outage in the endpoints": evicted([Burst(0, 3, 0)], DROPS, method=Method.ENDPOINTS),
    "an overload": evicted([THROUGHOUT], cause=CheckCause.OVERLOAD),
    "a short overload without a sleep": evicted([AT_STOP], DROPS, cause=CheckCause.OVERLOAD),
    "no pod on the node": evicted([AT_STOP], DROPS, cause=CheckCause.NODE_LOCAL),
    "unexplained": evicted([AT_STOP]),
    "unexplained by its exit": evicted([AT_STOP], table.IGNORES_SIGTERM),
    "unexplained at the load balancer": beside_service(front_door=DOOR),
    "longer than a missing sleep explains": evicted([THROUGHOUT], DROPS),
    "long after the stop": evicted([AT_STOP, Burst(15, 19, 30)], DROPS),
    "long before a cold start": evicted([THROUGHOUT], DROPS, EARLY),
    "too long, in a record without moments": evicted([THROUGHOUT], DROPS, times=None),
    "a weakness of a newer release": evicted([AT_STOP], DROPS, "somethingNew"),
    "real errors while a pod was missing": with_real_errors((10, 25)),
    "no recovery": kill(1, None, shown=shown_by([AT_STOP], DROPS)),
    "throughout a drain": drained(THROUGHOUT),
    "a short outage in a drain": drained(AT_STOP, outage=(0.5, 1.8)),
}
DRAWS = pytest.mark.parametrize("draw", ["draw: random", "draw: evidence"])


@DRAWS
@pytest.mark.parametrize("failed", IN_ROLLOUTS.values(), ids=IN_ROLLOUTS)
def test_requests_lost_while_a_pod_stops_or_starts_spare_no_plain_eviction(failed, draw):
    assert assess(failed).workloads[WEB].failed
    assert not find_codes("evict", [failed], draw)
    assert find_codes("evict", [failed], f"{draw}, spareFailed: true") == {Code.NOT_SURVIVED}
    assert find_codes("drain", [failed]) == {Code.NOT_SURVIVED}


@DRAWS
@pytest.mark.parametrize("failed", OTHERS.values(), ids=OTHERS)
def test_any_other_failure_spares_the_workload(failed, draw):
    assert find_codes("evict", [failed], draw) == {Code.NOT_SURVIVED}
    assert not find_codes("evict", [failed], f"{draw}, spareFailed: false")
    assert not find_codes("evict", [failed], draw, revision=Revision("4", "bbbb"))
    forgiven = {workload_hash(WEB): int(NOW.timestamp())}
    assert not find_codes("evict", [failed], draw, forgiven=forgiven)


def test_an_ordinary_failure_hides_no_outage():
    for first, second in permutations([IN_ROLLOUTS["no preStop sleep"], OTHERS["an outage"]]):
        earlier = replace(first, id="earlier", at=first.at - timedelta(days=2))
        assert list_spared([earlier, second]) == EVICTING
