"""``chaosd sandbox --demo`` tells the same story in each run."""

import math
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from threading import Event

import pytest

from chaosd.cli.output import Failed
from chaosd.cli.sandbox import SPEED, START, Stage
from chaosd.cli.sandbox_demo import tell_story
from chaosd.cli.sandbox_output import make_silent_reporter
from chaosd.cli.sandbox_own_demo import Commentary
from chaosd.cli.sandbox_steps import Steps
from chaosd.ledger.ledger import Verdict
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.examples import story
from chaosd.sandbox.paced_clock import PacedClock
from chaosd.sandbox.server import AcceleratedClock
from tests.cli.support import ROOT, in_a_process
from tests.ledger.ledgers import changed, intent


def without_figures(text: str) -> str:
    """Victims are drawn and figures are measured, so both vary, and the line breaks with them."""
    text = re.sub(r"\n {4}(?=\S)", " ", text)
    return re.sub(r"(?<=eviction of )\S+|(?<=[ (])\d+(\.\d+)?", "N", text)


@pytest.mark.realtime
@pytest.mark.timeout(900)  # it waits for a busy machine
def test_the_story_is_short_and_as_the_readme_quotes_it() -> None:
    answer = in_a_process("sandbox", "--demo")
    assert (answer.code, answer.err) == (0, ""), answer
    assert re.findall(r"(?m)^([A-Z][A-Z ]+)  \w+/\w+/(\w+),", answer.out) == [
        ("NOT KILLED", "api"),
        ("NOT KILLED", "search"),
        ("SURVIVED", "api"),
        ("NOT SURVIVED", "web"),
        ("RECOVERED", "web"),
        ("LOST DATA", "db"),
    ]
    assert re.findall(r"\[(\w+)\]", answer.out) == ["windowClosed", "disruptionBudget"]
    report = answer.out.partition("$ chaosd report\n")[2]
    assert report.startswith("4 services: 1 needs a fix, 1 passed, 1 recovered, 1 is untested.")
    assert "retests confirmed a fix in 1 service" in report
    lines = answer.out.splitlines()
    assert len(lines) < 66
    assert [line for line in lines if len(line) > 80 and "kubeconfig" not in line] == []
    section = (ROOT / "README.md").read_text().split("## Try it without a cluster")[1]
    (excerpt,) = re.findall(r"(?s)```text\n(.*?)```", section.partition("\n## ")[0])
    assert without_figures(excerpt) in without_figures(answer.out)


@pytest.fixture
def without_servers() -> Iterator[Steps]:
    """No pod listens, as on macOS."""
    clock = PacedClock(datetime(2026, 3, 4, 8, 59, 30, tzinfo=UTC), SPEED)
    with Stage(
        SPEED, None, None, 0, 0, make_silent_reporter, story, Controllers, clock=clock
    ) as stage:
        yield Steps(stage, clock, Event())
        clock.allow(math.inf)


@pytest.mark.realtime
@pytest.mark.timeout(900)
def test_without_traffic_it_ends_after_the_first_kill(
    without_servers: Steps, capsys: pytest.CaptureFixture[str]
) -> None:
    tell_story(without_servers, has_traffic=False)
    output = capsys.readouterr().out
    assert "eviction of api-" in output
    assert "The rest needs Linux" in output


@pytest.mark.realtime
@pytest.mark.timeout(900)
def test_another_result_ends_the_story(without_servers: Steps) -> None:
    with pytest.raises(Failed, match='expected "survived" for shop/Deployment/api'):
        tell_story(without_servers, has_traffic=True)


def test_a_verdict_has_its_public_name(capsys: pytest.CaptureFixture[str]) -> None:
    commentary = Commentary(Metrics("sandbox"), AcceleratedClock(START))
    commentary.judged(
        changed(intent(), verdict=Verdict.INCONCLUSIVE, verdict_at=START, seen="a rollout")
    )
    assert ": inconclusive: a rollout" in capsys.readouterr().out
