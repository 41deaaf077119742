"""``chaosd forgive`` covers all that a witness has lost so far."""

from collections.abc import Iterator
from contextlib import closing
from functools import partial

import pytest

from chaosd.ledger.ledger import Ledger
from chaosd.ledger.refusing_hosts import with_refusal
from chaosd.ledger.witnessed import Loss, LostCount
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.pod_server import http_port, serve_request
from chaosd.sandbox.scenarios import witness
from chaosd.sandbox.witness import Witness, witness_key
from chaosd.victims.witness.samples import answers_among
from tests.cli.shop import WEB, Shop
from tests.measure.front_door.routes import HOST, ingress, install
from tests.support import scenarios
from tests.support.marks import linux_only
from tests.support.waiting import until


@pytest.fixture
def script(shop: Shop) -> Iterator[Witness]:
    """The witness of web, which answers at its pod's address."""
    cluster = shop.cluster
    with cluster.lock:
        script = witness(cluster, "deployments.apps", "shop", "web")
        scenarios.settle(cluster)
    (pod,) = (pod for pod in cluster.all("pods") if witness_key(pod) == WEB)
    serve = partial(serve_request, cluster, pod, shop.now)
    with closing(Listener((pod["status"]["podIP"], http_port(pod)), serve)):
        yield script


def lose_more(shop: Shop, script: Witness) -> LostCount:
    """Let the witness lose 9 writes, and return an earlier count of 2."""
    reader = shop.connect().witnesses
    answer = until(
        lambda: answers_among(reader.read([WEB], 5, find_again=True)).get(WEB), "an answer", 15
    )
    script.lose(9)
    return LostCount(answer.uid, shop.now.replace(year=2020, day=1), 2, answer.counters.started)


@linux_only
def test_forgiving_a_host_hides_no_loss_that_nobody_has_seen(shop: Shop, script: Witness) -> None:
    with shop.cluster.lock:
        scenarios.service(shop.cluster, "shop", "web", selector={"app": "web"})
        install(shop.cluster, ingress())
    refusals = with_refusal({}, "shop", HOST, shop.now)
    shop.write(Ledger(lost_counts={WEB: lose_more(shop, script)}, refusing_hosts=refusals))
    assert shop.say("forgive", WEB).out == f"chaosd may call {HOST} again\n"
    assert shop.ledger().lost_counts[WEB].lost == 2


@linux_only
@pytest.mark.parametrize("is_stored", [True, False], ids=["it has grown", "only explain saw it"])
def test_writes_that_the_ledger_lacks_are_forgiven_too(
    shop: Shop, script: Witness, is_stored: bool
) -> None:
    count = lose_more(shop, script)
    losses = {WEB: Loss(count.at, 2)} if is_stored else {}
    shop.write(Ledger(lost_counts={WEB: count}, unblamed_losses=losses))
    assert shop.say("forgive", WEB).code == 0
    assert (shop.ledger().unblamed_losses, shop.ledger().lost_counts[WEB].lost) == ({}, 9)
    assert shop.say("forgive", WEB).code == 1
