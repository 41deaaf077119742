"""The page over real HTTP: what browsers get, and what curl does."""

import re
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest

from chaosd.daemon.web import SECURE
from tests.daemon.links import crawl
from tests.daemon.reading import Page
from tests.daemon.served import FILE, HTML, Served, served
from tests.history.kills import over

PAGES = (
    "/",
    "/policies",
    "/risks",
    "/workloads",
    "/why",
    "/why?target=shop/Deployment/web",
    "/why?target=shop/Deployment/other",
    "/why?target=node/node-1",
    "/why?target=%3Cscript%3E",
    "/nothing",
    "/a/b/c",
)
CSP = SECURE["Content-Security-Policy"]


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    """A daemon that has killed, and surveyed."""
    with served(tmp_path_factory.mktemp("shop")) as result:
        result.ready()
        result.until(lambda: result.json("kills")["kills"], "a kill")
        result.until(lambda: not result.json("plan")["unknown"], "a survey")
        yield result


def look(shop: Served, path: str) -> Page:
    return Page(shop.html(path))


@pytest.mark.parametrize("path", PAGES)
def test_each_page_is_valid_html(shop: Served, path: str) -> None:
    """Well-formed, with landmarks, one heading of the first level, captions, labels; nothing inside
    it that the security policy forbids, and only relative links."""
    assert look(shop, path).wrong == []


@pytest.mark.parametrize("path", PAGES)
def test_user_text_is_escaped(shop: Served, path: str) -> None:
    """Names, annotations, reasons and what was asked for are text."""
    text = shop.html(path)
    assert "<script>" not in text
    assert "<b>" not in text
    assert "test <b>eu</b>" in look(shop, path).words


def test_a_kill_links_to_its_page(shop: Served) -> None:
    """From the first page, and from the history."""
    (*_, kill) = shop.json("kills")["kills"]
    path = f"kills/{kill['intent']}"
    assert f"./{path}" in [link["href"] for link in look(shop, "/").all("a")]
    page = look(shop, f"/{path}")
    assert page.wrong == []
    assert kill["victim"] in page.words


def test_a_kill_that_has_left_the_ledger_is_read_from_the_history(shop: Served) -> None:
    now = shop.web.api.now
    old = over(now - timedelta(days=40))
    shop.daemon.connection.history.record([old], now, lambda _: None)
    words = look(shop, f"/kills/{old.id}").words
    assert words.startswith(f"NOT MEASURED {old.workload}, eviction of web-1")
    assert "It was Ready again in 20 s." in words
    urls = [kill["url"] for kill in shop.json("history")["kills"]]
    assert f"http://localhost:8081/kills/{old.id}" in urls


@pytest.mark.parametrize(("kill_id", "hint"), [("0" * 20, "90 days"), ("0123", "cut off")])
def test_an_unknown_kill_says_what_may_have_happened(shop: Served, kill_id: str, hint: str) -> None:
    answer = shop.client.get(f"/kills/{kill_id}", headers=HTML)
    assert answer.status_code == 404
    assert hint in Page(answer.text).words


def test_why_reads_the_history_once_for_both_of_its_answers(shop: Served) -> None:
    journal = shop.site.api.journal
    journal.clear()
    assert "evict" in look(shop, "/why?target=shop/Deployment/web").words
    paths = [request.path for request in journal.requests if "chaosd-history" in request.path]
    assert len(paths) == len(set(paths)) == 8


def test_a_bad_annotation_is_shown_as_text(shop: Served) -> None:
    """With the reason code in words."""
    state = look(shop, "/why?target=shop/Deployment/other")
    assert "bad annotation chaosd.io/min-gap=<script>alert(2)</script>" in state.words


@pytest.mark.parametrize("accept", ["", "*/*", "text/plain", "application/json"])
def test_curl_gets_text(shop: Served, accept: str) -> None:
    """As ``chaosd status`` says it; caches are told that it depends."""
    answer = shop.client.get("/", headers={"Accept": accept})
    assert answer.headers["content-type"] == "text/plain; charset=utf-8"
    assert answer.headers["vary"] == "Accept"
    assert answer.text.startswith(("Pods can be killed now", "Nothing "))


@pytest.mark.parametrize("accept", ["text/html", HTML["Accept"], "TEXT/HTML; q=0.5"])
def test_browsers_get_the_page(shop: Served, accept: str) -> None:
    """With the same header for caches."""
    answer = shop.client.get("/", headers={"Accept": accept})
    assert answer.headers["content-type"] == "text/html; charset=utf-8"
    assert answer.headers["vary"] == "Accept"


@pytest.mark.parametrize(
    "path",
    [*PAGES, "/metrics", "/healthz", "/readyz", "/api/v1/status", "/api/v1/x", "/static/chaosd.js"],
)
def test_security_headers_on_everything(shop: Served, path: str) -> None:
    """Errors too; no cookie is ever set, and nobody learns which server this is."""
    for method in ("GET", "HEAD", "POST"):
        headers = shop.client.request(method, path, headers=HTML).headers
        assert {name: headers.get(name) for name in SECURE} == SECURE
        assert not {"set-cookie", "server"} & set(headers)
    assert "unsafe" not in CSP
    assert CSP.startswith("default-src 'none'")


@pytest.mark.parametrize("path", PAGES)
def test_only_get_and_head_are_allowed(shop: Served, path: str) -> None:
    """HEAD answers as GET without the body; other methods get 405, or 404 where nothing is."""
    got = shop.client.get(path, headers=HTML)
    head = shop.client.head(path, headers=HTML)
    assert (head.status_code, head.content) == (got.status_code, b"")
    posted = shop.client.post(path, headers=HTML)
    assert posted.status_code == (404 if path in ("/nothing", "/a/b/c") else 405)


def test_no_link_is_broken(shop: Served) -> None:
    pages, broken = crawl(shop, with_calendar=True)
    assert broken == []
    assert {"/policies/web", "/calendar", "/workloads?target=shop/Deployment/web"} <= pages.keys()


def test_a_node_that_ran_a_victim_is_not_ruled_out(shop: Served) -> None:
    intent = shop.site.intents(dry_run=False)[0]
    for name in (intent.victim.node, f"node/{intent.victim.node}"):
        words = Page(shop.html("/why", target=name, at="last hour")).words
        assert "or a pod on it" in words
        assert intent.victim.name in words


def test_assets_have_the_right_content_type(shop: Served) -> None:
    """And nothing else is served beside it."""
    page = look(shop, "/")
    (style, icon), (_, script) = page.all("link"), page.all("script")
    for url, kind in (
        (style["href"], "text/css"),
        (icon["href"], "image/svg+xml"),
        (script["src"], "text/javascript"),
    ):
        answer = shop.client.get(url)
        assert answer.headers["content-type"].startswith(kind)
    for name in ("nothing.css", "..%2frender.py", "%2e%2e/templates/home.html"):
        assert shop.client.get(f"/static/{name}").status_code == 404


def test_the_order_of_the_page(shop: Served) -> None:
    """What matters at once comes first."""
    ids = [result["id"] for tag, result in look(shop, "/").elements if tag == "section"]
    # The first kill may be a dry run, and then nothing was killed recently.
    assert ids.count("recent") == ids[:2].count("recent")
    assert [name for name in ids if name != "recent"] == [
        "now",
        "facts",
        "open",
        "next",
        "last",
        "policies",
        "limits",
    ]


def test_the_page_says_how_to_stop_it(shop: Served) -> None:
    """Both ways, ready to be copied."""
    words = look(shop, "/").words
    assert "chaosd halt" in words
    assert 'kubectl annotate configmap chaosd-ledger -n chaosd chaosd.io/halt="why"' in words


def test_only_the_headline_is_read_out(shop: Served) -> None:
    """A screen reader is not told of every second that passes."""
    page = look(shop, "/")
    live = [result for _, result in page.elements if "aria-live" in result]
    assert [(result["id"], result["aria-live"]) for result in live] == [("headline", "polite")]


@pytest.mark.parametrize(
    ("path", "status", "words"),
    [
        ("/why?target=wep", 404, "Did you mean shop/Deployment/web?"),
        ("/why?target=a/b/c/d", 422, "names nothing"),
        ("/why?target=shop&at=late", 422, "is not a time"),
        ("/why?target=shop/web-nobody", 404, "shop/web-nobody is unknown"),
        ("/why?target=" + "x" * 601, 422, "600 characters"),
        ("/why?target=", 200, "A namespace, a workload, a pod, a node"),
        ("/why?target=shop/Deployment/nobody", 404, "shop/Deployment/nobody is unknown"),
        ("/why?target=node/nobody", 404, "Node/nobody is unknown"),
        ("/why?target=Etcd/nobody", 404, "Etcd/nobody is unknown"),
    ],
)
def test_an_unknown_target_is_reported(shop: Served, path: str, status: int, words: str) -> None:
    """On a page of the same kind, with the status that it has."""
    answer = shop.client.get(path, headers=HTML)
    assert answer.status_code == status
    assert words in Page(answer.text).words


@pytest.mark.parametrize("path", ["/why?target=", "/"])
def test_oversized_input_is_not_echoed(shop: Served, path: str) -> None:
    """A page stays small, whatever somebody asks."""
    answer = shop.client.get(path + "x" * 30_000, headers=HTML)
    assert answer.status_code in (404, 422)
    assert Page(answer.text).wrong == []
    assert len(answer.text) < 10_000


def test_before_it_has_started(tmp_path: Path) -> None:
    """Every page is there, and says what is not known yet."""
    with served(tmp_path, started=False) as result:
        page = look(result, "/")
        assert page.wrong == []
        assert "Unknown whether anything can be killed now" in page.words
        assert "the ledger has not been read yet" in page.words
        for path in PAGES:
            assert look(result, path).wrong == []
        assert "not counted by this process yet" in look(result, "/policies").words


def test_without_any_valid_configuration(tmp_path: Path) -> None:
    """What is wrong with the file stands on the page."""
    with served(tmp_path, "polices: []") as result:
        page = look(result, "/")
        assert page.wrong == []
        assert "polices" in page.words
        for path in PAGES:
            assert look(result, path).wrong == []


def test_a_configuration_that_became_invalid(tmp_path: Path) -> None:
    """All its errors are listed, and that nothing new is killed meanwhile."""
    with served(tmp_path) as result:
        result.ready()
        result.site.write(
            FILE.replace("every: 40s", "every: soon").replace("perDay: 2", "perDay: no")
        )
        result.until(lambda: result.json("status")["problems"])
        words = look(result, "/").words
        assert re.search(r"Nothing (new )?can be killed now", words)
        assert "configuration invalid" in words
        assert "soon" in words
        assert "limits.perDay" in words


def test_with_nothing_configured(tmp_path: Path) -> None:
    """No policies: said, and no page breaks."""
    empty = FILE[: FILE.index("policies:")] + "policies: []\n"
    with served(tmp_path, empty) as result:
        result.ready()
        for path in PAGES:
            assert look(result, path).wrong == []
        assert "there is no policy" in look(result, "/").words
        assert "No policy is configured." in look(result, "/policies").words


@pytest.mark.realtime
def test_a_large_configuration_makes_no_large_page(tmp_path: Path) -> None:
    """With 300 policies the first page stays small, and says where the others are."""
    head, policy = FILE.split("  - name: slow")[0].split("  - name: web")
    many = head + "".join(f"  - name: web-{n}{policy}" for n in range(300))
    with served(tmp_path, many, started=False) as result:
        text = result.html("/")
        assert len(text) < 60_000
        assert "and 288 more policies" in Page(text).words
