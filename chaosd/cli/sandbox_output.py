"""What a demo prints instead of a log: the accounts of kills, and the report."""

import io

from chaosd.cli import history
from chaosd.cli.output import write
from chaosd.cli.sandbox import NAMESPACE, Stage
from chaosd.evidence.timeline.rows import Tone
from chaosd.evidence.wording.account import Account
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.outputs.pages.page import WIDTH
from chaosd.sandbox.server import AcceleratedClock
from chaosd.text import wrap

_COLORS = {Tone.GOOD: "green", Tone.BAD: "red"}


def make_silent_reporter(metrics: Metrics, clock: AcceleratedClock) -> Reporter:
    """Build a reporter whose log isn't printed."""
    return Reporter(metrics, configure(clock.now, stream=io.StringIO()), clock.now)


def print_account(account: Account, *, with_step: bool = True) -> None:
    """Print an account, as wide as the report."""
    cost, _, *warnings = account.body
    body = account.body if with_step else (cost, *warnings)
    write("\n".join(wrap(account.headline, WIDTH)), color=_COLORS.get(account.tone, "yellow"))
    write("\n".join(part for line in body for part in wrap(f"  {line}", WIDTH)))


def print_report(stage: Stage) -> None:
    """Run ``chaosd report`` on the simulated cluster."""
    write("\n$ chaosd report", bold=True)
    options = {"kubeconfig": str(stage.kubeconfig), "context": None, "namespace": NAMESPACE}
    history.report(target="", file=stage.file, output="text", **options)
