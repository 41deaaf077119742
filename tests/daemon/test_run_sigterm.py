"""SIGTERM in each step of an attempt: every request is held in turn, while the signal comes."""

from pathlib import Path

import pytest

from tests.daemon.child import LEFT_OPEN, Child
from tests.daemon.hold import Hold
from tests.daemon.site import Site, only_web

pytestmark = pytest.mark.realtime

EVICTION = "create /api/v1/namespaces/shop/pods/*/eviction"
LOOK, CHANGE = (
    f"{verb} /api/v1/namespaces/chaosd/configmaps/chaosd-ledger" for verb in ("get", "patch")
)


def test_sigterm_while_the_api_server_hangs(tmp_path: Path) -> None:
    """Nothing is answered any more: it ends with exit 0 anyway, says which intent it
    left open, and the next process settles that before anything else."""
    hold = Hold([], EVICTION, "after")
    with Site(tmp_path, fill=only_web, faults=hold, patient=True) as site:
        with Child(site) as child:
            child.until(lambda: site.waiting)
            hold.for_all()
            child.terminate()
            assert child.wait() == 0
        [intent] = site.intents()
        [line] = child.said(LEFT_OPEN)
        assert (bool(intent.unsettled), line["leftOpen"]) == (True, [intent.id])
        assert child.words == []
        hold.none()
        site.let_go()
        site.free_the_lease()
        with Child(site) as second:
            second.until(lambda: site.intents(id=intent.id)[0].result)
            second.terminate()
            assert second.wait() == 0
        # Unclear, if the pod is gone by now.
        assert site.intents(id=intent.id)[0].result in ("killed", "unclear")
        assert intent.id in [key for _, key in site.sandbox.journal.struck]
        assert site.broken() == []
