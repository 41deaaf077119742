"""``chaosd explain`` names what chaosd ignores of a workload."""

from __future__ import annotations

from chaosd.ledger.ledger import Ledger
from tests.cli.shop import WEB, Shop


def test_each_key_without_an_effect_is_named_once(shop: Shop) -> None:
    shop.write(Ledger())
    with shop.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["annotations"] = {
            "chaosd.io/allow-outage": "true\n",
            "chaosd.io/checkpath": "/",
            "chaosd.io/slow-path": "report",
            "chaosd.io/check-service": "web.bank.svc:80",
            "chaosd.io/skip": "true",
        }
    for target in ([WEB], []):
        output = " ".join(shop.say("explain", *target, "-f", shop.file).out.split())
        assert "badAnnotation" not in output
        for note in (
            "allow-outage='true\\n' must be exactly \"true\"",
            "checkpath looks like a typo of chaosd.io/check-path",
            "slow-path='report' must start with /",
            "must be SERVICE:PORT in its own namespace",
            "chaosd.io/skip is unknown",
        ):
            assert output.count(note) == 1, output
