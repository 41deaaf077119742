"""Typed requests: pages, retries of reads, writes that are sent once."""

import json
import threading
import weakref
from collections.abc import Iterator
from contextlib import suppress

import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.resources import (
    DEPLOYMENTS,
    ENDPOINT_SLICES,
    NAMESPACES,
    NODES,
    PODS,
    SERVICES,
    Resource,
)
from chaosd.api_client.retries import RetryPolicy
from chaosd.calls import (
    Answered,
    CallFailed,
    Expired,
    NotFound,
    NotSent,
    ServerFault,
    TooManyRequests,
    Unanswered,
)
from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Pod
from tests.support import scenarios
from tests.support.clock import VirtualClock
from tests.support.lab import Lab
from tests.support.sandbox import Rule
from tests.support.scripted import Answer, ScriptedTransport, reply
from tests.support.tables import named_rows

QUICK = RetryPolicy(attempts=3, deadline=10.0, wait=0.001)
POD = json.dumps(
    {"metadata": {"name": "web", "creationTimestamp": "2026-01-05T09:00:00Z"}, "spec": {}}
).encode()


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        for number in range(7):
            scenarios.namespace(cluster, f"ns-{number}", labels={"odd": str(number % 2)})
        scenarios.deployment(cluster, "ns-0", "web", 2)
    return lab


def names(pages: Iterator[list[Object]]) -> list[list[str]]:
    return [[item.metadata.name for item in page] for page in pages]


def flat(pages: list[list[str]]) -> list[str]:
    return [name for page in pages for name in page]


def scripted(*answers: Answer) -> tuple[Api, ScriptedTransport]:
    transport = ScriptedTransport(list(answers))
    return Api(transport, VirtualClock().server, retry=QUICK), transport


def test_a_list_comes_in_pages(lab: Lab) -> None:
    """Each page is one request, and no object is missing or comes twice."""
    pages = names(lab.api.pages(NAMESPACES, None, Object, limit=3))
    assert [len(page) for page in pages] == [3, 3, 2]
    assert sorted(flat(pages)) == ["kube-system", *(f"ns-{number}" for number in range(7))]
    assert len(lab.requests()) == 3


def test_a_query_reads_each_object_once_and_has_a_time_limit() -> None:
    """What is there and what is not; after its time is up, only what is known is answered."""
    clock = VirtualClock()
    transport = ScriptedTransport([reply(200, POD), reply(404)])
    api = Api(transport, clock.server, retry=QUICK).for_one_question(seconds=20)
    for _ in range(2):
        assert api.get(PODS, "shop", "web", Pod).metadata.name == "web"
        with pytest.raises(NotFound):
            api.get(PODS, "shop", "gone", Pod)
    clock.advance(20)
    assert api.get(PODS, "shop", "web", Pod).metadata.name == "web"
    with pytest.raises(Unanswered, match="the answer took longer than 20 s"):
        api.get(PODS, "shop", "other", Pod)
    assert len(transport.sent) == 2


def test_a_cached_error_keeps_no_reference_to_its_caller() -> None:
    """Its traceback would: with many workloads each page of the status page took 12 MiB more."""
    api = scripted(reply(404))[0].for_one_question()

    def ask() -> weakref.ref[Lab]:
        large = Lab()
        with suppress(NotFound):
            api.get(PODS, "shop", "gone", Pod)
        return weakref.ref(large)

    assert [ask()(), ask()()] == [None, None]


def test_pages_are_asked_for_as_they_are_used(lab: Lab) -> None:
    """Nothing is held: the next page is requested when the last one was dealt with."""
    pages = lab.api.pages(NAMESPACES, None, Object, limit=3)
    next(pages)
    assert len(lab.requests()) == 1


def test_a_list_is_selected_on_the_server(lab: Lab) -> None:
    """A label selector comes to the server as it was written."""
    [page] = names(lab.api.pages(NAMESPACES, None, Object, labels="odd in (1),odd!=0"))
    assert page == ["ns-1", "ns-3", "ns-5"]


def test_an_empty_list_has_no_pages(lab: Lab) -> None:
    """Nothing is not an empty page."""
    assert list(lab.api.pages(PODS, "ns-1", Pod)) == []


def test_a_list_of_metadata_carries_nothing_else(lab: Lab) -> None:
    """The server sends PartialObjectMetadata, so a list costs a fraction."""
    [page] = lab.api.pages(DEPLOYMENTS, None, Object)
    assert page[0].name == "web"
    assert page[0].generation == 1
    transport = ScriptedTransport([reply(200, b'{"metadata": {}, "items": null}')])
    assert list(Api(transport, VirtualClock().server).pages(PODS, None, Object)) == []
    assert "as=PartialObjectMetadataList;g=meta.k8s.io;v=v1" in transport.sent[0].headers["Accept"]


def test_a_list_that_expires_starts_again(lab: Lab) -> None:
    """Then objects come twice, and none is missing."""
    lab.fault(Rule(do="expired", count=1))
    pages = names(lab.api.pages(NAMESPACES, None, Object, limit=3))
    assert [len(page) for page in pages] == [3, 3, 3, 2]
    assert pages[0] == pages[1]


def test_a_list_that_always_expires_ends(lab: Lab) -> None:
    """A list can't go round forever."""
    lab.fault(Rule(do="expired"))
    with pytest.raises(Expired):
        list(lab.api.pages(NAMESPACES, None, Object, limit=3))


@pytest.mark.parametrize("namespace", ["shop", "a/b", "a b", "ü?x=1"])
def test_names_are_quoted_in_paths(namespace: str) -> None:
    """No name can change which path is asked for."""
    api, transport = scripted(reply(404))
    with pytest.raises(NotFound):
        api.get(PODS, namespace, "web", Pod)
    assert transport.sent[0].path.count("/") == 6
    assert "?" not in transport.sent[0].path


PASSING: dict[str, Answer] = {
    "not sent": NotSent("refused"),
    "unanswered": Unanswered("lost"),
    "500": reply(500),
    "503 with Retry-After": reply(503, retry_after="0"),
    "429 with Retry-After": reply(429, retry_after="0"),
    "429": reply(429),
    "not JSON": reply(200, b"not json"),
    "empty metadata": reply(200, b'{"metadata": {}}'),
}


@named_rows("failure", PASSING)
def test_reads_are_retried_after_temporary_errors(failure: Answer) -> None:
    """A read survives two failures of any passing kind."""
    api, transport = scripted(failure, failure, reply(200, POD))
    assert api.get(PODS, "shop", "web", Pod).metadata.name == "web"
    assert len(transport.sent) == 3


@named_rows("failure", PASSING)
def test_reads_give_up_in_the_end(failure: Answer) -> None:
    """What never passes is raised as it came, after as many attempts as are allowed."""
    api, transport = scripted(*[failure] * 3)
    with pytest.raises((NotSent, Unanswered, ServerFault, TooManyRequests)):
        api.get(PODS, "shop", "web", Pod)
    assert len(transport.sent) == 3


@pytest.mark.parametrize("status", [400, 401, 403, 404, 409, 410, 422])
def test_answered_reads_are_not_retried(status: int) -> None:
    """An answer that will stay the same is taken as it is."""
    api, transport = scripted(reply(status))
    with pytest.raises(Answered):
        api.get(PODS, "shop", "web", Pod)
    assert len(transport.sent) == 1


def test_a_retry_after_is_waited_for_at_the_pace_of_the_clock() -> None:
    """An hour of a clock that runs a million times as fast is over at once."""
    hurried = RetryPolicy(attempts=3, wait=3600, pace=1e-6)
    transport = ScriptedTransport([reply(429, retry_after="3600"), reply(503), reply(200, POD)])
    api = Api(transport, VirtualClock().server, retry=hurried)
    assert api.get(PODS, "shop", "web", Pod).metadata.name == "web"
    assert len(transport.sent) == 3


def test_a_retry_after_beyond_the_deadline_is_not_waited_for() -> None:
    """A server that asks for an hour gets an error instead of a thread."""
    api, transport = scripted(reply(429, retry_after="3600"))
    with pytest.raises(TooManyRequests):
        api.get(PODS, "shop", "web", Pod)
    assert len(transport.sent) == 1


def test_each_page_has_its_own_retries() -> None:
    """A long list is not lost to one bad moment on a late page."""
    first = {
        "metadata": {"continue": "more"},
        "items": [{"metadata": {"name": "a", "creationTimestamp": "2026-01-05T09:00:00Z"}}],
    }
    api, transport = scripted(
        reply(200, json.dumps(first).encode()),
        reply(503),
        reply(503),
        reply(200, b'{"metadata": {}, "items": []}'),
    )
    assert names(api.pages(NODES, None, Object)) == [["a"]]
    assert [("continue", "more") in sent.query for sent in transport.sent] == [False] + [True] * 3


WRITES = {
    "create": lambda api: api.create(PODS, "shop", {}, Pod),
    "patch": lambda api: api.patch(PODS, "shop", "web", {}, Pod),
    "delete": lambda api: api.delete(PODS, "shop", "web", {}),
}


@pytest.mark.parametrize("write", WRITES)
@named_rows("failure", dict(list(PASSING.items())[:6]))
def test_writes_are_sent_once(write: str, failure: Answer) -> None:
    """What may have changed the world is never sent twice, whatever came back."""
    api, transport = scripted(failure, reply(200, POD))
    with pytest.raises(CallFailed):
        WRITES[write](api)
    assert len(transport.sent) == 1


@pytest.mark.parametrize("body", [b"", b"not json", b'{"kind": "Status"}'])
def test_a_write_with_an_unreadable_response_may_have_happened(body: bytes) -> None:
    """Only an answer that can be read counts as one."""
    api, _ = scripted(reply(200, body))
    with pytest.raises(Unanswered):
        api.patch(PODS, "shop", "web", {}, Pod)


@pytest.mark.parametrize("body", [b"", b"not json", b'{"kind": "Status"}', POD])
def test_a_deletion_is_done_whatever_its_body_is(body: bytes) -> None:
    """A 2xx to a deletion is a deletion: the body may be a pod, a Status, or cut off."""
    api, _ = scripted(reply(200, body))
    api.delete(PODS, "shop", "web", {})


@pytest.mark.parametrize(
    ("timeout", "bound"), [(None, "10s"), (7.9, "7s"), (1.0, "1s"), (0.2, "1s"), (-3.0, "1s")]
)
def test_writes_are_bounded_on_the_server_too(timeout: float | None, bound: str) -> None:
    """A server that answers late gives up by itself, before we do."""
    api, transport = scripted(reply(200, POD))
    api.patch(PODS, "shop", "web", {}, Pod, timeout=timeout)
    [sent] = transport.sent
    assert sent.query == [("timeout", bound)]
    assert sent.timeout == float(bound.removesuffix("s")) + 1.0


def test_the_seed_comes_from_the_cluster(lab: Lab) -> None:
    """Every process of one cluster has the same seed without configuring one."""
    cluster = lab.api
    uid = lab.cluster.all("namespaces")[0]["metadata"]["uid"]
    assert cluster.seed() == uid


def test_without_retries_nothing_waits() -> None:
    """With one attempt a failure comes back at once, on any clock, without a thread."""
    threads = threading.active_count()
    api = Api(ScriptedTransport([reply(503)]), VirtualClock().server, retry=RetryPolicy(attempts=1))
    with pytest.raises(ServerFault):
        api.get(PODS, "shop", "web", Pod)
    assert threading.active_count() == threads


@pytest.mark.parametrize("resource", [SERVICES, ENDPOINT_SLICES], ids=lambda it: it.plural)
def test_a_long_list_leaves_room_for_what_workloads_share(lab: Lab, resource: Resource) -> None:
    api = lab.api.for_one_question(most=3)
    for _ in range(3):
        list(api.pages(NAMESPACES, None, Object))
        list(api.pages(resource, "ns-0", Object))
    assert len(lab.requests()) == 3 + 1
