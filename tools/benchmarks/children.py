"""Runs functions in child processes, so that measurements don't affect each other."""

import importlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
_DROPPED_PREFIXES = ("CHAOSD_", "KUBE", "POD_")
TIMEOUT = 90.0


def environment() -> dict[str, str]:
    """This environment, without what would steer chaosd or lead it to a real cluster."""
    return {
        name: text for name, text in os.environ.items() if not name.startswith(_DROPPED_PREFIXES)
    }


def start(
    *arguments: str, extra_environ: Mapping[str, str] = frozendict(), **options: Any
) -> subprocess.Popen[str]:
    """Start Python in the repository's root, with ``extra_environ`` added to its environment."""
    command = [sys.executable, *arguments]
    environ = {**environment(), **extra_environ}
    return subprocess.Popen(command, cwd=ROOT, env=environ, text=True, **options)


def run[T](function: Callable[..., T], **arguments: Any) -> T:
    """Call a function of a module in a process of its own; arguments and result are JSON."""
    # `python -m tools.benchmarks.name` calls its module __main__; children know it by its own name.
    name = f"{function.__module__}:{function.__qualname__}"
    child = start("-m", __name__, name, json.dumps(arguments), stdout=subprocess.PIPE)
    output, _ = child.communicate()
    if child.returncode:
        raise RuntimeError(f"{name} ended with exit code {child.returncode}")
    result: T = json.loads(output.splitlines()[-1])
    return result


def until[T](
    check: Callable[[], T], what: object, seconds: float = TIMEOUT, every: float = 0.01
) -> T:
    """Poll ``check`` and return its first true result. Raises TimeoutError, naming ``what``."""
    deadline = time.monotonic() + seconds
    while True:
        answer = check()
        if answer:
            return answer
        if time.monotonic() > deadline:
            raise TimeoutError(f"timed out after {seconds:.0f} s: {what}")
        time.sleep(every)


def _main() -> None:
    module, _, function = sys.argv[1].partition(":")
    call = getattr(importlib.import_module(module), function)
    print(json.dumps(call(**json.loads(sys.argv[2]))))


if __name__ == "__main__":
    _main()
