"""From the helper's summary of a frozen pod's sockets to the result of the freeze."""

import json
from datetime import UTC, datetime

import msgspec
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess, assess_workloads
from chaosd.evidence.past_freeze import summarize_freeze
from chaosd.evidence.wording.account import details_of, tell
from chaosd.evidence.wording.long_form import describe_failure, describe_measurement
from chaosd.history.records import Kill
from chaosd.k8s.meta import LONG_AGO, ObjectMeta
from chaosd.k8s.pods import Pod, PodStatus
from chaosd.ledger.bounds import bound_shown
from chaosd.ledger.callers import Caller, Conduct, Protocol, RealCallers
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import FrozenPod, Method, Served, ServiceCheck, Shown
from chaosd.ledger.witnessed import Witnessed
from chaosd.measure.callers.conduct import Identity, Terms, judge_callers, without_insiders
from chaosd.measure.callers.ports import Ports
from chaosd.measure.callers.summary import parse_summary
from tests.evidence.kills import claim_of
from tests.support.tables import named_rows

SHIPPING = "shop/Deployment/shipping"
CHECKOUT = Identity("shop/Deployment/checkout", revision=Revision("3"), has_opted_in=True)
NAMES = {
    "10.0.0.1": CHECKOUT,
    "10.0.0.2": CHECKOUT,
    "10.0.0.3": Identity("lab/Deployment/bot"),
    "10.0.0.4": replace(CHECKOUT, has_stopped=True),
    "10.0.0.5": replace(CHECKOUT, workload=SHIPPING),
    **{f"10.0.1.{number}": Identity(f"lab/Job/{number}") for number in range(9)},
}
VICTIM = Pod(
    ObjectMeta("shipping-1", LONG_AGO), status=PodStatus(pod_ip="10.0.0.9", host_ip="10.9.9.9")
)
PASSED = ServiceCheck(Served.YES, "shipping", Method.PROBE_PATH, 400, 40, 12, grpc=True)
HTTP = replace(PASSED, grpc=False)
SENDS = {"address": "10.0.0.1", "port": 9000, "firstSent": 2, "sends": 22, "lastSent": 44}
STALLS = SENDS | {"sends": 5, "lastSent": 10}
LETS_GO = STALLS | {"closed": 12}
REDIALS = LETS_GO | {"queuedUntil": 44}
POOL = STALLS | {"sendsOnOne": 1}
SCRAPE = SENDS | {"firstSent": 40, "sends": 1, "lastSent": 40}
DIRECT = Ports({9000: Protocol.GRPC}, has_channels=True)
PROXIED = Ports({9000: Protocol.HTTP}, has_channels=True, is_behind_proxy=True)
AT_HTTP = {"check": HTTP, "ports": Ports({9000: Protocol.HTTP})}
WITNESS = Witnessed(ok=100, outage=1, tolerance=30, is_final=True)


def at(address, peer):
    return peer | {"address": address}


def freeze(*peers, check=PASSED, ports=DIRECT, ended=None, witness=None, report=None, **fields):
    sockets = {"until": 44, "longestGap": 2.1, "peers": peers, **fields}
    summary = parse_summary(report or json.dumps({"sockets": sockets}))
    summary = summary and without_insiders(summary, VICTIM, 35)
    shown = Shown(
        checks={SHIPPING: check},
        freeze=FrozenPod(45, 30, callers_failed=12, left_service=12),
        callers=judge_callers(summary, Terms(35, ports, ended, SHIPPING), NAMES),
        witnesses={SHIPPING: witness} if witness else {},
    )
    return Kill(
        id="a",
        at=datetime(2026, 5, 4, tzinfo=UTC),
        policy="hangs",
        action=Action.FREEZE,
        workload=SHIPPING,
        victim="shop/shipping-1",
        verdict="recovered",
        shown=shown,
    )


def claim(kill):
    said = claim_of(assess(kill).workloads[SHIPPING])
    return said if said == "withstood" else tell(kill).word


def list_unchecked(kill):
    return [spot.what for spot in assess(kill).blind_spots]


CROWD = [at(f"10.0.1.{number}", SENDS) for number in range(9)]
SCRAPERS = [at(f"10.0.1.{number}", STALLS | {"closed": 20}) for number in range(9)]
TABLE = {
    "the container ends in time": (freeze(STALLS, ended=20, until=18), "withstood"),
    "it ends, and no summary": (freeze(ended=20, report="{}"), "withstood"),
    "it ends too late": (freeze(SENDS, ended=44.5), "not survived"),
    "keeps sending": (freeze(SENDS), "not survived"),
    "closes after the limit": (freeze(SENDS | {"lastSent": 38, "closed": 40}), "not survived"),
    "one of two pods": (freeze(LETS_GO, at("10.0.0.2", SENDS)), "not survived"),
    "in a crowd": (freeze(*CROWD, SENDS), "not survived"),
    "no Service check": (freeze(SENDS, check=ServiceCheck()), "not survived"),
    "a second port for gRPC": (freeze(SENDS, check=HTTP), "not survived"),
    "only two calls": (freeze(SENDS | {"sends": 2}), "recovered"),
    "not opted in": (freeze(LETS_GO, at("10.0.0.3", SENDS)), "recovered"),
    "unknown": (freeze(LETS_GO, at("fd00::7", SENDS)), "recovered"),
    "on the node's network": (freeze(LETS_GO, at("10.9.9.9", SENDS)), "recovered"),
    "waits": (freeze(STALLS), "recovered"),
    "lets go": (freeze(LETS_GO), "withstood"),
    "lets go too late": (freeze(STALLS | {"closed": 40}), "recovered"),
    "restarts": (freeze(at("10.0.0.4", LETS_GO)), "recovered"),
    "only a probe": (freeze(at("10.0.0.254", LETS_GO)), "recovered"),
    "beside a probe": (freeze(LETS_GO, at("10.0.0.254", LETS_GO)), "withstood"),
    "only strangers let go": (freeze(*SCRAPERS), "recovered"),
    "lets go among strangers": (freeze(*SCRAPERS, LETS_GO), "withstood"),
    "sidecars wait": (freeze(LETS_GO, at("::1", STALLS), at("10.0.0.9", STALLS)), "withstood"),
    "a sidecar keeps sending": (freeze(LETS_GO, at("127.0.0.6", SENDS)), "recovered"),
    "a sibling": (freeze(LETS_GO, at("10.0.0.5", SENDS)), "recovered"),
    "a scrape": (freeze(LETS_GO, SCRAPE | {"port": 9100}), "withstood"),
    "another port": (freeze(LETS_GO, SENDS | {"port": 9100}), "recovered"),
    "another port, in a crowd": (
        freeze(*SCRAPERS, LETS_GO, at("10.0.0.3", SENDS | {"port": 9100})),
        "recovered",
    ),
    "redials": (freeze(REDIALS), "recovered"),
    "redials in time": (freeze(LETS_GO | {"queuedUntil": 32}), "withstood"),
    "redials from the node": (freeze(LETS_GO, at("10.9.9.9", REDIALS)), "recovered"),
    "a probe redials": (freeze(LETS_GO, at("10.0.0.254", REDIALS | POOL)), "withstood"),
    "nobody": (freeze(), "recovered"),
    "an older helper": (freeze(report="{}"), "recovered"),
    "a damaged report": (freeze(report='{"sockets": {"peers": [{"add'), "recovered"),
    "no address": (freeze(LETS_GO, at("fe80::1%a,b=c", LETS_GO)), "recovered"),
    "a read hangs": (freeze(LETS_GO, until=20), "recovered"),
    "a read fails": (freeze(LETS_GO, problem="unreadable"), "recovered"),
    "a gap at the limit": (freeze(SENDS, longestGap=15), "recovered"),
    "waiting ones left out": (freeze(LETS_GO, leftOut=3), "recovered"),
    "closed ones left out": (freeze(LETS_GO, leftOut=3, leftOutClosed=8), "withstood"),
    "HTTP/2 keeps sending": (freeze(SENDS, **AT_HTTP), "not survived"),
    "HTTP/2 stalls": (freeze(STALLS, **AT_HTTP), "recovered"),
    "HTTP/2 redials": (freeze(REDIALS, **AT_HTTP), "recovered"),
    "HTTP/2 lets go": (freeze(LETS_GO, **AT_HTTP), "withstood"),
    "HTTP/1.1 waits": (freeze(POOL, **AT_HTTP), "withstood"),
    "HTTP/1.1 keeps sending": (freeze(SENDS | {"sendsOnOne": 1}, **AT_HTTP), "recovered"),
    "a scraper comes back": (freeze(REDIALS | POOL, **AT_HTTP), "withstood"),
    "HTTP, and nobody": (freeze(**AT_HTTP), "withstood"),
    "gRPC with an HTTP probe, and nobody": (freeze(check=HTTP), "recovered"),
    "in a mesh": (freeze(ports=Ports()), "withstood"),
    "past a mesh": (freeze(SENDS, ports=Ports()), "recovered"),
    "behind its own proxy": (freeze(LETS_GO, ports=PROXIED), "recovered"),
    "restarted behind its proxy": (freeze(ports=PROXIED, ended=20), "recovered"),
    "a witness behind its proxy": (freeze(ports=PROXIED, witness=WITNESS), "survived"),
    "a witness and a stranger": (freeze(at("10.0.0.3", SENDS), witness=WITNESS), "survived"),
    "a witness and a sibling": (freeze(at("10.0.0.5", SENDS), witness=WITNESS), "survived"),
    "a witness and a redial": (freeze(REDIALS, witness=WITNESS), "survived"),
    "a witness and a wait": (freeze(STALLS, witness=WITNESS), "recovered"),
    "unknown ports": (freeze(SENDS, ports=None), "recovered"),
    "only a witness": (freeze(witness=WITNESS), "survived"),
    "a witness on another pod": (freeze(SENDS, witness=WITNESS), "not survived"),
}


def test_a_witness_passes_a_backend_but_excuses_no_hung_stranger():
    kill, _ = TABLE["a witness and a stranger"]
    assert summarize_freeze(kill).stuck


@named_rows(("kill", "word"), TABLE)
def test_the_worst_caller_decides(kill, word):
    assert claim(kill) == word
    assert b"10.0." not in msgspec.json.encode(kill)


def test_the_fix_is_the_callers():
    cost, next_step = tell(freeze(SENDS)).body
    assert cost == (
        "chaosd froze this pod as a test."
        " A real caller, checkout, kept sending to the frozen pod for 44 s, though that pod left"
        " its Service after 12 s."
    )
    assert next_step == (
        "Fix in shop/Deployment/checkout: turn on keepalive pings in this client, so that it drops"
        " its connection to a hung pod. First make sure that the server permits such pings."
        " Details: chaosd report shop/Deployment/shipping"
    )


def test_sockets_do_not_show_that_requests_failed():
    (assessed,) = assess_workloads(freeze(SENDS)).values()
    assert describe_measurement(assessed.measurement).startswith(
        "failed its check: a real caller, checkout"
    )
    assert "keep serving" not in describe_failure(assessed, "UTC")


def test_a_caller_that_began_late_did_not_send_all_the_time():
    cost, _ = tell(freeze(SENDS | {"firstSent": 38, "sends": 4})).body
    assert "kept sending to the frozen pod from 38 s to 44 s" in cost


def test_a_stranger_that_lets_go_is_asked_to_opt_in():
    cost, next_step = tell(freeze(at("10.0.0.3", LETS_GO))).body
    assert "lab/bot, disconnected from the frozen pod within 12 s (it has not opted in" in cost
    assert "callers that have opted in" in next_step


def test_a_wait_in_the_accept_queue_is_named_and_is_no_pass():
    assert list_unchecked(freeze(LETS_GO | {"queuedUntil": 32})) == ["errors in gRPC calls"]
    kill = freeze(LETS_GO | {"queuedUntil": 40}, at("10.0.0.2", STALLS | {"closed": 14}))
    assert claim(kill) == "recovered"
    assert [spot.code for spot in assess(kill).blind_spots] == ["openChannels", "requests"]
    assert "a new connection waited there until 40 s" in tell(kill).body[0]


def test_what_a_witness_overrules_is_still_said():
    cost, _ = tell(freeze(REDIALS, witness=WITNESS)).body
    assert "waited there until 44 s (port 9000); what the witness saw decides" in cost


def test_a_stores_witness_excuses_a_stuck_caller_only_within_its_tolerance():
    def judge(tolerance):
        kill = freeze(SENDS, witness=replace(WITNESS, tolerance=tolerance))
        return tell(replace(kill, with_data=(SHIPPING,))).word

    assert judge(30) == "not survived"
    assert judge(60) == "survived"


def test_an_old_pass_of_grpc_is_only_a_recovery():
    kill = freeze()
    assert claim(replace(kill, shown=replace(kill.shown, callers=None))) == "recovered"


def test_only_a_caller_that_let_go_clears_the_blind_spot():
    assert list_unchecked(freeze(LETS_GO)) == ["errors in gRPC calls"]
    assert [spot.code for spot in assess(freeze()).blind_spots] == ["openChannels", "requests"]


def test_an_old_pass_beside_a_caller_that_kept_sending_is_judged_again():
    def judge(conduct):
        caller = Caller(conduct, CHECKOUT.workload, has_opted_in=True, port=8443, last=44)
        callers = RealCallers((caller,), is_judged=False, limit=35)
        kill = freeze(**AT_HTTP)
        return replace(kill, shown=replace(kill.shown, callers=callers))

    assert claim(judge(Conduct.WAITED)) == "withstood"
    assert claim(judge(Conduct.KEPT_SENDING)) == "recovered"
    account = tell(judge(Conduct.KEPT_SENDING))
    assert "kept sending to the frozen pod for 44 s (port 8443)" in account.body[0]


def test_the_fix_at_an_http_port_assumes_no_grpc_and_admits_doubt():
    kill = freeze(SENDS, **AT_HTTP)
    (weakness,) = assess_workloads(kill)[SHIPPING].weaknesses
    assert "may be HTTP/2 or a WebSocket" in tell(kill).body[0]
    assert "gRPC" not in weakness.remedy
    assert "only polls" in weakness.remedy


def test_a_lone_request_is_not_stored_as_judged():
    """Release 0.2.0 takes each judged caller for a gRPC channel."""
    for peer in (POOL, SCRAPE, LETS_GO | POOL):
        (caller,) = freeze(peer, **AT_HTTP).shown.callers.seen
        assert not caller.is_judged


def test_a_lone_request_is_only_in_the_details():
    kill = freeze(POOL, **AT_HTTP)
    assert "checkout" not in " ".join(tell(kill).body)
    assert "kept its connection open (port 9000)" in " ".join(details_of(kill))


def test_a_freeze_that_ends_before_the_limit_finds_nobody_stuck():
    (caller,) = freeze(STALLS, until=12).shown.callers.seen
    assert (caller.is_stuck, caller.has_let_go) == (False, False)


def test_a_short_freeze_does_not_pass_beside_a_caller_that_never_let_go():
    def judge(peer, **more):
        kill = freeze(peer, until=30, **AT_HTTP, **more)
        pod = replace(kill.shown.freeze, held=30)
        return replace(kill, shown=replace(kill.shown, freeze=pod))

    sending = judge(SENDS | {"lastSent": 30})
    account = tell(sending)
    assert claim(sending) == "recovered"
    assert "a hold of over 35 s" in account.body[1]
    assert "gRPC" not in account.body[1]
    for calm in (judge(LETS_GO), judge(POOL), judge(STALLS, ended=30)):
        assert claim(calm) == "withstood"
    assert claim(judge(STALLS, witness=WITNESS)) == "survived"


def test_the_kubelets_probe_is_no_caller():
    assert freeze(at("10.9.9.9", LETS_GO | POOL)).shown.callers.seen == ()


def test_the_record_is_bounded_and_clips_no_name():
    long = Caller(Conduct.WAITED, f"shop/Deployment/{'a' * 200}")
    odd = Caller(Conduct.WAITED, "shop/Job/" + "a" * 9000, has_opted_in=True)
    callers = RealCallers((replace(long, owner="o" * 9000), *[odd] * 9))
    bounded = bound_shown(Shown(callers=callers), SHIPPING, 100).callers
    assert bounded == RealCallers((long, *[Caller(Conduct.WAITED)] * 4), more=5)
