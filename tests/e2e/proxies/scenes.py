"""What happens to each application, and what chaosd and the judges must say."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from tests.e2e.disturbance import Mismatch
from tests.e2e.proxies.applications import Application, TutorialApplication
from tests.e2e.proxies.outcomes import assert_accused, find_failures
from tests.e2e.proxies.sidecars import Sidecar
from tests.e2e.proxies.stage import EARLY_FREEZE, Deployed

type Script = Callable[[Deployed], Iterator[Mismatch]]
_ALL_POLICIES = ("evict", "crash", "freeze")
_STAYS = "frozenPodStaysInService"
_STOPS_FIRST = "stopsBeforeProxy"
_KEEPS = "proxyKeepsConnections"
_KEEPING_PROXIES = ("nginx", "envoy")
"""These keep a caller's connection after an error. Apache closes it."""
_SLOW_START = 8
_BEHIND_UNKNOWN = Application("nginx", sleeps=False, sidecar_first=True, sidecar_name="doorman")


def _withstand(workload: Deployed, *policies: str) -> Iterator[Mismatch]:
    workload.accept_actions()  # a health check earns no harsher kill by itself
    for policy in policies:
        yield from find_failures(workload.kill(policy))


def _confirm_fix(workload: Deployed, weakness: str, *policies: str) -> Iterator[Mismatch]:
    workload.apply_fix(weakness)
    yield from _withstand(workload, *policies)
    _assert_fixed(workload, weakness)


def _assert_fixed(workload: Deployed, weakness: str) -> None:
    report = workload.report()
    assert report["status"] == "recovered", report
    assert weakness in [fix["code"] for fix in report["fixed"]], report


def _assert_unjudged(workload: Deployed) -> None:
    report = workload.report()
    assert report["status"] == "unjudged", report


def _healthy(workload: Deployed) -> Iterator[Mismatch]:
    yield from _withstand(workload, *_ALL_POLICIES)
    report = workload.report()
    assert report["status"] == "recovered", report


def _fails_eviction(weakness: str, judge: str, workload: Deployed) -> Iterator[Mismatch]:
    assert_accused(workload.kill("evict"), weakness, judge)
    yield from _confirm_fix(workload, weakness, "evict")


def _slow_probe(workload: Deployed) -> Iterator[Mismatch]:
    yield from _withstand(workload, "evict", "crash")
    assert_accused(workload.kill("freeze"), _STAYS, "new")
    yield from _confirm_fix(workload, _STAYS, *_ALL_POLICIES)


def _tcp_probe(workload: Deployed) -> Iterator[Mismatch]:
    """With such a probe no eviction passes, so the fleet's own policy would never freeze it."""
    assert_accused(workload.kill(EARLY_FREEZE), _STAYS, "new")
    yield from _confirm_fix(workload, _STAYS, EARLY_FREEZE)


def _out_of_reach(workload: Deployed) -> Iterator[Mismatch]:
    """No request of chaosd is known to reach the application."""
    outcome = workload.kill("evict")
    assert (outcome.result, outcome.weaknesses) == ("recovered", []), outcome.details
    _assert_unjudged(workload)
    refusal = workload.attempt("crash")
    assert "notEarned" in [reason["code"] for reason in refusal["reasons"]], refusal
    return iter(())


def _hangs_out_of_reach(workload: Deployed) -> Iterator[Mismatch]:
    yield from _out_of_reach(workload)
    outcome = workload.kill(EARLY_FREEZE)
    assert outcome.has_hurt("new"), outcome.details
    assert not outcome.has_withstood, outcome.details
    report = workload.report()
    assert report["status"] not in ("passed", "recovered"), report


def _answers_by_itself(policy: str, workload: Deployed) -> Iterator[Mismatch]:
    """An eviction can't show this, so it trusts the path. The next one must not undo the lesson."""
    yield from _withstand(workload, "evict")
    outcome = workload.kill(policy)
    assert outcome.judges["pool"].failed_at, outcome.details
    assert (outcome.result, outcome.weaknesses) == ("recovered", []), outcome.details
    _assert_unjudged(workload)
    workload.kill("evict")
    _assert_unjudged(workload)


def _keeps_connections(proxy: Sidecar, workload: Deployed) -> Iterator[Mismatch]:
    """A crashed pod leaves its Service at once, but a pool stays on its proxy."""
    yield from _withstand(workload, "evict")
    outcome = workload.kill("crash")
    assert outcome.has_hurt("pool"), outcome.details
    assert (outcome.result, outcome.weaknesses) == ("recovered", [_KEEPS]), outcome.details
    assert "fixes.md#after-a-crash" in workload.suggested_fix(_KEEPS)["remedy"]
    workload.configure_proxy(proxy, "closes")
    yield from _withstand(workload, "crash")
    _assert_fixed(workload, _KEEPS)


def _stops_before_apache(workload: Deployed) -> Iterator[Mismatch]:
    """Apache's 503 looks like a stopping pod's readiness. It costs each connection one request."""
    outcome = workload.kill("evict")
    assert "503" in outcome.judges["pool"].errors, outcome.details
    assert (outcome.result, outcome.weaknesses) == ("failed", [_STOPS_FIRST]), outcome.details
    yield from _confirm_fix(workload, _STOPS_FIRST, "evict")


def _unknown_proxy_fails_requests(workload: Deployed) -> Iterator[Mismatch]:
    """chaosd takes the proxy for the application, but its test requests get the proxy's errors."""
    outcome = workload.kill("evict")
    assert outcome.has_hurt("pool"), outcome.details
    assert not outcome.has_withstood, outcome.details
    report = workload.report()
    assert report["status"] not in ("passed", "recovered"), report
    return iter(())


def _unknown_proxy_hides_failures(workload: Deployed) -> Iterator[Mismatch]:
    """No test request fails until the owner names the application, so the result must ask."""
    outcome = workload.kill("evict")
    assert outcome.has_hurt("pool"), outcome.details
    assert (outcome.result, outcome.weaknesses) == ("recovered", []), outcome.details
    assert "default-container" in outcome.kill["account"]["nextStep"], outcome.details
    _assert_unjudged(workload)
    workload.name_application("orders")
    yield from _fails_eviction(_STOPS_FIRST, "pool", workload)


def _faults_hit_the_proxy(workload: Deployed) -> Iterator[Mismatch]:
    """nginx's probe notices that nginx hangs, but no probe notices that PHP does."""
    workload.name_path("/orders")
    outcome = workload.kill(EARLY_FREEZE)
    assert (outcome.result, outcome.weaknesses) == ("recovered", []), outcome.details
    _assert_unjudged(workload)
    workload.name_application("php")
    assert_accused(workload.kill(EARLY_FREEZE), _STAYS, "new")
    return iter(())


def _tutorial(workload: Deployed) -> Iterator[Mismatch]:
    """Whether callers notice the missing sleep depends on kube-proxy's speed."""
    outcome = workload.kill("evict")
    assert outcome.weaknesses == ["dropsConnections"], outcome.details
    yield from _confirm_fix(workload, "dropsConnections", "evict")


_BEHIND_EACH_PROXY: dict[str, tuple[dict[str, object], Script]] = {
    # Unless its proxy closes connections, a crash passes only if the restart takes under 3 s.
    "slow-probe": ({"quirk": "closes", "readiness_failures": 30}, _slow_probe),
    "tcp-probe": ({"readiness": "tcp"}, _tcp_probe),
    "healthy": ({"quirk": "closes"}, _healthy),
    "answers-frozen": ({"quirk": "answers"}, partial(_answers_by_itself, EARLY_FREEZE)),
    "answers-crashed": ({"quirk": "answers"}, partial(_answers_by_itself, "crash")),
    "late-listener": (
        {"readiness": None, "listens_after": 12},
        partial(_fails_eviction, "readyTooEarly", "new"),
    ),
    "sleeps-alone": ({"sleeps": False}, partial(_fails_eviction, _STOPS_FIRST, "pool")),
    "login": ({"quirk": "login"}, _out_of_reach),
    "no-path": ({"readiness": "tcp", "has_liveness": False}, _hangs_out_of_reach),
}

SCENES: dict[str, tuple[Application | TutorialApplication, Script]] = {
    **{
        f"{proxy}-{name}": (Application(proxy, **traits), script)
        for name, (traits, script) in _BEHIND_EACH_PROXY.items()
        for proxy in _KEEPING_PROXIES
    },
    **{
        f"{proxy}-slow-restart": (
            Application(proxy, listens_after=_SLOW_START),
            partial(_keeps_connections, proxy),
        )
        for proxy in _KEEPING_PROXIES
    },
    "apache-slow-restart": (Application("apache", listens_after=_SLOW_START), _healthy),
    "apache-sleeps-alone": (Application("apache", sleeps=False), _stops_before_apache),
    "apache-late-listener": (
        Application("apache", readiness=None, listens_after=12),
        partial(_fails_eviction, "readyTooEarly", "new"),
    ),
    "unknown-forwards-probe": (
        replace(_BEHIND_UNKNOWN, sidecar_probes_application=True),
        _unknown_proxy_fails_requests,
    ),
    "unknown-answers-probe": (_BEHIND_UNKNOWN, _unknown_proxy_hides_failures),
    "php-second": (
        Application("nginx", "fastcgi", readiness="tcp", has_liveness=False, sidecar_first=True),
        _faults_hit_the_proxy,
    ),
    "direct-logs": (Application("logs"), _healthy),
    "direct-exporter": (Application("exporter"), _healthy),
    "direct-tutorial": (TutorialApplication(), _tutorial),
}
