"""Runs scenarios that mostly wait concurrently."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

type Scenario = Callable[[Path], None]


def together(folder: Path, *scenarios: Scenario) -> None:
    """Run each scenario in a folder of its own; all that fail are raised, as one group."""
    with ThreadPoolExecutor(len(scenarios)) as pool:
        reported = [pool.submit(scenario, folder / scenario.__name__) for scenario in scenarios]
    failed = [error for item in reported if (error := item.exception()) is not None]
    if failed:
        raise BaseExceptionGroup("scenarios", failed)
