"""What commands say of an alert that never stops firing."""

from datetime import timedelta

import pytest

from chaosd.config.model import ALERTS, DEFAULT_ALERTS
from chaosd.kill.lead import ACTIVITY, Activity
from chaosd.probes.judge import AlertQuestion, Series, evaluate_alerts, next_answer
from tests.cli.shop import FILE, Shop
from tests.cli.support import config


@pytest.mark.parametrize("command", [("status",), ("check", "--cluster")], ids=" ".join)
def test_they_print_the_whole_setting_that_leaves_it_out(
    shop: Shop, command: tuple[str, ...]
) -> None:
    file = config(shop.folder, f"{FILE}prometheus: {{url: 'http://127.0.0.1:9'}}\n")
    began = (shop.now - timedelta(days=2)).timestamp()
    firing = [Series({"alertname": "KubeSchedulerDown", "severity": "critical"}, began)]
    question = AlertQuestion("prometheus.alerts", DEFAULT_ALERTS, shop.now, "UTC")
    answer = next_answer(None, *evaluate_alerts(firing, (), question)[:2], shop.now)
    shop.write(shop.holding())
    lease = shop.connection.lease.read()
    assert lease is not None
    shop.connection.lease.swap(
        lease, lease.text, {ACTIVITY: Activity(probes={ALERTS: answer}).text()}
    )
    printed = " ".join(shop.say(*command, "--file", file).out.split())
    assert f"""prometheus.alerts: '{DEFAULT_ALERTS}, alertname!="KubeSchedulerDown"'""" in printed
