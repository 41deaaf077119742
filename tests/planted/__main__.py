"""``python -m tests.planted [WORD ...]``: checks that tests catch deliberate bugs.

Each defect of defects.toml is planted into a copy of the code, and its test must fail. With
words, only defects that contain one of them are tried. Without, the quick tests must also catch
four in five defects, and one for each promise.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from compileall import compile_dir
from concurrent.futures import ThreadPoolExecutor, as_completed
from enum import StrEnum
from pathlib import Path
from queue import SimpleQueue
from time import monotonic

import msgspec
from msgspec import Struct

from tests.support.summary import QUICK

ROOT = Path(__file__).parents[2]
TABLE = Path(__file__).with_name("defects.toml")
WORKERS = 2
MIN_QUICK_SHARE = 4 / 5
TESTS_FAILED = 1
"""pytest's exit code when tests failed; when it could not even run them, it is a higher one."""


class Defect(Struct, frozen=True, forbid_unknown_fields=True):
    """A bug, described by ``mistake``: the only ``text`` in ``file`` becomes ``wrong``."""

    mistake: str
    file: str
    text: str
    wrong: str
    test: str
    promise: int | None = None


class Caught(StrEnum):
    """By which tests, as pytest's ``-m`` selects them."""

    BY_QUICK = QUICK
    BY_SLOW = "slow"


def read_defects() -> list[Defect]:
    """Read defects.toml."""
    return msgspec.convert(tomllib.loads(TABLE.read_text())["defect"], list[Defect])


def run(copy: Path, *tests: str) -> subprocess.CompletedProcess[str]:
    """Run tests in a copy of the code, with only the timeout plugin."""
    plugins = ("-p", "pytest_timeout", "-p", "no:cacheprovider", "-p", "no:unraisableexception")
    environ = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONPATH": str(copy), "CI": "true"}
    # Cached bytecode of one defect could pass for that of the next, in the same file and second.
    environ["PYTHONDONTWRITEBYTECODE"] = "1"
    return subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-q",
            "-x",
            "--tb=short",
            "--assert=plain",
            *plugins,
            *tests,
        ],
        cwd=copy,
        env={**os.environ, **environ},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )


def check_defect(copy: Path, defect: Defect) -> Caught | str:
    """Plant a defect, run its test, and restore the file. Return what caught it, or the problem."""
    path = copy / defect.file
    original = path.read_text() if path.is_file() else ""
    if (count := original.count(defect.text)) != 1:
        return f"{defect.file} has its text {count} times, not once"
    path.write_text(original.replace(defect.text, defect.wrong))
    output = ""
    try:
        for caught in Caught:
            result = run(copy, "-m", caught, defect.test)
            if result.returncode == TESTS_FAILED:
                return caught
            output += result.stdout
    finally:
        # Restore the modification time too: Python uses it to validate cached bytecode.
        shutil.copy2(ROOT / defect.file, path)
    return f"{defect.test} did not notice it:\n{output}"


def check_quick_tests(quick: list[Defect], total: int) -> bool:
    """Whether `make test` alone can be trusted, given the defects that it caught."""
    promises = re.findall(r"^(\d+)\. ", (ROOT / "docs" / "promises.md").read_text(), re.MULTILINE)
    unguarded = sorted(set(map(int, promises)) - {defect.promise for defect in quick})
    print(f"The quick tests caught {len(quick)} of {total}; {MIN_QUICK_SHARE:.0%} are needed.")
    if unguarded:
        print(f"They caught no defect with `promise` = {', '.join(map(str, unguarded))}.")
    return bool(promises) and not unguarded and len(quick) >= MIN_QUICK_SHARE * total


def main(words: list[str]) -> int:
    """Return 0 if every defect was caught, else 1."""
    table = read_defects()
    chosen = [defect for defect in table if not words or any(word in str(defect) for word in words)]
    for package in ("chaosd", "tests", "tools"):
        compile_dir(ROOT / package, quiet=1)
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(WORKERS) as pool:
        copies = [Path(folder, str(number)) for number in range(WORKERS)]
        free: SimpleQueue[Path] = SimpleQueue()
        for copy in copies:
            shutil.copytree(ROOT, copy, ignore=shutil.ignore_patterns(".*"))
            free.put(copy)

        def plant(defect: Defect) -> tuple[Caught | str, float]:
            copy = free.get()
            began = monotonic()
            try:
                return check_defect(copy, defect), monotonic() - began
            finally:
                free.put(copy)

        print(f"Running the tests of {len(chosen)} mistakes without any of them ...", flush=True)
        tests = list(dict.fromkeys(defect.test for defect in chosen))
        parts = [part for number in range(WORKERS) if (part := tests[number::WORKERS])]
        for result in pool.map(lambda copy, part: run(copy, *part), copies, parts):
            if result.returncode:
                print(result.stdout)
                return 1
        failed, quick = 0, []
        futures = {pool.submit(plant, defect): defect for defect in chosen}
        for number, future in enumerate(as_completed(futures), 1):
            outcome, seconds = future.result()
            line = futures[future].mistake
            if outcome is Caught.BY_QUICK:
                quick.append(futures[future])
            elif outcome is Caught.BY_SLOW:
                line += " (by a slow test)"
            else:
                failed += 1
                line += f": MISSED, {outcome}"
            print(f"{number:3} of {len(chosen)}, {seconds:4.1f} s: {line}", flush=True)
    is_trusted = bool(words) or check_quick_tests(quick, len(chosen))
    print(f"{len(chosen) - failed} passed, {failed} failed")
    return 1 if failed or not chosen or not is_trusted else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
