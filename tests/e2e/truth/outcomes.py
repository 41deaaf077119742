"""What chaosd said of each kill beside what the client met, and the sums of many runs.

``python -m tests.e2e.truth.outcomes FILE`` prints the sums as Markdown.
"""

import json
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass
from itertools import product
from pathlib import Path

from tests.e2e.disturbance import Mismatch
from tests.e2e.manifests import Json
from tests.e2e.truth.callers import CONTROL_FAILED, Met
from tests.e2e.truth.cases import CASES, WEAKNESSES, Case
from tests.e2e.truth.servers import BUSY, IN_FLIGHT, SERVERS

_CASES = {case.workload.name: case for case in (*CASES, *SERVERS, *BUSY)}
_DEFINITE = ("yes", "no", "noService")
_ALWAYS_FOUND = {"ignoresSigterm", "preStopUsesGracePeriod"}
"""These come from the pod's own status, so a busy machine can't hide them."""


@dataclass(frozen=True)
class Outcome:
    """One kill of one case. ``kill`` is from ``chaosd history``, ``report`` from ``chaosd report``
    after a workload's first kill, and ``load`` is the machine's load average at the end."""

    name: str
    workload: str
    met: Met
    kill: Json
    report: Json | None
    load: float
    is_fixed: bool = False

    @property
    def case(self) -> Case:
        return _CASES[self.name].fixed() if self.is_fixed else _CASES[self.name]

    @property
    def shown(self) -> Json:
        return self.kill.get("shown", {})

    @property
    def check(self) -> Json:
        return self.shown.get("checks", {}).get(self.workload, {})

    @property
    def said(self) -> str:
        return self.check.get("served", "notMeasured")

    @property
    def was_too_slow(self) -> bool:
        """Whether a measurement is missing, or has a gap."""
        return not self.check or self.check.get("was_slow", False)

    @property
    def fixes(self) -> dict[str, str]:
        """The suggested fix of each weakness that chaosd found."""
        weaknesses = self.shown.get("weaknesses", ())
        return {w["code"]: w.get("remedy", "") for w in weaknesses if w["code"] in WEAKNESSES}

    @property
    def weaknesses(self) -> set[str]:
        return set(self.fixes)

    def find_mismatches(self) -> Iterator[Mismatch]:
        """Yield all that keeps this row from passing. No disturbance excuses an untruth."""
        met = self.met
        errors = (*self.find_untruths(), *self._find_omissions(), *self._find_surprises())
        for text in errors:
            yield Mismatch(f"{self.name}: {text}", details=str(self))
        if met.served == "disturbed":
            yield Mismatch(f"{self.name}: requests failed for {met.seconds} s", CONTROL_FAILED)
        # A freeze costs requests until the probe notices. An eviction must cost none.
        still_fails = met.served == "no" if self.case.action == "freeze" else met.failed_at
        if self.is_fixed and still_fails:
            text = f"{self.name}: after the fix, requests still failed: {met.errors}"
            yield Mismatch(text, met.disturbance, str(self))

    def _find_omissions(self) -> Iterator[str]:
        missed = {*self.case.has} - self.weaknesses
        for code in sorted(missed & _ALWAYS_FOUND):
            yield f"{code} wasn't found"
        for words in () if missed else self.case.advice:
            if words not in " ".join(self.fixes.values()):
                yield f"no suggested fix says {words!r}"

    def find_untruths(self) -> Iterator[str]:
        """Yield everything that chaosd said and that isn't so."""
        case, met = self.case, self.met.served
        if self.said in _DEFINITE and met in _DEFINITE and self.said != met:
            yield f"chaosd says served={self.said}, and the client met served={met}"
        # A disturbance adds failures. It can't take away those that the workload is built to have.
        if (self.said, met, case.served) == ("yes", "disturbed", "no"):
            yield "chaosd says served=yes, and the client met the outage that was expected"
        if self.kill["verdict"] == "notRecovered":
            yield "it recovered, and chaosd says that it did not"
        for code in sorted(self.weaknesses - {*case.has, *case.may_have, *case.hides}):
            yield f"it is accused of {code}"
        for code in sorted({*case.has, *case.hides} & set(self.shown.get("passed", ()))):
            yield f"it is cleared of {code}"
        if self.met.lost and case.action == "evict" and not self._mentions_requests_in_flight():
            yield "requests in flight were lost, and chaosd neither found that nor says it can't"
        yield from self._check_route()
        if self.report is not None:
            yield from self._check_report(self.report)

    def _mentions_requests_in_flight(self) -> bool:
        blind_spots = [spot["code"] for spot in self.kill["blindSpots"]]
        # Without a measurement, one blind spot stands for all that callers may have met.
        expected = "callers" if self.said == "notMeasured" else "inFlight"
        return bool(self.weaknesses & IN_FLIGHT) or expected in blind_spots

    def _check_route(self) -> Iterator[str]:
        workload = self.case.workload
        others = [name for name in workload.ports if name != workload.protocol]
        route = [self.check.get("service"), self.check.get("port"), self.check.get("unchecked", [])]
        if self.check.get("tries") and route != [workload.name, workload.protocol, others]:
            yield f"Service, port and unchecked ports are {route}"

    def _check_report(self, report: Json) -> Iterator[str]:
        counts = {
            "survived": report["survived"],
            "recovered": sum(tally["onlyRecovered"] for tally in report["byAction"]),
        }
        results = [result for result, count in counts.items() if count]
        if "survived" in results and self.met.served == "no":
            yield "the report counts it as survived, and its callers were not served"
        if results != ([self.case.best] if self.said in ("yes", "noService") else []):
            yield f"the history says served={self.said}, and the report {results}"

    def _find_surprises(self) -> Iterator[str]:
        """Yield what the clients met and the case doesn't expect, whatever chaosd said."""
        case, met = self.case, self.met
        if case.served == "no" and met.served == "yes":
            yield "the client saw no outage"
        if case.slow_callers and case.action == "evict":
            is_flawed = bool(IN_FLIGHT & {*case.has, *case.hides})
            if is_flawed != bool(met.lost):
                yield f"{met.lost} of {met.slow} slow requests were lost"


def save(file: Path, outcomes: Iterable[Outcome]) -> None:
    """Add one run to a file, as one line."""
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("a") as lines:
        print(json.dumps([asdict(outcome) for outcome in outcomes]), file=lines)


def load(file: Path) -> list[list[Outcome]]:
    runs = map(json.loads, file.read_text().splitlines())
    return [[Outcome(**row | {"met": Met(**row["met"])}) for row in run] for run in runs]


def summarize(runs: Sequence[Sequence[Outcome]]) -> Iterator[str]:
    """Yield the lines of a table: how often chaosd said what."""
    outcomes = [outcome for run in runs for outcome in run]
    yield "| Workload | Kill | Expected | Served | Slow requests lost | chaosd said | Weaknesses |"
    yield "| --- | --- | --- | --- | --- | --- | --- |"
    for name, is_fixed in product(_CASES, (False, True)):
        if rows := [row for row in outcomes if (row.name, row.is_fixed) == (name, is_fixed)]:
            yield f"| {' | '.join(_cells(rows))} |"
    untruths = [f"- {row.name}: {text}" for row in outcomes for text in row.find_untruths()]
    loads = ", ".join(f"{sum(row.load for row in run) / len(run):.1f}" for run in runs)
    yield ""
    yield f"Kills: {len(outcomes)}, at load averages of {loads}."
    yield f"chaosd said: {_count(row.said for row in outcomes)}."
    yield f"Not measured because it was too slow: {sum(row.was_too_slow for row in outcomes)}."
    yield f"Untrue statements: {len(untruths)}."
    yield from untruths


def _cells(rows: Sequence[Outcome]) -> tuple[str, ...]:
    first = rows[0]
    slow = sum(row.met.slow for row in rows)
    return (
        f"`{first.name}`, fixed" if first.is_fixed else f"`{first.name}`",
        first.case.action,
        first.case.expected,
        _count(row.met.served for row in rows),
        f"{sum(row.met.lost for row in rows)} of {slow}" if slow else "",
        _count(row.said for row in rows),
        _count(code for row in rows for code in sorted(row.weaknesses)),
    )


def _count(words: Iterable[str]) -> str:
    return ", ".join(f"{word} {count}" for word, count in Counter(words).most_common())


if __name__ == "__main__":
    print(*summarize(load(Path(sys.argv[1]))), sep="\n")
