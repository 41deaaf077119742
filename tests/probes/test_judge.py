"""What probe results mean for kills."""

from datetime import timedelta

import pytest

from chaosd.config.model import ALERTS, NO_PROBE, Configuration, Probe, Prometheus
from chaosd.probes.judge import (
    FRESH,
    AlertQuestion,
    Answer,
    Series,
    State,
    against_kill,
    evaluate_alerts,
    evaluate_probe,
    failures,
    next_answer,
)
from chaosd.reasons import Code
from tests.support.scenes.scene import START, configured, policy

SECOND = timedelta(seconds=1)
ERRORS = Probe(name="errors", query="errors", expect="< 0.01")
KNOWN = Prometheus(url="http://prometheus:9090")


def answer(state: State, ago: float = 0, since: float = 60) -> Answer:
    return Answer(state, "told", START - ago * SECOND, START - since * SECOND)


def code(configuration: Configuration, *answers: tuple[str, Answer]) -> set[Code]:
    return {reason.code for reason in against_kill(configuration, "web", dict(answers), START)}


@pytest.mark.parametrize(
    ("expect", "values", "state"),
    [
        ("< 0.01", [0.009], State.HOLDS),
        ("< 0.01", [0.01], State.FAILS),
        ("<=1e-2", [0.01], State.HOLDS),
        ("> -5", [-5], State.FAILS),
        (">= -5", [-5], State.HOLDS),
        ("== 0", [0], State.HOLDS),
        ("!= 0", [0], State.FAILS),
        ("< 1", [float("inf")], State.FAILS),
        ("< 1", [float("nan")], State.UNKNOWN),
        ("< 1", [], State.UNKNOWN),
        ("< 1", [0, 0], State.UNKNOWN),
        ("empty", [], State.HOLDS),
        ("empty", [0], State.FAILS),
        ("empty", [float("nan")], State.FAILS),
    ],
)
def test_a_result_is_compared_with_what_is_expected(
    expect: str, values: list[float], state: State
) -> None:
    """And only one number can be compared."""
    result = [Series({"n": str(n)}, value) for n, value in enumerate(values)]
    assert evaluate_probe(Probe(name="x", query="x", expect=expect), result, ())[0] is state


def test_an_empty_result_with_a_warning_does_not_pass() -> None:
    """As when one of several stores could not be read."""
    probe = Probe(name="x", query="x", expect="empty")
    assert evaluate_probe(probe, (), ("store is away",))[0] is State.UNKNOWN


def test_the_oldest_alert_is_named_with_its_time() -> None:
    """In the time zone of the configuration."""
    firing = [
        Series({"alertname": "Late"}, START.timestamp()),
        Series({"alertname": "KubeAPIDown"}, START.timestamp() - 3600),
        Series({"alertname": "Timeless"}, 1),
        Series({"alertname": "Timeless"}, 1e300),
    ]
    question = AlertQuestion("prometheus.alerts", 'team="shop"', START, "Europe/Berlin")
    state, detail, _ = evaluate_alerts(firing, (), question)
    assert state is State.FAILS
    since = "Wed 2026-03-04 10:00:00 Europe/Berlin"
    assert detail == f"the alert KubeAPIDown is firing since {since} (and 2 more alerts)"


def test_only_a_fresh_good_answer_lets_a_kill_through() -> None:
    """None, an old one, one of the future, and one that nobody understood are reasons."""
    whole = configured(probes=(ERRORS,))
    assert code(whole, ("errors", answer(State.HOLDS, ago=FRESH.total_seconds()))) == set()
    assert code(whole, ("errors", answer(State.FAILS))) == {Code.PROBE_FAILING}
    for bad in (
        answer(State.UNKNOWN),
        answer(State.HOLDS, ago=FRESH.total_seconds() + 1),
        answer(State.HOLDS, ago=-6),
    ):
        assert code(whole, ("errors", bad)) == {Code.PROBE_NO_DATA}
    assert code(whole) == {Code.PROBE_NO_DATA}


def test_alerts_stop_every_policy() -> None:
    """Also one that names its probes, unless the configuration says that no alert does."""
    alone = policy(probes=NO_PROBE)
    whole = configured(alone, prometheus=KNOWN, probes=(ERRORS,))
    assert code(whole, (ALERTS, answer(State.FAILS))) == {Code.ALERT_FIRING}
    assert code(whole, (ALERTS, answer(State.HOLDS))) == set()
    none = Prometheus(url=KNOWN.url, alerts="none")
    assert code(configured(alone, prometheus=none, probes=(ERRORS,))) == set()


@pytest.mark.parametrize(
    "unsure",
    [answer(State.FAILS, since=0), answer(State.UNKNOWN), answer(State.FAILS, ago=31), None],
)
def test_a_kill_is_blamed_only_after_two_failed_checks(unsure: Answer | None) -> None:
    """One request may meet the pod that is just stopping; no answer says nothing at all."""
    answers = {"errors": unsure} if unsure else {}
    whole = configured(probes=(ERRORS,))
    assert list(failures(whole, "web", {"errors": answer(State.FAILS)}, START))
    assert not list(failures(whole, "web", answers, START))


def test_a_result_remembers_since_when_it_holds() -> None:
    """Through equal ones."""
    first = next_answer(None, State.FAILS, "a", START)
    second = next_answer(first, State.FAILS, "b", START + SECOND)
    assert (second.since, second.at, second.detail) == (START, START + SECOND, "b")
    assert next_answer(second, State.HOLDS, "c", START + 2 * SECOND).since == START + 2 * SECOND
