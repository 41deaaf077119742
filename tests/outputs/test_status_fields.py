"""Fields of the status that programs read, and the page doesn't show."""

from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.config.model import Limits
from chaosd.ledger.ledger import Verdict
from chaosd.outputs.status import StatusInputs
from chaosd.schedule.windows import parse_windows
from chaosd.victims.etcd.health import ClusterHealth
from tests.outputs.etcd_scene import standing
from tests.outputs.scene import START, configuration, policy
from tests.outputs.statuses import ETCD, ONE_DOWN, ago, intent, ledger, open_intent, seen


def test_an_unrecovered_intent_has_its_start_and_the_time_of_its_verdict() -> None:
    stuck = open_intent(verdict=Verdict.NOT_RECOVERED, verdict_at=ago(hours=1), left=2)
    status = seen(ledger(stuck, intent(1), revision=7))
    (under_way,) = status.open_intents
    assert (under_way.at, under_way.left) == (stuck.reserved_at, 2)
    assert status.unrecovered[0].verdict_at == under_way.verdict_at == stuck.verdict_at
    assert (status.outcomes[0].action_id, status.revision) == ("web/*/x#1", 7)


def test_a_limit_names_its_policy_unless_it_is_for_all() -> None:
    status = seen(settings=configuration(policy(limits=Limits(per_day=5))))
    assert {use.policy for use in status.limits} == {"", "web"}


def test_kills_may_start_until_a_deadline_before_the_window_closes() -> None:
    daily = replace(policy(), windows=parse_windows("00:00-23:00", "UTC"))
    window = seen(settings=configuration(daily)).policies[0].window
    assert window.strikeable_until == START.replace(hour=23, minute=0, second=0) - daily.deadline


def test_an_etcd_cluster_lists_the_kills_that_hold_it() -> None:
    kills = (open_intent(locks=("Etcd/main",)), open_intent(number=1))
    (cluster,) = seen(ledger(*kills), known=StatusInputs(etcd=(standing(),))).etcd
    assert len(cluster.under_way) == 1


@pytest.mark.parametrize(
    ("etcd", "unknown"),
    [
        ((), "etcd main has not been checked from here"),
        ((standing(at=START - timedelta(minutes=5)),), "etcd main was last checked 5m ago"),
        ((standing(),), ""),
        ((ONE_DOWN,), ""),
    ],
)
def test_an_etcd_cluster_that_was_not_checked_is_unknown(
    etcd: tuple[ClusterHealth, ...], unknown: str
) -> None:
    status = seen(settings=configuration(policy("etcd", **ETCD)), known=StatusInputs(etcd=etcd))
    assert status.policies[0].unknown == unknown
