"""The cases in which chaosd has to find a request that the application accepts."""

import pytest

from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.checks.combined import CombinedWording
from chaosd.evidence.wording.conclusion import conclude
from chaosd.ledger.shown import CheckCause, Method
from tests.cases.serving import StrictServer, install, pods_served_by
from tests.daemon.asked import Asked
from tests.measure.kills import EVICT, FREEZE, Kills
from tests.support.marks import linux_only

MENU = "shop/Deployment/menu"
REQUESTS = EVICT.replace("minReplicas: 1", "minReplicas: 2") + ", serviceCheck: requests"


def containers(workload):
    return workload["spec"]["template"]["spec"]["containers"]


def kill_once(kills):
    """Return the intent of a kill, once it has its verdict and its check."""

    def ended():
        new = [each for each in kills.site.intents() if each.id not in before]
        return next((each for each in new if each.verdict and each.shown.checks), None)

    before = {intent.id for intent in kills.site.intents()}
    kills.attempt()
    return kills.site.until(ended)


def kill_until(kills, is_wanted):
    """Return a check and its conclusion. A busy machine may spoil one, which then says so."""
    with kills.site, kills.daemon:
        for _ in range(5):
            intent = kill_once(kills)
            check, conclusion = intent.shown.checks[MENU], conclude(intent, intent.recover_by)
            if is_wanted(check):
                return check, conclusion
            assert conclusion.assessment.outcome is Outcome.UNMEASURED, intent.shown
    raise AssertionError(check)


def has_passed(check):
    return check.served == "yes"


@pytest.mark.parametrize(
    "name", ["only-port-sounds-internal", "proxy-probe-gates-application", "startup-probe-only"]
)
def test_it_lacks_only_a_path_for_a_pass(name):
    printed = Asked(install(name), service_check="requests").text()
    assert "best possible result: recovered. To check error responses" in printed


def test_a_proxy_without_a_probe_gates_nothing():
    fill = install(
        "proxy-probe-gates-application", lambda it: containers(it)[1].pop("readinessProbe")
    )
    assert "best possible result: not measured" in Asked(fill, service_check="requests").text()


def test_a_status_port_that_is_not_named_after_its_workload_gets_no_traffic():
    fill = install("only-port-sounds-internal", lambda it: it["metadata"].update(name="order"))
    assert "best possible result: recovered" in Asked(fill, service_check="requests").text()


@linux_only
@pytest.mark.realtime
@pytest.mark.parametrize("method", [Method.PROBE_PATH, Method.PATH])
@pytest.mark.parametrize(
    ("name", "header", "refusal"),
    [
        ("probe-needs-host", "Host: menu.invalid", 400),
        ("probe-needs-proto", "X-Forwarded-Proto: https", 301),
    ],
)
def test_every_request_has_the_probes_header_and_no_credentials(
    tmp_path, name, header, refusal, method
):
    def edit(workload):
        headers = containers(workload)[0]["readinessProbe"]["httpGet"]["httpHeaders"]
        headers.append({"name": "Authorization", "value": "hunter2"})
        if method is Method.PATH:
            paths = {"chaosd.io/check-path": "/menu?key=a1", "chaosd.io/slow-path": "/report"}
            workload["metadata"]["annotations"] = paths

    server = StrictServer(header, refusal)
    kills = Kills(tmp_path, install(name, edit), REQUESTS, pods_served_by(server))
    check, conclusion = kill_until(kills, has_passed)
    best = Outcome.SURVIVED if method is Method.PATH else Outcome.RECOVERED
    assert (conclusion.assessment.outcome, check.method, server.refused) == (best, method, [])
    assert "hunter2" not in "".join(server.accepted)
    assert check.path
    assert check.path in conclusion.account.cost
    assert (check.path == "/menu") is (method is Method.PATH)
    # Behind a proxy, every try is a request.
    assert check.is_mixed is (method is Method.PROBE_PATH and check.proxied is None)


@linux_only
@pytest.mark.realtime
@pytest.mark.parametrize(
    ("keys", "method"),
    [(REQUESTS, Method.CONNECTIONS), (FREEZE, Method.ENDPOINTS)],
    ids=["evict", "freeze"],
)
def test_a_request_that_was_refused_is_not_sent_during_the_kill(tmp_path, keys, method):
    server = StrictServer("Authorization: hunter2", 401)
    kills = Kills(tmp_path, install("probe-needs-host"), keys, pods_served_by(server))
    check, conclusion = kill_until(kills, lambda check: check.method is method)
    assert check.why == "the probe's path answers 401, not 2xx"
    assessed = conclusion.assessment.deciding
    step = (
        CombinedWording(assessed.checks).step_to_measure
        if keys == FREEZE
        else conclusion.account.next_step
    )
    assert "chaosd.io/check-path" in step
    # Tries overlap, so a few may be on their way. A whole check sends over fifty.
    assert 0 < len(server.refused) < 25 * len(kills.site.intents())


@linux_only
@pytest.mark.realtime
def test_a_rate_limit_before_the_kill_ends_the_requests_for_the_owners_path(tmp_path):
    def edit(workload):
        workload["metadata"]["annotations"] = {"chaosd.io/check-path": "/menu"}

    server = StrictServer("Authorization: hunter2", 429)
    kills = Kills(tmp_path, install("probe-needs-host", edit), REQUESTS, pods_served_by(server))
    check, _ = kill_until(kills, lambda check: check.cause is CheckCause.OWNERS_PATH)
    assert (check.why.endswith("answers 429, not 2xx"), check.tries) == (True, 0)
    assert len(server.refused) < 25 * len(kills.site.intents())


@linux_only
@pytest.mark.realtime
def test_the_result_names_a_stranger_behind_the_service(tmp_path):
    fill = install("stranger-behind-service")
    kills = Kills(tmp_path, fill, REQUESTS, pods_served_by(StrictServer()))
    _, conclusion = kill_until(kills, lambda check: check.cause is CheckCause.SIBLING_FAILS)
    assert "Service menu also leads to Job stocktake" in conclusion.account.cost
    assert "select only pods that answer" in conclusion.account.next_step


@linux_only
@pytest.mark.realtime
@pytest.mark.parametrize(
    ("name", "header", "refused"),
    [
        ("probe-needs-host", "Host: menu.invalid", 0),
        ("probe-needs-proto", "X-Forwarded-Proto: https", 0),
        ("probe-needs-host", "Authorization: hunter2", 1),
    ],
)
def test_a_cut_sends_the_probes_header_and_repeats_no_refusal(tmp_path, name, header, refused):
    def edit(workload):
        workload["metadata"]["annotations"] = {"chaosd.io/check-path": "/", "chaosd.io/cut": "dns"}

    server = StrictServer(header)
    keys = EVICT.replace("evict", "cut, hold: 12s")
    kills = Kills(tmp_path, install(name, edit), keys, pods_served_by(server))
    with kills.site, kills.daemon:
        check = kills.next().checks[MENU]
    assert len(server.refused) <= refused * len(kills.site.intents())
    assert "status 400" in check.why if refused else server.accepted
