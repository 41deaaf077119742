"""Measures the cost of imports. Called in a child process.

This module and what it needs import nothing but the standard library.
"""

import importlib
import time
from collections.abc import Sequence
from typing import NamedTuple

from tools.benchmarks.timing import memory_of


class Step(NamedTuple):
    """CPU seconds of an import, and by how much it grew the process (MiB)."""

    cpu: float
    memory: float


def measure_imports(steps: Sequence[Sequence[str]]) -> tuple[float, list[Step]]:
    """Import the modules. Return the memory before (MiB), and the cost of each step.

    ``module:function`` also calls a function that imports something.
    """
    before = resident = memory_of().resident
    costs = []
    for modules in steps:
        begin = time.process_time()
        for name in modules:
            module_name, _, function = name.partition(":")
            module = importlib.import_module(module_name)
            if function:
                getattr(module, function)()
        seconds = time.process_time() - begin
        now = memory_of().resident
        costs.append(Step(seconds, now - resident))
        resident = now
    return before, costs
