"""What chaosd said of one kill, beside what the two judges saw."""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from tests.e2e.disturbance import Mismatch
from tests.e2e.manifests import Json
from tests.e2e.truth.callers import CONTROL_FAILED, Met

_LIMITS = {"evict": 1.5, "crash": 4.0, "freeze": 35.0}
"""Seconds of failing requests that clearly exceed chaosd's limits of 1 s, 3 s and 30 + 5 s."""


@dataclass(frozen=True)
class Outcome:
    """``kill`` is from ``chaosd history``. The ``judges`` are "new" and "pool"."""

    kill: Json
    judges: Mapping[str, Met]

    @property
    def result(self) -> str:
        return self.kill["outcome"]

    @property
    def weaknesses(self) -> list[str]:
        return [weakness["code"] for weakness in self.kill.get("shown", {}).get("weaknesses", ())]

    @property
    def check(self) -> Json:
        return self.kill.get("shown", {}).get("checks", {}).get(self.kill["workload"], {})

    @property
    def details(self) -> str:
        return f"{self}\n{json.dumps(self.kill)}"

    @property
    def has_withstood(self) -> bool:
        """Whether its health check reached the application, and saw no harm."""
        unseen = {spot["what"] for spot in self.kill["blindSpots"]}
        unseen -= {"error responses", "requests in flight", "load balancer"}
        return self.result == "recovered" and not unseen

    def has_hurt(self, judge: str) -> bool:
        return self.judges[judge].seconds > _LIMITS[self.kill["action"]]

    def __str__(self) -> str:
        account = self.kill["account"]
        lines = [
            f"{account['word'].upper()}  {account['title']}",
            account["cost"],
            account["nextStep"],
            *(
                f"| {judge}: {len(met.failed_at)} of {met.requests} failed"
                + (f", for {met.seconds} s: {met.errors}" if met.failed_at else "")
                for judge, met in self.judges.items()
            ),
        ]
        return "\n  ".join(lines)


def assert_accused(outcome: Outcome, weakness: str, judge: str) -> None:
    """This judge was hurt, and chaosd names the cause and no other."""
    assert outcome.has_hurt(judge), outcome.details
    assert (outcome.result, outcome.weaknesses) == ("failed", [weakness]), outcome.details


def find_failures(outcome: Outcome) -> Iterator[Mismatch]:
    """Yield what keeps a kill from its best result. No disturbance excuses chaosd's result."""
    assert (outcome.has_withstood, outcome.weaknesses) == (True, []), outcome.details
    if outcome.kill["action"] == "freeze":  # only a request that a proxy answers costs nothing
        assert outcome.check.get("failed"), outcome.details
    for judge, met in outcome.judges.items():
        # A pool can lose a request when both containers stop. New connections are long gone then.
        must_lose_nothing = (outcome.kill["action"], judge) == ("evict", "new")
        if must_lose_nothing and met.failed_at:
            yield Mismatch(str(outcome), met.disturbance, outcome.details)
        elif outcome.has_hurt(judge):
            disturbance = CONTROL_FAILED if met.served == "disturbed" else None
            yield Mismatch(str(outcome), disturbance, outcome.details)
