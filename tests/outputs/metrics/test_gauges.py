"""Gauges show the current state, and nothing about what is gone."""

import dataclasses
from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Configuration, Limits, TargetKind
from chaosd.kill.admission import Conditions
from chaosd.kill.lead import Activity
from chaosd.kill.state import StrayTaint, Survey
from chaosd.ledger.ledger import Verdict
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.outputs.status import Status, StatusInputs, status
from tests.outputs.scene import START, configuration, nights, policy
from tests.outputs.statuses import HALT, LEADER, TAINTED, ago, drain, intent, ledger, open_intent

SOON = START + timedelta(minutes=3)
POLICIES = configuration(
    # A policy may be called `all`.
    policy("all", limits=Limits(per_hour=2)),
    policy("api", dry_run=True, windows=nights()),
    policy("weekly", target=TargetKind.NODE),
    limits=Limits(per_hour=4),
)
KNOWN = StatusInputs(
    holder=LEADER.holder,
    activity=Activity(next_slots={"all": SOON}),
    surveys={"all": Survey(START, {"eligible": 4, "rollout": 2}), "api": Survey(START, {})},
    kill_intervals={"all": 3600.0, "gone": 60.0},
    strays=(StrayTaint("n2", "lost", START),),
    ledger_bytes=1234,
)
BOOK = ledger(
    open_intent(policy="all", verdict=Verdict.NOT_RECOVERED, reserved_at=ago(minutes=2)),
    drain(),
    intent(1, policy="all", settled_at=ago(minutes=9)),
    halt=HALT,
    paused={"api": HALT},
)


def full(
    settings: Configuration = POLICIES, known: StatusInputs = KNOWN, **conditions: Any
) -> Status:
    return status(BOOK, settings, Conditions(START, **conditions), known=known)


class Shown:
    """What is served after these looks, the last of them being how things stand."""

    def __init__(self, *looks: Status) -> None:
        self._metrics = metrics = Metrics("0.1.0")
        for look in looks:
            metrics.record_status(look)

    def value(self, name: str, **labels: str) -> float | None:
        return self._metrics.get_sample_value(f"chaosd_{name}", labels)

    def about(self, policy: str) -> set[str]:
        """The names of all gauges that a policy labels."""
        return {
            sample.name
            for family in self._metrics.collect()
            for sample in family.samples
            if family.type == "gauge" and policy in sample.labels.values()
        }


@pytest.mark.parametrize(
    ("name", "labels", "value"),
    [
        ("leader", {}, 1),
        ("can_kill", {"reason": "halted"}, 0),
        ("configuration_valid", {}, 1),
        ("ledger_usable", {}, 1),
        ("ledger_bytes", {}, 1234),
        ("open_intents", {}, 2),
        ("unrecovered", {}, 1),
        ("halted", {"source": "command"}, 1),
        ("halted", {"source": "configuration"}, 0),
        ("paused", {"policy": "api"}, 1),
        ("window_open", {"policy": "all"}, 1),
        ("window_open", {"policy": "api"}, 0),
        ("dry_run", {"policy": "api"}, 1),
        ("last_kill_timestamp_seconds", {"policy": "api"}, None),
        ("expected_kill_interval_seconds", {"policy": "all"}, 3600),
        ("expected_kill_interval_seconds", {"policy": "gone"}, None),
        ("next_slot_timestamp_seconds", {"policy": "all"}, SOON.timestamp()),
        ("limit_remaining", {"scope": "all", "policy": "", "limit": "perHour"}, 2),
        ("limit_remaining", {"scope": "policy", "policy": "all", "limit": "perHour"}, 1),
        ("candidates", {"policy": "all", "reason": "rollout"}, 2),
        ("candidates", {"policy": "api", "reason": "eligible"}, 0),
        ("candidates", {"policy": "weekly", "reason": "eligible"}, None),
        ("nodes_held", {"policy": "weekly"}, 1),
        ("nodes_held", {"policy": ""}, 1),
        ("node_held_since_timestamp_seconds", {"policy": "weekly"}, TAINTED.timestamp()),
    ],
)
def test_each_gauge_shows_its_part(name: str, labels: dict[str, str], value: Any) -> None:
    """All of them are made of one status."""
    assert Shown(full()).value(name, **labels) == value


def test_a_policy_that_is_gone_leaves_no_gauge() -> None:
    """Nobody is alerted about a policy that was deleted."""
    left = dataclasses.replace(POLICIES, policies=POLICIES.policies[:1])
    assert len(Shown(full()).about("api")) >= 4
    assert Shown(full(), full(left)).about("api") == set()


def test_an_unusable_ledger_freezes_what_was_read_from_it() -> None:
    """An alert on a halt or an unrecovered workload does not end because the ledger is gone."""
    blind = status(BOOK, POLICIES, Conditions(START), ledger_problem="it is gone", known=KNOWN)
    shown = Shown(blind)
    assert shown.value("ledger_usable") == 0
    assert shown.value("unrecovered") == 1
    assert shown.value("halted", source="command") == 1
    never = status(None, POLICIES, Conditions(START), ledger_problem="it was never read")
    assert Shown(never).value("unrecovered") is None
