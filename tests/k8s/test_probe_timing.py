"""The times that chaosd calculates for a probe, against a simulation of the kubelet."""

from itertools import product

from chaosd.k8s.probe_timing import ProbeTiming
from tests.support.probe_loop import simulate_probe


def test_the_times_are_those_of_the_kubelets_loop() -> None:
    for numbers in product((0, 1, 2, 5, 7), (0, 1, 2, 5, 6, 10, 30), (0, 1, 2, 5)):
        names = ("periodSeconds", "timeoutSeconds", "failureThreshold")
        probe = dict(zip(names, numbers, strict=True))
        timing = ProbeTiming.with_defaults(*numbers)
        assert timing.seconds_for_errors == simulate_probe(probe, hangs=False), probe
        assert timing.seconds_for_hang == simulate_probe(probe, hangs=True), probe
