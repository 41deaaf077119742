"""How long the kubelet takes to act on a container that fails its probe.

The kubelet starts a check at each tick of ``periodSeconds``, and runs one at a time. A check that
gets no answer takes ``timeoutSeconds``. If a tick passed meanwhile, the next check starts at once.
Source: ``pkg/kubelet/prober/worker.go`` in Kubernetes.
"""

from typing import NamedTuple


class ProbeTiming(NamedTuple):
    """A probe's period and timeout in seconds, and its failure threshold.

    The times are the longest, for trouble that begins just after a check has passed. They end when
    the kubelet marks the container unready, or begins to stop it. Its grace period comes on top.
    """

    period: int
    timeout: int
    threshold: int

    @classmethod
    def with_defaults(cls, period: int, timeout: int, threshold: int) -> ProbeTiming:
        """Read the numbers of a manifest. The API server replaces 0 with its default."""
        return cls(
            period if period > 0 else 10,
            timeout if timeout > 0 else 1,
            threshold if threshold > 0 else 3,
        )

    @property
    def seconds_for_errors(self) -> int:
        """How long it takes if each check fails at once."""
        return self.threshold * self.period

    @property
    def seconds_for_hang(self) -> int:
        """How long it takes if each check times out."""
        return self.period + (self.threshold - 1) * self._seconds_between_timeouts + self.timeout

    def tolerating_hang(self, seconds: int) -> ProbeTiming:
        """The same probe with a threshold at which a hang lasts at least about that long."""
        return self._replace(threshold=-(-seconds // self._seconds_between_timeouts))

    @property
    def _seconds_between_timeouts(self) -> int:
        return max(self.period, self.timeout)
