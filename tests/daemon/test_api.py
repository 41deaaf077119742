"""``/api/v1`` over real HTTP, of a daemon on a simulated cluster."""

import re
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import httpx
import pytest
from jsonschema import Draft202012Validator
from starlette.datastructures import QueryParams

from chaosd.daemon.api import MAX_QUESTIONS
from chaosd.daemon.queries import BadQuery, KillsQuery, read_query
from chaosd.ledger.ledger import Halt, Result, Verdict
from chaosd.ledger.rules import halt
from chaosd.ledger.store import LedgerStore
from chaosd.sandbox.cluster import Cluster
from tests.cli.support import ROOT, chaosd
from tests.daemon.served import FILE, HTML, Served, served
from tests.support import scenarios
from tests.support.sandbox import Faults, Rule

NAMES = (
    *("status", "policies", "kills", "kill", "days", "plan", "windows"),
    *("explain", "history", "risks", "workloads", "openapi.json"),
)
DAY = timedelta(days=1)
PROBLEM = "application/problem+json"
EXPLAINED = {"target": "shop/Deployment/web"}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    """A daemon that has killed as often as it may, and surveyed."""
    with served(tmp_path_factory.mktemp("shop")) as result:
        result.ready()
        result.until(lambda: result.json("kills", result="killed")["total"] == 2, "two kills")
        result.until(lambda: not result.json("plan")["unknown"], "a survey")
        result.until(lambda: not result.json("status")["openIntents"], "all recovered")
        yield result


def needed_query(shop: Served) -> dict[str, str]:
    """The parameters that some endpoints require. The others ignore them."""
    return EXPLAINED | {"id": shop.json("kills")["kills"][0]["intent"]}


def problem(answer: httpx.Response, status: int) -> Any:
    """The problem that an answer is."""
    assert (answer.status_code, answer.headers["content-type"]) == (status, PROBLEM), answer.text
    result = answer.json()
    assert result["status"] == status
    return result


def test_the_docs_name_every_endpoint() -> None:
    """In the table of docs/api.md."""
    rows = (ROOT / "docs" / "api.md").read_text()
    assert tuple(re.findall(r"^\| `/api/v1/(\w[\w.]*)", rows, re.MULTILINE)) == NAMES


@pytest.mark.parametrize("name", NAMES)
def test_the_api_is_read_only(shop: Served, name: str) -> None:
    """HEAD answers as GET without the body; nothing can be changed, and the problem says so."""
    answer = shop.client.head(f"/api/v1/{name}", params=needed_query(shop))
    assert (answer.status_code, answer.content) == (200, b"")
    assert answer.headers["content-type"] == "application/json"
    for method in ("POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE"):
        answer = shop.client.request(method, f"/api/v1/{name}")
        assert "read-only" in problem(answer, 405)["detail"]
        assert set(answer.headers["allow"].split(", ")) == {"GET", "HEAD"}


@pytest.mark.parametrize("path", ["/nothing", "/status/", "/kills/x", "/..%2fmetrics"])
def test_no_such_endpoint(shop: Served, path: str) -> None:
    """404, and what there is."""
    answer = shop.client.get(f"/api/v1{path}")
    assert "/api/v1/openapi.json lists" in problem(answer, 404)["detail"]


@pytest.mark.parametrize("target", ["", "web", "../../secrets", "x" * 601])
def test_an_invalid_target(shop: Served, target: str) -> None:
    """422, and what to write."""
    answer = shop.get("/api/v1/explain", target=target)
    assert re.search("names nothing: write|expected namespace", problem(answer, 422)["detail"])


# ---- the answers


def test_the_status_equals_that_of_the_command(shop: Served) -> None:
    """The same keys, and the same facts, as ``chaosd status --output json``."""
    answer = chaosd(
        "status", "--kubeconfig", shop.site.kubeconfig, "-f", shop.site.file, "-o", "json"
    ).json
    served_ = shop.json("status")
    assert set(answer) == set(served_)
    same = ("cluster", "halts", "paused", "openIntents", "unrecovered", "nodesHeld", "limits")
    assert {key: answer[key] for key in same} == {key: served_[key] for key in same}
    assert [outcome["intent"] for outcome in answer["outcomes"]] == [
        outcome["intent"] for outcome in served_["outcomes"]
    ]


def test_the_kills_with_how_long_they_took(shop: Served) -> None:
    """Newest first."""
    kills = shop.json("kills")["kills"]
    times = [item["at"] for item in kills]
    assert times == sorted(times, reverse=True)
    assert all(item["seconds"] > 0 for item in kills if item["verdict"] == "recovered")
    assert {item["victim"].split("-")[0] for item in kills} <= {"shop/web", "shop/cart"}


@pytest.mark.realtime
def test_the_plan_is_that_of_the_command(shop: Served) -> None:
    """The same kills as ``chaosd plan``, as far as both look."""
    answer = shop.json("plan")
    assert answer["unknown"] == {}
    command = chaosd(
        *("plan", str(shop.site.file), "--kubeconfig", shop.site.kubeconfig, "-o", "json"),
        *("--days", "31", "--from", answer["now"]),
    )
    reported = [(item["time"], item["policy"], item["workload"]) for item in command.json]
    until = datetime.fromisoformat(answer["until"])
    within = [item for item in reported if datetime.fromisoformat(item[0]) <= until]
    shown = [(k["time"], k["policy"], k["workload"]) for k in answer["kills"]]
    assert shown == within[: len(shown)]
    assert answer["more"] == (len(within) > len(shown))
    assert answer["kills"]


def test_policies_with_their_funnel(shop: Served) -> None:
    """Of the newest survey: what is eligible, and what is not, by reason."""
    result = {policy["name"]: policy for policy in shop.json("status")["policies"]}
    assert result["slow"]["candidates"]["badAnnotation"] == 1
    assert result["web"]["lastAttempt"]["result"]


@pytest.mark.parametrize("target", ["shop/Deployment/web", "node/node-1"])
def test_an_explanation_is_that_of_the_command(shop: Served, target: str) -> None:
    """The same policies, workloads and pods with the same codes."""
    reported = chaosd(
        *("explain", target, "--kubeconfig", shop.site.kubeconfig, "-f", shop.site.file),
        *("-o", "json"),
    ).json

    def codes(answer: Any) -> Any:
        return answer["target"], [
            (
                policy["policy"],
                [
                    (w["workload"], [r["code"] for r in w["reasons"]], len(w["pods"]))
                    for w in policy["workloads"]
                ],
            )
            for policy in answer["policies"]
        ]

    assert codes(shop.json("explain", target=target)) == codes(reported)


@pytest.mark.parametrize("one", ["shop/web-", "shop/Deployment/", "node/", "Etcd/"])
def test_an_unknown_target(shop: Served, one: str) -> None:
    """404, and what is missing."""
    answer = shop.get("/api/v1/explain", target=f"{one}nobody")
    assert re.match("(there is )?no .*nobody", problem(answer, 404)["detail"])


@pytest.fixture(scope="module")
def crowd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    """A workload of 150 pods, and nobody but those who ask."""

    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 150, opt_in=True)
        scenarios.pdb(cluster, "shop", "web", min_available=100)

    with served(tmp_path_factory.mktemp("crowd"), started=False, fill=fill) as result:
        yield result


def asked_for(crowd: Served, target: str) -> tuple[Any, list[str]]:
    """What a policy says of a target, and what the API server was asked for that."""
    journal = crowd.site.api.journal
    before = len(journal.requests)
    (workload,) = crowd.json("explain", target=target)["policies"][0]["workloads"]
    return workload, [f"{request.path}?{request.query}" for request in journal.requests[before:]]


def expect_few_reads(asked: list[str]) -> None:
    """Nothing twice. The history, which may spare a victim, has at most seven ConfigMaps."""
    assert len(asked) == len(set(asked))
    history = [path for path in asked if "/configmaps/chaosd-history-" in path]
    assert len(history) <= 7
    waiting = [path for path in asked if path.startswith("/api/v1/pods?")]
    assert len(waiting) <= 1  # the Pending pods, which may take a victim's room
    assert 1 < len(asked) - len(history) - len(waiting) <= 10


def test_explaining_many_pods_checks_twenty_and_reads_nothing_twice(crowd: Served) -> None:
    """And says how many more there are: whoever asks can't keep the API server busy."""
    result, asked = asked_for(crowd, "shop/Deployment/web")
    assert (len(result["pods"]), result["more"], len(result["victims"])) == (20, 130, 20)
    expect_few_reads(asked)


def test_explaining_one_pod_reads_only_that_pod(crowd: Served) -> None:
    """However many others its workload has."""
    name = next(name for _, name in crowd.site.cluster.keys("pods") if name.startswith("web"))
    result, asked = asked_for(crowd, f"shop/{name}")
    assert [pod["pod"] for pod in result["pods"]] == result["victims"] == [f"shop/{name}"]
    expect_few_reads(asked)


def test_queries_that_cost_api_requests_are_limited(tmp_path: Path) -> None:
    """With a full queue it says when to come again, and the API server is not asked."""
    with served(tmp_path, started=False) as result:
        before = result.daemon.total("chaosd_api_requests_total")
        with ExitStack() as waiting:
            for _ in range(MAX_QUESTIONS):
                waiting.enter_context(result.web.api.queue)
            busy = result.get("/api/v1/explain", **EXPLAINED)
        assert result.daemon.total("chaosd_api_requests_total") == before
    assert "busy with another request" in problem(busy, 429)["detail"]
    assert busy.headers["retry-after"] == "1"


# ---- when things are not well


def test_before_it_has_started(tmp_path: Path) -> None:
    """What needs the ledger says that it has not been read; the status says it too."""
    with served(tmp_path, started=False) as result:
        for name in ("kills", "plan", "days"):
            answer = result.get(f"/api/v1/{name}")
            assert "has not been read yet" in problem(answer, 503)["detail"]
        assert result.json("status")["canKill"] is None
        assert result.json("status")["policies"][0]["candidates"] == {}


def test_without_any_valid_configuration(tmp_path: Path) -> None:
    """There are no policies to speak of; what was wrong with the file stands in the status."""
    with served(tmp_path, "polices: []", started=False) as result:
        for name in ("plan", "policies", "windows", "days", "explain?target=a/B/c"):
            problem(result.get(f"/api/v1/{name}"), 503)
        assert result.json("status")["problems"]


def test_with_nothing_configured(tmp_path: Path) -> None:
    """No policies: every list is empty, and the status says why nothing happens."""
    empty = FILE[: FILE.index("policies:")] + "policies: []\n"
    with served(tmp_path, empty) as result:
        result.ready()
        assert result.json("status")["because"] == ["there is no policy"]
        assert result.json("plan")["kills"] == []
        assert result.json("explain", target="shop/Deployment/web")["policies"] == []


def test_an_api_server_that_fails(tmp_path: Path) -> None:
    """An explanation says what could not be read, and the rest goes on being served."""
    broken = ("/deployments", "/pods/nobody")
    faults = Faults(
        [Rule("status", verbs=("list", "get"), path=item, status=500) for item in broken]
    )
    with served(tmp_path, faults=faults) as result:
        result.ready()
        answer = result.json("explain", **EXPLAINED)
        assert all("500" in policy["unread"] for policy in answer["policies"])
        unread = result.get("/api/v1/explain", target="shop/nobody")
        assert "500" in problem(unread, 502)["detail"]
        assert result.json("kills")["kills"] == []


def test_a_ledger_that_is_gone(tmp_path: Path) -> None:
    """What needs it says so, with the way out; nothing of it is made up."""
    with served(tmp_path) as result:
        result.ready()
        result.site.cluster.remove("configmaps", "chaosd", "chaosd-ledger")
        result.until(lambda: result.get("/readyz").status_code == 503)
        assert "ledger is gone" in problem(result.get("/api/v1/kills"), 503)["detail"]
        assert "ledger is gone" in result.json("status")["ledgerProblem"]


def test_a_halt_shows_at_once(tmp_path: Path) -> None:
    """With who and why, whatever stands in it."""
    why = "<script>alert(3)</script>"
    with served(tmp_path) as result:
        result.ready()
        given_ = Halt("eve", why, result.daemon.context.clock.now())
        LedgerStore(result.daemon.connection.ledger).change(lambda ledger: halt(ledger, given_))
        result.until(lambda: result.json("status")["halts"])
        assert result.json("status")["halts"][0]["why"] == why
        page = result.html("/")
        assert "<script>alert" not in page
        assert "&lt;script&gt;alert(3)&lt;/script&gt;" in page
        assert re.search(r"Nothing (new )?can be killed now", page)


# ---- parameters


@pytest.mark.parametrize(
    ("query", "count"),
    [
        ({"policy": "web", "result": "killed", "verdict": "recovered"}, 2),
        ({"policy": "nobody"}, 0),
        ({"policy": "web", "result": "dryRun"}, 0),
        ({"verdict": "notRecovered"}, 0),
        ({"policy": "web", "result": "killed", "verdict": "", "cacheBuster": "1"}, 2),
    ],
)
def test_kills_are_filtered(shop: Served, query: dict[str, str], count: int) -> None:
    answer = shop.json("kills", **query)
    assert (len(answer["kills"]), answer["total"]) == (count, count)


def test_a_limit_keeps_the_newest_and_counts_all(shop: Served) -> None:
    newest, _ = shop.json("kills", result="killed")["kills"]
    answer = shop.json("kills", result="killed", limit=1)
    assert ([kill["intent"] for kill in answer["kills"]], answer["total"]) == (
        [newest["intent"]],
        2,
    )


def test_a_limit_of_zero_is_like_none(shop: Served) -> None:
    """As in Kubernetes."""
    kills = shop.json("kills", result="killed", limit=0)
    assert (len(kills["kills"]), kills["total"]) == (2, 2)
    assert len(shop.json("plan", limit=0)["kills"]) > 1
    paths = shop.json("openapi.json")["paths"]
    for path in ("/kills", "/plan"):
        schemas = {entry["name"]: entry["schema"] for entry in paths[path]["get"]["parameters"]}
        assert schemas["limit"]["minimum"] == 0


def test_an_inconclusive_verdict_is_asked_for_by_its_word_and_not_as_it_is_stored() -> None:
    assert read_query(KillsQuery, QueryParams(verdict="inconclusive")).verdict == "inconclusive"
    with pytest.raises(BadQuery, match="inconclusive"):
        read_query(KillsQuery, QueryParams(verdict=Verdict.INCONCLUSIVE.value))


def test_the_plan_is_cut_by_days_and_by_limit(shop: Served) -> None:
    short = shop.json("plan", days=3)
    until = datetime.fromisoformat(short["until"])
    assert until <= datetime.fromisoformat(short["now"]) + timedelta(days=3)
    assert all(datetime.fromisoformat(kill["time"]) <= until for kill in short["kills"])
    assert not short["more"]
    day = shop.json("plan", days=1)
    assert datetime.fromisoformat(day["until"]) - datetime.fromisoformat(day["now"]) == DAY
    first = shop.json("plan", limit=1)
    assert (len(first["kills"]), first["more"]) == (1, True)


@pytest.mark.parametrize(
    ("path", "wrong"),
    [
        ("plan?days=0&limit=x", {"days": "0", "limit": "x"}),
        ("plan?days=32&limit=1001", {"days": "32", "limit": "1001"}),
        (
            "kills?result=won&verdict=fine&limit=-1",
            {"result": "won", "verdict": "fine", "limit": "-1"},
        ),
        ("kills?policy=a&policy=b", {"policy": "2 times"}),
        (f"days?policy={'x' * 300}", {"policy": "x" * 200}),
        ("windows?policy=nobody", {"policy": "nobody"}),
        ("windows?from=2026-12-18T10:00:00", {"from": "2026-12-18T10:00:00"}),
        ("windows?until=9999-12-31T23:00:00Z", {"until": "9999-12-31T23:00:00+00:00"}),
        (
            "windows?from=2026-01-01T00:00:00Z&until=2028-01-01T00:00:00Z",
            {"until": "2028-01-01T00:00:00+00:00"},
        ),
        ("explain", {"target": ""}),
        ("explain?target=web", {"target": "web"}),
    ],
)
def test_every_wrong_parameter_is_named(shop: Served, path: str, wrong: dict[str, str]) -> None:
    answer = problem(shop.get(f"/api/v1/{path}"), 422)
    assert {error["parameter"]: error["given"] for error in answer["mistakes"]} == wrong
    assert all(error["expected"] for error in answer["mistakes"])
    assert answer["type"] == "about:blank"


def test_windows_are_open_around_a_denial(shop: Served) -> None:
    span = {"from": "2026-12-20T01:00:00+01:00", "until": "2026-12-30T00:00:00Z"}
    (web,) = shop.json("windows", policy="web", **span)["policies"]
    assert web["intervals"] == [
        {"from": "2026-12-20T00:00:00Z", "until": "2026-12-24T00:00:00Z"},
        {"from": "2026-12-27T00:00:00Z", "until": "2026-12-30T00:00:00Z"},
    ]
    assert (web["deadlineSeconds"], web["strikeableUntil"]) == (60, "2026-12-23T23:59:00Z")
    assert [policy["policy"] for policy in shop.json("windows")["policies"]] == ["web", "slow"]


def test_days_count_real_kills(shop: Served) -> None:
    answer = shop.json("days")
    assert answer["days"] == [{"day": answer["now"][:10], "kills": 2, "policies": {"web": 2}}]
    assert "the history begins" in answer["incomplete"][0]["why"]
    assert shop.json("days", policy="slow")["days"] == []


def test_a_workload_is_explained_without_its_namespace(shop: Served) -> None:
    answer = shop.json("explain", target="Deployment/other")
    assert answer["target"] == "shop/Deployment/other"
    (workload,) = answer["policies"][0]["workloads"]
    assert workload["reasons"]
    assert workload["eligible"] is False


# ---- the OpenAPI document


@pytest.mark.realtime
def test_real_answers_fit_the_openapi_document(shop: Served) -> None:
    """Each has what the document requires, and no field that the document lacks."""
    document = shop.json("openapi.json")
    assert [*document["paths"], "/openapi.json"] == [f"/{name}" for name in NAMES]
    for schema in document["components"]["schemas"].values():
        Draft202012Validator.check_schema(schema)
        if "properties" in schema:
            schema["additionalProperties"] = False
    asked = [(path, needed_query(shop)) for path in document["paths"]]
    asked += [("/kills", {"limit": "-1"}), ("/explain", {"target": "shop/nobody"})]
    codes = []
    for path, query in asked:
        answer = shop.get(f"/api/v1{path}", **query)
        codes.append(answer.status_code)
        response = document["paths"][path]["get"]["responses"][str(answer.status_code)]
        schema = response["content"][answer.headers["content-type"]]["schema"]
        Draft202012Validator(schema | {"components": document["components"]}).validate(
            answer.json()
        )
    assert codes == [200] * len(document["paths"]) + [422, 404]


def test_the_document_has_the_parameters(shop: Served) -> None:
    paths = shop.json("openapi.json")["paths"]
    days, _ = paths["/plan"]["get"]["parameters"]
    assert days["schema"] == {"type": "integer", "minimum": 1, "maximum": 31, "default": 31}
    kills = {parameter["name"]: parameter for parameter in paths["/kills"]["get"]["parameters"]}
    assert set(kills["verdict"]["schema"]["enum"]) == {verdict.word for verdict in Verdict}
    assert set(kills["result"]["schema"]["enum"]) == set(Result)


# ---- pages with parameters


@pytest.mark.parametrize(
    ("path", "status", "words"),
    [
        ("/policies/web", 200, "shop/Deployment/"),
        ("/policies/nobody", 404, "one of the policies web, slow"),
        ("/calendar?policy=nobody", 404, "one of the policies web, slow"),
        ("/calendar?from=2026-13", 422, "a month from 1971-01"),
        ("/calendar?from=1971-01", 200, "December 1971"),
        ("/calendar?from=2198-12&policy=", 200, "November 2199"),
    ],
)
def test_pages_of_one_policy_or_year(shop: Served, path: str, status: int, words: str) -> None:
    answer = shop.client.get(path, headers=HTML)
    assert answer.status_code == status
    assert words in answer.text


def test_a_history_that_cannot_be_read_is_not_shown_as_no_kills(tmp_path: Path) -> None:
    faults = Faults()
    with served(tmp_path, faults=faults) as daemon:
        daemon.ready()  # first, because no ledger is made while the history can't be read
        faults.add(Rule("status", verbs=("get",), path="chaosd-history", status=403))
        problem(daemon.get("/api/v1/days"), 502)
        page = daemon.html("/calendar")
    assert "Past kills are not known" in page
    assert "no kills" not in page


@pytest.mark.parametrize("target", ["shop/deployment/web", "deploy/web", "deployments web"])
def test_routes_and_forms_take_names_as_kubectl_does(shop: Served, target: str) -> None:
    web = EXPLAINED["target"]
    assert shop.json("explain", target=target)["target"] == web
    assert [it["workload"] for it in shop.json("workloads", target=target)["workloads"]] == [web]
    killed = shop.json("history")["kills"][0]["workload"]
    spelled = target.replace("web", killed.rpartition("/")[2])
    assert {kill["workload"] for kill in shop.json("history", target=spelled)["kills"]} == {killed}
    page = shop.client.get("/why", params={"target": spelled})
    assert (page.status_code, "chaosd hit" in page.text) == (200, True)
