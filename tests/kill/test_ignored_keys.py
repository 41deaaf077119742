"""A result names what owners wrote in vain."""

from pathlib import Path

import pytest

from chaosd.evidence.wording.conclusion import conclude
from tests.measure.kills import PROBED, Kills, web
from tests.support.marks import linux_only

pytestmark = pytest.mark.realtime


@linux_only
def test_the_result_names_a_misspelt_key(tmp_path: Path) -> None:
    kills = Kills(tmp_path, web(2, PROBED, notes={"chaosd.io/checkpath": "/"}))
    with kills.site, kills.daemon:
        kills.next()
        [intent] = kills.site.until(lambda: [it for it in kills.site.intents() if it.verdict])
    typo = "Ignored: the annotation chaosd.io/checkpath looks like a typo of chaosd.io/check-path."
    assert typo in conclude(intent, kills.context.clock.now()).account.body
