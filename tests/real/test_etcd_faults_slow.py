"""Slow real etcd members: each check times out and refuses the kill."""

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from chaosd.reasons import Code
from tests.real.etcd_scene import scene_of
from tests.real.slow_proxy import SlowProxy
from tests.support.etcd_members import EtcdCluster

DRIP = 0.2
"""At a byte every so often, one TLS handshake takes ten minutes: more than any test waits."""


@pytest.fixture(scope="module")
def etcd() -> Iterator[EtcdCluster]:
    """Three healthy members."""
    with EtcdCluster(count=3) as cluster:
        yield cluster


@pytest.mark.parametrize(("pace", "connected"), [(DRIP, True), (DRIP, False), (None, True)])
def test_responses_that_trickle_or_never_come(
    etcd: EtcdCluster, pace: float | None, connected: bool
) -> None:
    """On a connection that is there, and while one is made: it is said of that endpoint, and all is
    well again with the next check."""
    with SlowProxy(etcd.members[0].port) as proxy:
        if not connected:
            proxy.pace = pace
        with scene_of(etcd, urls={etcd.members[0].name: proxy.url}) as scene:
            if connected:
                scene.allows()
            proxy.pace = pace
            detail = scene.refuses(
                Code.ETCD_UNHEALTHY, "2 of 3 voters healthy", proxy.url, asked=etcd.members[:1]
            )
            assert detail.endswith(("no complete answer in time", "no connection in time"))
            proxy.pace = 0.0
            scene.allows()


def test_every_member_is_slow(etcd: EtcdCluster) -> None:
    """Nobody answers in time, which is said of each."""
    with ExitStack() as stack:
        proxies = {
            member.name: stack.enter_context(SlowProxy(member.port)) for member in etcd.members
        }
        urls = {name: proxy.url for name, proxy in proxies.items()}
        scene = stack.enter_context(scene_of(etcd, urls=urls))
        scene.allows()
        for proxy in proxies.values():
            proxy.pace = DRIP
        reasons = scene.against(etcd.members[0]).reasons
        assert {reason.code for reason in reasons} == {Code.ETCD_UNREADABLE}
        output = "".join(reason.detail for reason in reasons)
        assert all(f"{url}: no complete answer in time" in output for url in urls.values())
