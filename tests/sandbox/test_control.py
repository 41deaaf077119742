"""The routes below /sandbox/: faults, denials, requests and removals."""

import re
from typing import Any

import httpx
import pytest

from chaosd.sandbox import Api, Request
from chaosd.sandbox.control import MAX_RULES
from chaosd.sandbox.journal import MAX_TEXT, Journal
from chaosd.sandbox.server import SandboxServer
from tests.sandbox.manual import PAGE
from tests.sandbox.support import MERGE, PODS, shop
from tests.support import plain_http

FAULTS = "/sandbox/faults"
DENIALS = "/sandbox/denials"
REQUESTS = "/sandbox/requests"
REMOVALS = "/sandbox/removals"


def test_the_documented_curl_commands_work() -> None:
    """An eviction takes effect and loses its answer, once; then evictions are denied."""
    bodies = {route: body for body, route in re.findall(r"curl -d '(.*)' \$api(\S+)", PAGE)}
    world = shop(min_available=1)
    pods = [pod["metadata"] for pod in world.pods("web")]
    evictions = [f"{PODS}/{pod['name']}/eviction" for pod in pods]
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    with (
        SandboxServer(world.cluster, controllers=None) as server,
        plain_http.client(base_url=server.url, headers={"User-Agent": "me"}) as client,
    ):
        client.post(FAULTS, content=bodies[FAULTS], headers=form).raise_for_status()
        with pytest.raises(httpx.TransportError):
            client.post(evictions[0], json={})
        rule = {"do": "lost", "when": "after", "verbs": ["create"], "path": "/eviction$"}
        assert client.get(FAULTS).json() == [{"rule": rule | {"count": 1}, "met": 1, "struck": 1}]
        assert client.get(REQUESTS).json() == [
            {
                "at": "2026-01-05T09:00:00Z",
                "verb": "create",
                "method": "POST",
                "path": evictions[0],
                "query": "",
                "user_agent": "me",
                "status": None,
                "took_effect": True,
            }
        ]
        assert client.get(REMOVALS).json() == [
            {
                "at": "2026-01-05T09:00:00Z",
                **{key: pods[0][key] for key in ("namespace", "name", "uid", "labels")},
                "by": "eviction",
                "dry_run": False,
                "already_terminating": False,
                "owner": f"ReplicaSet/{pods[0]['ownerReferences'][0]['name']}",
                "user_agent": "me",
            }
        ]
        denials = client.post(DENIALS, content=bodies[DENIALS], headers=form).json()
        assert denials == [
            {"verb": "create", "group": "", "resource": "pods/eviction", "namespace": "*"}
        ]
        assert client.post(evictions[1], json={}).status_code == 403
        assert client.delete(DENIALS).json() == []
        assert client.post(evictions[1], json={}).status_code == 201
        assert client.delete(REQUESTS).json() == client.get(REMOVALS).json() == []


def test_a_fault_on_everything_can_be_dropped() -> None:
    """Neither faults nor denials apply to the sandbox's own routes."""
    world = shop()
    world.ok("POST", FAULTS, [{"do": "status", "status": 429, "retry_after": 7}])
    world.ok("POST", DENIALS, [{}])
    response = world.call("GET", PODS)
    assert (response.status, response.headers["Retry-After"]) == (429, "7")
    assert world.ok("DELETE", FAULTS) == []
    assert world.call("GET", PODS).status == 403


def test_stale_answers_show_the_past() -> None:
    """Lists and single objects; writes see the present, and denials still hold."""
    world = shop()
    before = world.ok("GET", PODS)
    gone = f"{PODS}/{world.pod()['metadata']['name']}"
    world.pass_time(5)
    world.ok("DELETE", gone)
    world.pass_time(20)
    world.ok("POST", FAULTS, [{"do": "stale", "seconds": 22}])
    assert world.ok("GET", PODS) == before
    assert "deletionTimestamp" not in world.ok("GET", gone)["metadata"]
    assert world.call("PATCH", gone, {}, MERGE).status == 404
    world.pass_time(60)
    assert world.call("GET", gone).status == 404
    world.ok("POST", DENIALS, [{"verb": "list"}])
    assert world.call("GET", PODS).status == 403


@pytest.mark.parametrize(("timeout", "status", "waited"), [("1m30s", 504, 90), ("2m0s", 200, 100)])
def test_a_delay_ends_at_the_timeout(timeout: str, status: int, waited: int) -> None:
    world = shop()
    world.ok("POST", FAULTS, [{"do": "delay", "seconds": 100}])
    assert world.call("GET", f"{PODS}?timeout={timeout}").status == status
    assert world.clock.boot() == waited


@pytest.mark.parametrize(
    ("method", "route", "body", "status", "words"),
    [
        ("POST", FAULTS, [{"do": "explode"}], 400, "$[0].do"),
        ("POST", FAULTS, [{"do": "lost", "verb": "get"}], 400, "unknown field `verb`"),
        ("POST", FAULTS, [{"do": "status", "status": 42}], 400, "$[0].status"),
        ("POST", FAULTS, [{"do": "stale", "seconds": 1e30}], 400, "$[0].seconds"),
        ("POST", FAULTS, [{"do": "lost"}, {"do": "lost", "path": "("}], 400, "'(' is not a"),
        ("POST", FAULTS, [{"do": "lost"}] * (MAX_RULES + 1), 400, "at most 1000"),
        ("POST", DENIALS, [{}] * (MAX_RULES + 1), 400, "at most 1000"),
        ("POST", DENIALS, b"{", 400, "couldn't decode"),
        ("POST", REQUESTS, [], 405, "does not allow"),
        ("PUT", FAULTS, [], 405, "does not allow"),
        ("GET", "/sandbox/", None, 404, REMOVALS),
    ],
)
def test_bad_input_changes_nothing(
    method: str, route: str, body: Any, status: int, words: str
) -> None:
    world = shop()
    code, _, message = world.refused(method, route, body)
    assert code == status
    assert words in message
    assert world.ok("GET", FAULTS) == world.ok("GET", DENIALS) == []


def test_the_journal_keeps_the_newest_requests_and_cuts_long_ones() -> None:
    api = Api(shop().cluster, journal=Journal(size=2))
    for url in ("/version", "/api", f"/apis?x={'y' * 2 * MAX_TEXT}"):
        api.handle(Request.of("GET", url))
    records = api.handle(Request.of("GET", REQUESTS)).json()
    assert [(record["path"], len(record["query"])) for record in records] == [
        ("/api", 0),
        ("/apis", MAX_TEXT),
    ]
