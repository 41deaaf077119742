"""``chaosd run`` with a probe, over real HTTP."""

from pathlib import Path

import pytest

from tests.daemon.child import Child
from tests.daemon.site import FILE, Site
from tests.victims.etcd.stub import Stub, http

pytestmark = pytest.mark.realtime


def test_a_probe_that_hangs_stops_kills_and_nothing_else(tmp_path: Path) -> None:
    """It was well at first. The daemon still reads its file, which then has no probe any more."""
    with Stub(http(b"ok")) as stub:
        probed = f"{FILE}probes: [{{name: shop, url: '{stub.url}'}}]\n"
        with Site(tmp_path, probed) as site, Child(site) as child:
            child.until(site.removals)
            stub.answer = lambda _: iter(lambda: (stub.stopping.wait(0.1) and b"") or b" ", b"")
            child.until(lambda: "probeFailing" in str(child.said("attempt ended")))
            assert "shop: " in child.get("/api/v1/status").text
            before = len(site.removals())
            site.write(FILE)
            child.until(lambda: len(site.removals()) > before)
