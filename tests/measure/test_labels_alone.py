"""Complete kills of a workload that has only the opt-in label."""

from functools import partial

import pytest
import yaml

from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.wording.account import tell
from chaosd.history.records import Kill
from chaosd.ledger.shown import Served
from tests.measure.kills import PROBED, WEB, Kills, web
from tests.support.marks import linux_only

pytestmark = [pytest.mark.realtime, linux_only]
_TRIES = 5
"""A busy machine can leave a kill without a measurement."""


def kill_until(kills, is_wanted):
    """Return all records, once the newest is as wanted."""
    for _ in range(_TRIES):
        if is_wanted(shown := kills.next()):
            break
    assert is_wanted(shown), shown.checks[WEB].why
    intents = sorted(kills.site.intents(), key=lambda intent: intent.reserved_at)
    return [*filter(None, map(Kill.of, intents))]


def has_served(shown):
    return shown.checks[WEB].served is Served.YES and "dropsConnections" in shown.passed


def test_a_missing_sleep_is_found_patched_and_confirmed_and_a_path_gives_a_pass(tmp_path):
    kills = Kills(tmp_path, web(2, PROBED))
    edit = partial(kills.site.cluster.edit, "deployments.apps", "shop", "web")
    with kills.site, kills.daemon:
        (weakness,) = kill_until(kills, lambda shown: shown.weaknesses)[-1].shown.weaknesses
        assert weakness.code == "dropsConnections"

        patch = yaml.safe_load(weakness.remedy)["spec"]["template"]["spec"]
        with edit() as deployment:
            pod = deployment["spec"]["template"]["spec"]
            pod["containers"][0] |= patch.pop("containers")[0]
            pod |= patch
        records = kill_until(kills, has_served)
        progress = Progress.of_kills(WEB, records, kills.context.clock.now())
        assert (progress.status, progress.to_fix) == ("recovered", ())
        assert "dropsConnections" in [fix.code for fix in progress.fixed]
        account = tell(records[-1])
        assert account.word == "recovered"

        # Without an Ingress, chaosd knows no page, and names only the annotation.
        key = account.next_step.split()[-1].removesuffix(".")
        with edit() as deployment:
            deployment["metadata"]["annotations"][key] = "/menu"
        assert tell(kill_until(kills, has_served)[-1]).word == "survived"
