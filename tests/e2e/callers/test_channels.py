"""From a stuck channel to its confirmed fix. ``-rP`` shows what chaosd and the shopper saw."""

from dataclasses import replace

import pytest

from tests.e2e.callers.shop import (
    BOOKS,
    CART,
    CHECKOUT,
    FRONTEND,
    SHIPPING,
    STOREFRONT,
    TOLERANCE,
    Shop,
)
from tests.e2e.manifests import Workload
from tests.e2e.release import Release

pytestmark = pytest.mark.full


@pytest.mark.parametrize(
    ("caller", "backend"), [(FRONTEND, CHECKOUT), (CHECKOUT, SHIPPING)], ids=["grpc-go", "grpcio"]
)
def test_the_stuck_caller_is_named_and_its_fix_is_confirmed(
    chaosd: Release, caller: Workload, backend: Workload
) -> None:
    shop = Shop(chaosd)
    shop.add_sticky_service(SHIPPING, "shipping-sticky")
    shop.add_sticky_service(CHECKOUT, "checkout-sticky")
    shop.open(SHIPPING, CHECKOUT, FRONTEND)
    backend_pods = chaosd.cluster.pod_uids(chaosd.shop, backend)
    name = caller.key(chaosd.shop)

    stuck = shop.freeze(backend, is_called=True)
    assert stuck.outage > TOLERANCE
    assert stuck.kill["outcome"] == "failed"
    (seen,) = stuck.callers
    assert (seen["workload"], seen["conduct"]) == (name, "keptSending")
    assert seen["last"] == pytest.approx(stuck.outage, abs=5)
    assert name in chaosd.run("report", backend.key(chaosd.shop)).stdout
    assert shop.count_healthy_and_fixed() == (0, 0)

    shop.release(caller, "documented")
    idle = shop.freeze(backend, is_called=False)
    assert (idle.failures, idle.kill["outcome"], idle.callers) == (0, "recovered", [])
    assert shop.count_healthy_and_fixed() == (0, 0)

    fixed = shop.freeze(backend, is_called=True)
    assert fixed.failures
    assert fixed.outage < TOLERANCE
    assert fixed.kill["outcome"] == "recovered"
    (seen,) = fixed.callers
    assert (seen["workload"], seen["conduct"]) == (name, "letGo")
    assert shop.count_healthy_and_fixed() == (1, 1)
    assert chaosd.cluster.pod_uids(chaosd.shop, backend) == backend_pods
    print(chaosd.run("history").stdout)


def test_http2_over_tls_fails_until_the_caller_sends_pings(chaosd: Release) -> None:
    shop = Shop(chaosd)
    shop.add_sticky_service(BOOKS, "catalog")
    shop.open(BOOKS, STOREFRONT)
    name = STOREFRONT.key(chaosd.shop)

    stuck = shop.freeze(BOOKS, is_called=True)
    assert stuck.outage > TOLERANCE
    assert stuck.kill["outcome"] == "failed"
    assert (stuck.callers[0]["workload"], stuck.callers[0]["conduct"]) == (name, "keptSending")
    assert "may be HTTP/2 or a WebSocket" in " ".join(chaosd.run("report", name).stdout.split())

    shop.release(STOREFRONT, "documented")
    fixed = shop.freeze(BOOKS, is_called=True)
    assert 0 < fixed.outage < TOLERANCE
    assert fixed.kill["outcome"] == "recovered"
    assert shop.count_healthy_and_fixed() == (1, 1)
    print(chaosd.run("history").stdout)


def test_keepalive_alone_does_not_fix_grpc_js(chaosd: Release) -> None:
    shop = Shop(chaosd)
    shop.add_sticky_service(SHIPPING, "shipping-sticky")
    shop.open(replace(SHIPPING, has_peers=True), CART)

    stuck = shop.freeze(SHIPPING, is_called=True)
    assert stuck.outage > TOLERANCE
    assert stuck.kill["outcome"] == "failed"

    shop.release(CART, "keepalive")
    redialed = shop.freeze(SHIPPING, is_called=True)
    assert redialed.outage > TOLERANCE
    assert (redialed.kill["outcome"], redialed.callers[0]["conduct"]) == ("recovered", "letGo")
    assert shop.count_healthy_and_fixed() == (0, 0)

    # The redial was an outage, and has used up the one retest.
    chaosd.run("forgive", CART.key(chaosd.shop))
    shop.release(CART, "shipping-peers:8080", "documented")
    shop.add_witness(SHIPPING, CART)
    fixed = shop.freeze(SHIPPING, is_called=True)
    # Shopper and witness take turns, so round_robin may give one all the calls to the frozen pod.
    (witnessed,) = fixed.kill["shown"]["witnesses"].values()
    assert fixed.failures or witnessed.get("failed")
    assert fixed.outage < TOLERANCE
    assert fixed.kill["outcome"] == "survived"
    assert shop.count_healthy_and_fixed() == (1, 1)
    print(chaosd.run("history").stdout)
