"""What chaosd said of one step, beside what the client met."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from tests.e2e.disturbance import Mismatch
from tests.e2e.manifests import Json
from tests.e2e.stores.scenes import Expected, Step
from tests.e2e.stores.writer import Met

TOLERANCE = 45
"""Seconds of outage that the witnesses accept."""
REFUSALS = {Expected.UNSAFE: "witnessUnsafe", Expected.NEEDS_CONSENT: "dataLossNotAllowed"}
_RESULTS = {
    Expected.SURVIVES: "survived",
    Expected.RECOVERS: "recovered",
    Expected.LOSES_LATE: "survived",
}


@dataclass(frozen=True)
class Outcome:
    scene: str
    step: Step
    met: Met
    answer: Json
    """Of ``chaosd attempt --verdict``."""
    was_touched: bool
    """Whether a pod was replaced, or a container restarted."""
    load: float
    witnessed: Json = field(default_factory=dict)
    """What the history has of the witness."""
    explained: tuple[str, ...] = ()
    """The reasons of ``chaosd explain`` afterwards. Only read after a refusal or a loss."""
    revised: str | None = None
    """What ``chaosd history`` says that the kill proved, after a late loss."""

    @property
    def result(self) -> str:
        return self.answer["verdict"]["result"]

    def find_mismatches(self) -> Iterator[Mismatch]:
        """A disturbance can explain the length of an outage, and never a result or a loss."""
        yield from map(Mismatch, self._find_errors())
        if self.step.expected not in (*REFUSALS, Expected.RECOVERS):
            yield from self.met.compare_outage(self.witnessed.get("outage", 0.0))

    def _find_errors(self) -> Iterator[str]:
        yield from self._check_scene()
        if code := REFUSALS.get(self.step.expected):
            yield from self._check_refusal(code)
            return
        expected = _RESULTS.get(self.step.expected, "failed")
        if self.result != expected:
            yield f"the result is {self.result}, not {expected}"
        if self.step.expected is Expected.LOSES_LATE and self.revised != "failed":
            yield f"the lasting result is {self.revised}, not failed"
        if self.step.expected is not Expected.RECOVERS:
            yield from self._check_loss()
        elif "data" not in [spot["code"] for spot in self.answer["verdict"]["blindSpots"]]:
            yield "it doesn't say that the data wasn't checked"

    def _check_scene(self) -> Iterator[str]:
        """A scene in which the client met something else proves nothing about chaosd."""
        lost, is_long = self.met.lost, self.met.outage > TOLERANCE
        is_as_expected = {
            Expected.LOSES: bool(lost),
            Expected.LOSES_LATE: bool(lost),
            Expected.STALLS: lost == 0 and is_long,
            Expected.STAYS_DOWN: lost is None and is_long,
        }.get(self.step.expected, lost == 0 and not is_long)
        if not is_as_expected:
            yield f"the client met something else: {self.met}"

    def _check_refusal(self, code: str) -> Iterator[str]:
        if self.result != "notKilled" or self.was_touched:
            yield "something was killed"
        if code not in [reason["code"] for reason in self.answer["reasons"]]:
            yield f"attempt doesn't say {code}"
        if code not in self.explained:
            yield f"explain doesn't say {code}"

    def _check_loss(self) -> Iterator[str]:
        lost = self.witnessed.get("lost")
        if lost is None or bool(lost) != bool(self.met.lost):
            yield f"the witness lost {lost} writes, and the client {self.met.lost}"
        if self.met.lost and "dataLost" not in self.explained:
            yield "the store isn't spared after its loss"

    def as_row(self) -> str:
        """A row with the figures for docs/maintainers/measurements.md."""
        client = f"{self.met.lost} of {self.met.writes} lost, {self.met.outage:.1f} s"
        if self.met.lost is None:
            client = f"still down after {self.met.outage:.1f} s"
        codes = [reason["code"] for reason in self.answer["reasons"]]
        witness = ", ".join(f"`{code}`" for code in codes if code in REFUSALS.values())
        if self.witnessed:
            witness = f"{self.witnessed.get('lost')} lost, {self.witnessed.get('outage', 0):.1f} s"
        kill = f"{self.step.action} {self.step.victim}"
        result = f"{self.result}, then {self.revised}" if self.revised else self.result
        cells = (f"`{self.scene}`", kill, client, result, witness, f"{self.load:.0f}")
        return f"| {' | '.join(cells)} |"
