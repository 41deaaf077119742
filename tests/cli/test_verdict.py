"""``chaosd attempt --verdict``. A real leader kills, and the test writes the results."""

import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from xml.etree import ElementTree

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosd.cli.junit import Case, render_junit
from chaosd.evidence.timeline.rows import whole_seconds
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.rules import note_shown, pending_requests, record_verdict
from chaosd.ledger.shown import Bystanders, Hurt, Method, Served, ServiceCheck, Shown
from chaosd.ledger.store import LedgerStore
from tests.cli.shop import WEB, Shop, leading
from tests.cli.support import Answer, chaosd
from tests.daemon.launch import Forked, environment
from tests.support import scenarios
from tests.support.waiting import PATIENCE, until

API = "shop/Deployment/api"


def killed(shop: Shop) -> list[Intent]:
    return [kill for kill in shop.ledger().intents.values() if kill.result is Result.KILLED]


@contextmanager
def after_the_kill(shop: Shop, do: Callable[[Intent], object]) -> Iterator[None]:
    """A chaosd leads until it has killed, and then ``do`` is called."""

    def act() -> None:
        with leader:
            until(lambda: killed(shop))
        do(killed(shop)[0])

    leader = ExitStack()
    leader.enter_context(leading(shop))
    with ThreadPoolExecutor(1) as pool:
        acted = pool.submit(act)
        yield
        acted.result()


def ask(shop: Shop, *options: str) -> Answer:
    return shop.say("attempt", "web", "--target", WEB, "--verdict", *options)


def judged(shop: Shop, verdict: Verdict, served: Served) -> Callable[[Intent], object]:
    check = ServiceCheck(served, "web", Method.ENDPOINTS, seconds=8.0 * (served is Served.NO))
    shown = Shown(checks={WEB: check}, bystanders=Bystanders(2, (Hurt(API, restarts=1),)))
    return lambda intent: LedgerStore(shop.connection.ledger).change(
        lambda ledger: record_verdict(
            note_shown(ledger, intent.id, shown), intent.id, verdict, shop.now
        )
    )


@pytest.mark.parametrize(
    ("verdict", "served", "code", "outcome"),
    [
        (Verdict.RECOVERED, Served.NO, 3, "failed"),
        (Verdict.RECOVERED, Served.NOT_MEASURED, 4, "inconclusive"),
    ],
)
def test_each_outcome_has_its_exit_code(
    shop: Shop, verdict: Verdict, served: Served, code: int, outcome: str
) -> None:
    with after_the_kill(shop, judged(shop, verdict, served)):
        answer = ask(shop, "-o", "json")
    shown = answer.json["verdict"]
    assert (answer.code, shown["outcome"], shown["complete"]) == (code, outcome, True)
    assert (shown["kind"], shown["alsoHurt"]) == ("evict", [API])
    assert "killed pod shop/web-" in answer.err


@pytest.mark.parametrize(
    ("options", "code", "outcome"),
    [
        ((), 4, "inconclusive"),
        (("--strict",), 4, "inconclusive"),
        (("--no-strict",), 0, "recovered"),
    ],
)
def test_a_recovery_passes_only_with_no_strict(
    shop: Shop, options: tuple[str, ...], code: int, outcome: str
) -> None:
    with after_the_kill(shop, judged(shop, Verdict.RECOVERED, Served.YES)):
        answer = ask(shop, "-o", "json", *options)
    shown = answer.json["verdict"]
    assert (answer.code, shown["outcome"], shown["result"]) == (code, outcome, "recovered")
    assert shown["killResult"] == "recovered"
    assert shown["measuredBy"] == "reading the Service's endpoints"
    assert [spot["code"] for spot in shown["blindSpots"]] == ["callers"]
    history = shop.say("history", WEB, "-o", "json").json
    assert [(kill["outcome"], kill["blindSpots"]) for kill in history["kills"]] == [
        ("recovered", shown["blindSpots"])
    ]
    assert "in the workload's annotation chaosd.io/check-path." in unwrapped(
        shop.say("history", WEB).out
    )


def ask_toolkit(shop: Shop, timeout: float) -> subprocess.CompletedProcess[str]:
    program = f"from chaosd.chaostoolkit import verdict; print(verdict('web', {timeout}))"
    environ = {**environment(), "KUBECONFIG": str(shop.kubeconfig)}
    command = [sys.executable, "-c", program]
    return subprocess.run(command, env=environ, capture_output=True, text=True, check=False)


@pytest.mark.realtime
def test_chaos_toolkit_waits_for_the_result(shop: Shop) -> None:
    """The verdict is `recovered` throughout, which the documented tolerance accepts."""
    with leading(shop):
        assert shop.say("attempt", "web", "--target", WEB).code == 0
    (intent,) = killed(shop)
    store = LedgerStore(shop.connection.ledger)
    store.change(lambda ledger: record_verdict(ledger, intent.id, Verdict.RECOVERED, shop.now))
    assert "ChaosdFailed: no result" in ask_toolkit(shop, 0).stderr
    judged(shop, Verdict.RECOVERED, Served.NO)(intent)
    assert ask_toolkit(shop, PATIENCE).stdout == "notSurvived\n"


def account_of_outage(shop: Shop) -> list[str]:
    """The lines for a kill that `judged` gave no serving pod."""
    (intent,) = shop.ledger().all_intents()
    seconds = round(intent.recovery_seconds)
    return [
        f"NOT SURVIVED  {WEB}, eviction of {intent.victim.name}",
        (
            "  chaosd evicted this pod as a test. Service web had no serving pod for 8.0 s."
            f" It was Ready again in {whole_seconds(seconds)}."
        ),
        (
            "  Next: find out why it stopped serving: check its pods' logs, readiness probe and"
            f" shutdown. Details: chaosd report {WEB}"
        ),
        f"  At the same time, maybe by chance: {API} restarted.",
    ]


def unwrapped(*lines: str) -> str:
    return " ".join(" ".join(lines).split())


def test_the_default_output_is_exactly_the_account(shop: Shop) -> None:
    with after_the_kill(shop, judged(shop, Verdict.RECOVERED, Served.NO)):
        answer = ask(shop)
    assert (answer.code, answer.out.splitlines()) == (3, account_of_outage(shop))
    *account, source = shop.say("history", WEB).out.split("\n\n")[1].splitlines()
    assert unwrapped(*account) == unwrapped(*account_of_outage(shop))
    assert ", policy web: http://" in source


def test_verbose_adds_the_rest_below_the_account(shop: Shop) -> None:
    with after_the_kill(shop, judged(shop, Verdict.RECOVERED, Served.NO)):
        answer = ask(shop, "--verbose")
    assert answer.code == 3
    account = unwrapped(*account_of_outage(shop))
    for text in (answer.out, shop.say("history", WEB, "--verbose").out.split("\n\n")[1]):
        assert unwrapped(text).startswith(account)
        rest = unwrapped(text).removeprefix(account)
        assert "Result: did not keep serving: " in rest
        assert "reading the Service's endpoints" in rest
        assert "One kill alone may be a coincidence" in rest


def test_a_failure_as_junit(shop: Shop) -> None:
    with after_the_kill(shop, judged(shop, Verdict.NOT_RECOVERED, Served.YES)):
        answer = ask(shop, "-o", "junit")
    (case,) = ElementTree.fromstring(answer.out).iter("testcase")
    assert (answer.code, case.get("classname"), case.get("name")) == (3, "chaosd.web", WEB)
    assert case.findtext("failure", "").startswith(f"NOT RECOVERED  {WEB}, eviction of web-")
    assert f"At the same time, {API} restarted" in case.findtext("system-out", "")


@pytest.mark.parametrize(
    ("arguments", "why"),
    [(("mean", "--target", WEB), "a dry run"), (("web", "--target", API), "nameNotSelected")],
)
def test_a_skipped_attempt_does_not_pass(shop: Shop, arguments: tuple[str, ...], why: str) -> None:
    with leading(shop):
        answer = shop.say("attempt", *arguments, "--verdict")
    assert (answer.code, answer.out.startswith("NOT KILLED  ")) == (1, True)
    assert why in answer.out


def test_a_refusal_names_the_workload_that_chaosd_chose(shop: Shop) -> None:
    scenarios.pdb(shop.cluster, "shop", "web", min_available=3)
    with leading(shop):
        answer = shop.say("attempt", "web", "--verdict")
    assert f"]; {WEB} was skipped." in " ".join(answer.out.split())


def test_without_a_leader_there_is_still_a_report(shop: Shop) -> None:
    shop.write(shop.holding())
    answer = ask(shop, "-o", "junit")
    assert answer.code == 1
    assert "no leader" in ElementTree.fromstring(answer.out).findtext(".//skipped", "")
    assert shop.ledger().requests == {}


@pytest.mark.realtime
def test_a_timeout_is_inconclusive(shop: Shop) -> None:
    with leading(shop):
        answer = ask(shop, "--timeout", "1", "-o", "json")
    shown = answer.json["verdict"]
    assert (answer.code, shown["outcome"], shown["complete"]) == (4, "inconclusive", False)
    assert "timed out" in " ".join(shown["details"])


@pytest.mark.realtime
def test_a_timeout_cancels_a_request_that_has_not_begun(shop: Shop) -> None:
    with leading(shop):
        pass  # its Lease stays, and nobody takes requests
    answer = ask(shop, "--timeout", "1")
    assert (answer.code, "cancelled before a kill began" in answer.out) == (1, True)
    assert pending_requests(shop.ledger(), shop.now) == ()


@pytest.mark.realtime
@pytest.mark.usefixtures("_hears_the_terminal")
@pytest.mark.parametrize("options", [(), ("--verdict",)])
def test_ctrl_c_cancels_a_request_that_has_not_begun(shop: Shop, options: tuple[str, ...]) -> None:
    with leading(shop):
        pass
    command = Forked(("attempt", "web", *options), KUBECONFIG=str(shop.kubeconfig))
    try:
        until(lambda: shop.ledger().requests or command.ended() is not None)
    finally:
        command.send(signal.SIGINT)
        with command.output:
            printed = command.output.read()
    assert (command.wait(PATIENCE), "cancelled" in printed) == (130, True), printed
    assert pending_requests(shop.ledger(), shop.now) == ()


def test_a_daemon_that_stays_away_is_inconclusive(shop: Shop) -> None:
    def die(_: Intent) -> None:
        with shop.cluster.edit("leases.coordination.k8s.io", "chaosd", "chaosd") as item:
            item["spec"]["renewTime"] = f"{shop.now - timedelta(minutes=3):%Y-%m-%dT%H:%M:%S.%fZ}"

    with after_the_kill(shop, die):
        answer = ask(shop)
    assert answer.code == 4
    assert "chaosd has had no leader for" in answer.out


def test_a_ledger_that_is_lost_after_the_kill_is_not_taken_for_no_kill(shop: Shop) -> None:
    with after_the_kill(shop, lambda _: shop.write("{")):
        assert ask(shop).code == 4


@pytest.mark.realtime
@pytest.mark.usefixtures("_hears_the_terminal")
def test_ctrl_c_says_that_the_kill_goes_on(shop: Shop) -> None:
    arguments = ("attempt", "web", "--target", WEB, "--verdict")
    with leading(shop):
        command = Forked(arguments, KUBECONFIG=str(shop.kubeconfig))
        try:
            until(lambda: killed(shop) or command.ended() is not None)
        finally:
            command.send(signal.SIGINT)
            with command.output:
                printed = command.output.read()
    assert command.wait(PATIENCE) == 130, printed
    assert "`chaosd halt` stops it" in printed


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ("-o junit", "--output junit needs --verdict"),
        ("--strict", "--strict needs --verdict"),
        ("--no-strict", "--no-strict needs --verdict"),
        ("--verbose", "--verbose needs --verdict"),
        ("--timeout 5", "--timeout needs --verdict"),
        ("--verdict --timeout nan", "Invalid value"),
        ("--verdict --target x", "namespace/Kind/name"),
    ],
)
def test_bad_input_is_refused_before_a_cluster_is_asked(options: str, why: str) -> None:
    answer = chaosd("attempt", "web", *options.split())
    assert (answer.code, answer.out) == (2, "")
    assert why in answer.err


@settings(max_examples=50, derandomize=True)
@given(st.text(st.characters() | st.sampled_from('\x00\x1b<&"]>\ud800\uffff')))
def test_junit_is_valid_whatever_the_text(text: str) -> None:
    case = Case(text, text, datetime(2026, 1, 1, tzinfo=UTC), 1, "error", f"a<{text}", [text])
    document = ElementTree.fromstring(render_junit(case).encode("ascii"))
    assert document.findtext(".//error", "").startswith("a<")
