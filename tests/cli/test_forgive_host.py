"""``chaosd forgive`` ends the week in which a workload's host gets no requests."""

from chaosd.ledger.ledger import Ledger
from chaosd.ledger.refusing_hosts import with_refusal
from tests.cli.shop import WEB
from tests.measure.front_door.routes import HOST, balancer, gateway, ingress, install, route
from tests.support import scenarios
from tests.support.tables import named_rows

NAMED = {"name": "https", "port": 443, "protocol": "HTTPS", "hostname": HOST}
OTHER = "cart.example.com"


@named_rows(
    ("objects",),
    {
        "Ingress": ([ingress()],),
        "a listener's host": ([gateway(more=[NAMED]), route(hosts=())],),
        "LoadBalancer": ([balancer(hostname=HOST)],),
    },
)
def test_only_its_own_host_is_called_again_whoever_was_refused(shop, objects):
    with shop.cluster.lock:
        if not shop.cluster.get("services", "shop", "web"):
            scenarios.service(shop.cluster, "shop", "web", selector={"app": "web"})
        install(shop.cluster, *objects, ingress("shop/cart", host=OTHER, service="cart"))
    refusals = with_refusal(with_refusal({}, "site", HOST, shop.now), "shop", OTHER, shop.now)
    shop.write(Ledger(refusing_hosts=refusals))
    answer = shop.say("forgive", WEB)
    assert (answer.code, answer.out) == (0, f"chaosd may call {HOST} again\n")
    assert [*shop.ledger().refusing_hosts] == [f"shop/{OTHER}"]
    assert "nothing to forgive" in shop.say("forgive", WEB).err
