"""The gateway over HTTP, against a stand-in that answers as etcd does, and worse."""

import json
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosd.calls import Answered, CallFailed, ServerFault, Unanswered
from chaosd.config.model import EtcdCluster
from chaosd.victims.etcd.gateway import HttpGateway
from chaosd.victims.etcd.health import Alarm, Header, Listed, MemberReply, Status
from tests.support.tables import named_rows
from tests.victims.etcd.stub import (
    ALARMS,
    BRIEF,
    HEADER,
    LEADER,
    LEARNER,
    LEARNER_REFUSES,
    MEMBER,
    MEMBERS,
    NOT_LEADER,
    STATUS,
    Etcd,
    Pieces,
    Stub,
    http,
)

CLUSTER = EtcdCluster("main", ("http://10.0.0.1:2379",))
PATIENT = 60.0
NOSPACE = {"memberID": "1429875138487031183", "alarm": "NOSPACE"}


@contextmanager
def asking(**answers: Pieces) -> Iterator[tuple[HttpGateway, Stub]]:
    """A gateway, and a member that answers so."""
    with Stub(Etcd(**answers)) as stub, closing(HttpGateway()) as gateway:
        yield gateway, stub


def test_a_member_reports_itself_and_its_peers() -> None:
    """Ids are hexadecimal, numbers are numbers, what is left out is zero, learners are marked."""
    with asking() as (gateway, stub):
        looked = gateway.read_member(CLUSTER, stub.url, PATIENT)
    ids = [int(item, 16) for item in (MEMBER, LEADER, LEARNER)]
    assert looked == MemberReply(
        Status(Header(ids[0], 0x156C3FBA6FC6704A), ids[1], 25, False, "3.6.8", 1941504, 1843200),
        listed=(
            Listed(
                ids[0], "main-0", False, ("http://127.0.0.1:30232",), ("http://127.0.0.1:26717",)
            ),
            Listed(
                ids[1], "main-1", False, ("http://127.0.0.1:22922",), ("http://127.0.0.1:23067",)
            ),
            Listed(
                ids[2], "main-2", True, ("http://127.0.0.1:19612",), ("http://127.0.0.1:21323",)
            ),
        ),
    )


def test_checks_reuse_one_connection() -> None:
    """Connections are kept, and nothing is asked twice."""
    with asking() as (gateway, stub):
        gateway.read_member(CLUSTER, stub.url, PATIENT)
        gateway.read(CLUSTER, stub.url, PATIENT)
    assert [request.path.partition("?")[0] for request in stub.requests] == [
        "/v3/maintenance/status",
        "/v3/cluster/member/list",
        "/health",
        "/v3/maintenance/alarm",
        "/health",
    ]
    assert stub.connections == 1


def test_an_alarm_is_reported_as_an_alarm() -> None:
    """The read leaves alarms out, which come by their own; each with the member it is about."""
    learner = {"memberID": "17402712751320838158", "alarm": 7}
    with asking(alarm=http({**ALARMS, "alarms": [NOSPACE, learner]})) as (gateway, stub):
        looked = gateway.read_member(CLUSTER, stub.url, PATIENT)
    raised = (Alarm(int(MEMBER, 16), "NOSPACE"), Alarm(int(LEARNER, 16), 7))
    assert (looked.error, looked.alarms) == ("", raised)
    assert "exclude=NOSPACE" in stub.requests[2].path


def test_a_member_without_a_leader_is_asked_for_no_alarms() -> None:
    """They would come through raft, which waits."""
    status: dict[str, Any] = {key: value for key, value in STATUS.items() if key != "leader"}
    health = http({"health": "false", "reason": "RAFT NO LEADER"}, 503)
    with asking(status=http(status), health=health) as (gateway, stub):
        looked = gateway.read_member(CLUSTER, stub.url, PATIENT)
        with pytest.raises(Unanswered, match="no linearizable read: RAFT NO LEADER"):
            gateway.read(CLUSTER, stub.url, PATIENT)
    assert looked.status.leader == 0
    assert "RAFT NO LEADER" in looked.error
    assert all("alarm" not in request.path for request in stub.requests)


@pytest.mark.parametrize(
    ("answers", "words"),
    [
        ({"health": b""}, "no complete answer"),
        ({"health": http({"health": "false"}, 503)}, "not healthy"),
        ({"health": http({"health": "true"}, 503)}, "not healthy"),
        ({"health": http(b"<html>", 503)}, "not from etcd"),
        ({"alarm": http({"code": 14, "message": "etcdserver: request timed out"}, 503)}, "timed"),
        ({"alarm": b""}, "no complete answer"),
    ],
)
def test_a_member_that_answers_only_some_requests_is_not_healthy(
    answers: dict[str, bytes], words: str
) -> None:
    """What was found is told, and the rest is why it isn't healthy."""
    with asking(**answers) as (gateway, stub):
        looked = gateway.read_member(CLUSTER, stub.url, PATIENT)
    assert looked.id == int(MEMBER, 16)
    assert words in looked.error


@pytest.mark.realtime
def test_a_read_without_an_answer_leaves_a_member_that_is_not_healthy() -> None:
    """A member that has just lost its quorum lets reads wait."""
    with Stub(Etcd()) as stub, closing(HttpGateway()) as gateway:

        def hang() -> Iterator[bytes]:
            stub.stopping.wait()
            yield b""

        stub.answer = Etcd(health=hang())
        looked = gateway.read_member(CLUSTER, stub.url, BRIEF)
    assert "no complete answer in time" in looked.error


def test_a_learner_is_known_by_its_status_alone() -> None:
    """It refuses to list members and alarms, and is not asked for them."""
    refused = http(LEARNER_REFUSES, 400)
    learner = http({**STATUS, "isLearner": True})
    with asking(status=learner, list=refused, alarm=refused) as (gateway, stub):
        looked = gateway.read_member(CLUSTER, stub.url, PATIENT)
    assert (looked.error, looked.listed) == ("", ())
    assert len(stub.requests) == 2


@pytest.mark.parametrize("key", ["member_id", "cluster_id"])
def test_two_members_behind_one_address_are_detected(key: str) -> None:
    """Through a load balancer each answer is another member's: nothing of it counts."""
    other = http({**MEMBERS, "header": {**HEADER, key: "7"}})
    with (
        asking(list=other) as (gateway, stub),
        pytest.raises(Unanswered, match="two members answer"),
    ):
        gateway.read_member(CLUSTER, stub.url, PATIENT)


@pytest.mark.parametrize(
    "status",
    [
        {**STATUS, "leader": "somebody"},
        {**STATUS, "raftAppliedIndex": None},
        {**STATUS, "header": {"member_id": ""}},
        {**STATUS, "header": {}},
        {key: value for key, value in STATUS.items() if key != "header"},
        {},
    ],
)
def test_an_invalid_status_is_refused(status: dict[str, Any]) -> None:
    """Nothing is guessed from another type, and nobody is taken for the member 0."""
    with asking(status=http(status)) as (gateway, stub), pytest.raises(Unanswered, match=stub.url):
        gateway.read_member(CLUSTER, stub.url, PATIENT)


def test_the_leader_is_moved_by_one_request() -> None:
    """The target's id is decimal there."""
    with asking() as (gateway, stub):
        gateway.move_leader(CLUSTER, stub.url, LEADER, PATIENT)
    [moved] = stub.requests
    assert (moved.method, moved.path) == ("POST", "/v3/maintenance/transfer-leadership")
    assert json.loads(moved.body) == {"targetID": "8598423449531376191"}


@named_rows(
    ("answer", "kind"),
    {
        "no answer": (b"", Unanswered),
        "cut short": ([b"HTTP/1.1 200 OK\r\nContent-Length: 90\r\n\r\n{", b""], Unanswered),
        "HTML": (http(b"<html>OK</html>"), Unanswered),
        "JSON list": (http(b"[]"), Unanswered),
        "redirect 302": (http(b"", 302, Location="http://127.0.0.1:1/"), Unanswered),
        "redirect 307": (http(b"", 307, Location="/elsewhere"), Unanswered),
        "not found": (http(b"<html>Not found</html>", 404), Unanswered),
        "bad gateway": (http(b"Bad gateway", 502), Unanswered),
        "canceled": (http({"code": 1, "message": "context canceled"}, 499), Unanswered),
        "timed out": (
            http({"code": 2, "message": "etcdserver: request timed out"}, 500),
            ServerFault,
        ),
        "no leader": (http({"code": 14, "message": "etcdserver: no leader"}, 503), ServerFault),
        "deadline exceeded": (
            http({"code": 4, "message": "context deadline exceeded"}, 504),
            ServerFault,
        ),
        "not leader": (http(NOT_LEADER, 400), Answered),
        "not leader in the error field": (
            http({"error": "etcdserver: not leader", "code": 9}, 400),
            Answered,
        ),
        "bad transferee": (
            http({"code": 9, "message": "etcdserver: bad leader transferee"}, 400),
            Answered,
        ),
        "permission denied": (
            http({"code": 7, "message": "etcdserver: permission denied"}, 403),
            Answered,
        ),
        "too many requests": (
            http({"code": 8, "message": "etcdserver: too many requests"}, 429),
            Answered,
        ),
    },
)
def test_a_move_is_sent_once_and_only_etcd_says_that_nothing_happened(
    answer: Pieces, kind: type[CallFailed]
) -> None:
    """Whatever comes back: one request. What a proxy says may have happened."""
    with (
        asking(**{"transfer-leadership": answer}) as (gateway, stub),
        pytest.raises(kind) as failed,
    ):
        gateway.move_leader(CLUSTER, stub.url, LEADER, PATIENT)
    assert len(stub.requests) == 1
    assert stub.url in str(failed.value)
    if kind is Answered:
        assert not isinstance(failed.value, ServerFault)
        assert "etcdserver: " in str(failed.value)


def test_authentication_that_is_on_is_reported() -> None:
    """To who shows nothing, and to who shows a certificate with a name."""
    common_name = b"CommonName of client sending a request against gateway will be ignored\n"
    for refused in (
        http({"code": 3, "message": "etcdserver: user name is empty"}, 400),
        http(common_name, 400),
    ):
        with (
            asking(status=refused) as (gateway, stub),
            pytest.raises(Answered, match=r"authentication (is )?on"),
        ):
            gateway.read_member(CLUSTER, stub.url, PATIENT)


def test_a_gateway_that_is_turned_off_is_reported() -> None:
    """etcd without it has no such path."""
    with (
        asking(status=http(b"404 page not found\n", 404)) as (gateway, stub),
        pytest.raises(Unanswered, match="--enable-grpc-gateway"),
    ):
        gateway.read_member(CLUSTER, stub.url, PATIENT)


@contextmanager
def answering() -> Iterator[tuple[Stub, list[Callable[[], CallFailed | None]]]]:
    """A stand-in, and every question to it; each gives what it raised."""
    with Stub(Etcd()) as stub, closing(HttpGateway()) as gateway:

        def tried(ask: Callable[[], object]) -> Callable[[], CallFailed | None]:
            def attempt() -> CallFailed | None:
                try:
                    ask()
                except CallFailed as failed:
                    return failed
                return None

            return attempt

        url = stub.url
        yield (
            stub,
            [
                tried(lambda: gateway.read_member(CLUSTER, url, PATIENT)),
                tried(lambda: gateway.read(CLUSTER, url, PATIENT)),
                tried(lambda: gateway.move_leader(CLUSTER, url, LEADER, PATIENT)),
            ],
        )


KEYS = st.sampled_from(
    "header members alarms leader errors health ID alarm memberID raftTerm isLearner result blob "
    "error message code member_id cluster_id".split()
)
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=8),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=4),
    max_leaves=12,
)


@pytest.mark.realtime
def test_no_response_causes_an_unexpected_exception() -> None:
    """Whatever is answered, as HTTP or not: CallFailed with the address, or an answer."""
    with answering() as (stub, asked):

        @settings(max_examples=40)
        @given(st.binary(max_size=300))
        def raw(content: bytes) -> None:
            stub.answer = [content, b""]
            check()

        @settings(max_examples=40)
        @given(st.binary(max_size=300), st.sampled_from([200, 204, 302, 400, 404, 499, 503]))
        def body(content: bytes, status: int) -> None:
            stub.answer = http(content, status)
            check()

        @settings(max_examples=40)
        @given(JSON)
        def document(content: object) -> None:
            stub.answer = http(json.dumps(content).encode())
            check()

        def check() -> None:
            for ask in asked:
                failed = ask()
                assert failed is None or stub.url in str(failed)

        raw()
        body()
        document()
