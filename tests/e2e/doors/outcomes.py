"""What chaosd said of one eviction, beside what the client saw at the same door."""

import json
from collections.abc import Iterator
from dataclasses import dataclass

from tests.e2e.disturbance import Mismatch
from tests.e2e.doors.routes import Door
from tests.e2e.manifests import Json
from tests.e2e.truth.callers import Met


@dataclass(frozen=True)
class Outcome:
    door: Door
    sleep: int
    kill: Json
    met: Met

    @property
    def result(self) -> Json:
        return self.kill["shown"].get("frontDoor", {})

    @property
    def fixes(self) -> dict[str, str]:
        weaknesses = self.kill["shown"].get("weaknesses", ())
        return {weakness["code"]: weakness.get("remedy", "") for weakness in weaknesses}

    @property
    def has_blind_spot(self) -> bool:
        return "loadBalancer" in [spot["code"] for spot in self.kill["blindSpots"]]

    @property
    def details(self) -> str:
        return f"{self}\n{json.dumps(self.kill)}"

    def __str__(self) -> str:
        door, result, met = self.door, self.result, self.met
        said = " ".join((self.kill["outcome"], *self.fixes))
        why = f" ({result['why']})" if "why" in result else ""
        return (
            f"{door.name} ({door.proxy}, {door.kind}, {door.pods} pods, sleep {self.sleep} s):"
            f" {said}, {result.get('failed', 0)} of {result.get('tries', 0)} failed{why};"
            f" client: {len(met.failed_at)} of {met.requests} failed"
        )


def assert_accused(outcome: Outcome, weakness: str) -> None:
    """Both saw failures at the door, which the Service check alone would have missed."""
    (inside,) = outcome.kill["shown"]["checks"].values()
    assert len(outcome.met.failed_at) - outcome.met.explained >= 3, outcome.details
    assert outcome.result.get("served") == "no", outcome.details
    assert outcome.door.kind in outcome.result["route"], outcome.details
    assert inside.get("served") != "no", outcome.details
    assert outcome.kill["outcome"] == "failed", outcome.details
    assert list(outcome.fixes) == [weakness], outcome.details


def assert_unchecked(outcome: Outcome, cause: str | None) -> None:
    """The door is a blind spot, and counts neither for nor against the workload."""
    assert "served" not in outcome.result, outcome.details
    assert outcome.result.get("cause") == cause, outcome.details
    assert outcome.has_blind_spot, outcome.details
    assert "balancerLags" not in outcome.kill["shown"].get("passed", ()), outcome.details
    _assert_not_accused(outcome)


def find_failures(*outcomes: Outcome) -> Iterator[Mismatch]:
    """Yield what keeps these kills from a clean pass. No disturbance excuses an accusation."""
    for outcome in outcomes:
        _assert_not_accused(outcome)
        if outcome.met.failed_at:
            yield Mismatch(str(outcome), outcome.met.disturbance, outcome.details)
            continue
        assert outcome.result.get("served") == "yes", outcome.details
        assert not outcome.result.get("failed"), outcome.details
        assert outcome.kill["outcome"] == "survived", outcome.details
        assert not outcome.has_blind_spot, outcome.details


def _assert_not_accused(outcome: Outcome) -> None:
    assert outcome.kill["outcome"] != "failed", outcome.details
    assert not outcome.fixes, outcome.details
