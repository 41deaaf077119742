"""Links to the sandbox's kills lead to its own page, on whichever port that is."""

from typing import Any

import httpx
import pytest

from chaosd.cli.sandbox import SPEED, START, Stage
from tests.support.waiting import until
from tools.benchmarks.crowd import silent


@pytest.mark.realtime
def test_a_link_opens_the_page_of_its_kill() -> None:
    with Stage(SPEED, START, None, 0, 0, silent) as stage:

        def kills() -> Any:
            return httpx.get(f"{stage.address}/api/v1/history", timeout=30).json().get("kills")

        url = until(kills)[0]["url"]
        assert url.startswith(f"{stage.address}/kills/")
        assert httpx.get(url, timeout=30).is_success
