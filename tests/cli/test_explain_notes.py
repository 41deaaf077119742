"""``chaosd explain`` names what chaosd ignores of a workload."""

from chaosd.ledger.ledger import Ledger
from tests.cli.shop import WEB, Shop
from tests.support import scenarios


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


def test_it_says_when_a_missing_pod_cannot_be_seen(shop: Shop) -> None:
    kind = scenarios.custom_kind(shop.cluster)
    owner = scenarios.custom(shop.cluster, kind, "shop", "db", opt_in=True)
    scenarios.pod(shop.cluster, "shop", "db-0", owner=(kind, owner))
    assert "a missing pod can't be seen" in shop.say("explain", "shop/Foo/db", "-f", shop.file).out


def test_a_key_without_an_effect_on_its_namespace_is_named(shop: Shop) -> None:
    with shop.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"]["annotations"] = {"chaosd.io/check-path": "/", "chaosd.io/paused": "true"}
    output = " ".join(shop.say("explain", WEB, "-f", shop.file).out.split())
    assert "on its namespace, the annotation chaosd.io/check-path='/' belongs on a" in output
    assert "on its namespace, the annotation chaosd.io/paused is unknown" in output
