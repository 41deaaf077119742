"""What the client met at each pod of a workload, of which one was cut off."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from tests.e2e.disturbance import Mismatch, Stall, clip, count_seconds, describe_stalls

type Calls = list[tuple[float, str]]
"""When each request was sent, and whether it was `ok`, `failed` or `hung`."""
_MIN_TIMEOUT = 1.0
"""A stall fails a request only by a timeout, and these workloads have none of fewer seconds."""


def _is_stalled(stalls: Sequence[Stall], began: float, ended: float) -> bool:
    """For most of the request: a short stall doesn't explain a long hang."""
    return count_seconds(clip(stalls, began, ended)) > max(ended - began, _MIN_TIMEOUT) / 2


@dataclass(frozen=True)
class Met:
    calls: dict[str, list[tuple[float, float, str]]]
    """The start, end and result of each request, by pod."""
    stalls: Sequence[Stall]

    def compare(self, victim: str, check: Callable[[Calls], None]) -> list[Mismatch]:
        """Check the victim's calls, and that the other pod answered every request.

        A failed assertion is raised, unless all hold without the calls that failed in a stall.
        The other pod is no control: a cut that reaches it is chaosd's fault.
        """
        try:
            self._check(victim, check, ())
        except AssertionError as error:
            self._check(victim, check, self.stalls)
            text = str(error).partition("\n")[0]
            return [Mismatch(f"{victim}: {text}", describe_stalls(self.stalls))]
        return []

    def _check(self, victim: str, check: Callable[[Calls], None], stalls: Sequence[Stall]) -> None:
        calls = {
            pod: [
                (a, result)
                for a, b, result in sent
                if result == "ok" or not _is_stalled(stalls, a, b)
            ]
            for pod, sent in self.calls.items()
        }
        check(calls.pop(victim.partition("/")[2]))
        results = {result for others in calls.values() for _, result in others}
        assert results == {"ok"}, f"requests to the other pod were {sorted(results)}"
