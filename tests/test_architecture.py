"""Architecture rules that linters can't express: pure packages stay pure.

import-linter (pyproject.toml) checks which package imports which, and keeps third parties out,
also indirectly. It can't see names in the standard library, so these tests read the syntax tree.
"""

import ast
import re
import sys
import tomllib
from collections.abc import Iterator
from functools import cache
from graphlib import TopologicalSorter
from importlib.metadata import packages_distributions
from pathlib import Path
from typing import Any

import grimp
import pytest
from packaging.requirements import Requirement

from tests.support.lock_files import locked
from tests.support.syntax import walk

pytestmark = pytest.mark.static

ROOT = Path(__file__).parent.parent
PACKAGE = ROOT / "chaosd"
MODULES = sorted(PACKAGE.rglob("*.py"))
FOLDERS = ("chaosd", "tests", "tools")
"""The folders with Python code."""

# Decisions: `now`, randomness and data come in, values go out.
PURE = (
    "schedule",
    "ledger",
    "kill",
    "review",
    "victims",
    "history",
    "evidence",
    "measure/aftermath/bystanders.py",
    "measure/aftermath/etcd_cost.py",
    "measure/aftermath/failover.py",
    "actions.py",
    "duration.py",
    "k8s",
    "interfaces.py",
    "reasons.py",
    "text.py",
)

# Top-level modules that a pure package may import: an allow list, so that a new way to reach a
# clock, a thread or a network is refused until somebody adds it here on purpose.
PURE_IMPORTS = frozenset(
    """
    abc array base64 binascii bisect calendar collections contextlib copy dataclasses
    datetime decimal difflib enum fnmatch fractions functools graphlib hashlib heapq hmac
    ipaddress itertools json keyword math numbers operator random re shlex statistics string struct
    sys textwrap types typing typing_extensions unicodedata urllib warnings zlib zoneinfo
    chaosd cronsim dateparser holidays msgspec
    """.split()
)

# What a pure package may not use, by full name, although its module may be imported.
IMPURE_NAMES = re.compile(
    r"""
      datetime\.(datetime\.)?(now|utcnow|today|utcfromtimestamp) | datetime\.date\.today
    | random\.(?!Random$).+         # the global generator, and the one that nobody can seed
    | urllib\.(?!parse\b).+
    | sys\.(?!intern\b).+
    """,
    re.VERBOSE,
)
# `hash` of a string differs from process to process, `id` from run to run.
IMPURE_BUILTINS = frozenset(
    "open print input breakpoint exec eval compile __import__ id hash".split()
)

# Below the daemon nothing starts a thread or sleeps, but for programs of their own.
MAY_USE_THREADS = (
    "chaostoolkit.py",
    "cli",
    "tryout",
    "daemon",
    "restore",
    "sandbox",
    "http_server.py",
    "witness",
)
RETRY_SLEEP = ROOT / "chaosd/api_client/retries.py", "time.sleep"
"""A read that failed is tried again after a moment; simulations try once."""
SOCKET_READER = ROOT / "chaosd/helper/reader.py", "threading.Thread"
"""A read that hangs must not hold up the thaw. No simulation runs the helper's program."""
THREADS = re.compile(
    r"""
      time\.sleep | threading\.(Thread|Timer)
    | (asyncio | concurrent | multiprocessing | sched | _thread)\b
    """,
    re.VERBOSE,
)


parse = cache(ast.parse)
nodes_of = cache(walk)


@pytest.fixture(scope="module", autouse=True)
def _forget_trees() -> Iterator[None]:
    yield
    parse.cache_clear()
    nodes_of.cache_clear()


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Like `ast.walk`, without the expressions, which are most of a tree."""
    yield node
    for block in ("body", "orelse", "finalbody", "handlers", "cases"):
        for child in getattr(node, block, ()):
            yield from statements(child)


def package_of(path: Path) -> str:
    """Return a module's package: the first part of its path below `chaosd/`."""
    return path.relative_to(PACKAGE).parts[0]


def modules_in(*packages: str) -> list[Path]:
    return [
        path for path in MODULES if any(path.is_relative_to(PACKAGE / name) for name in packages)
    ]


def bindings(tree: ast.AST) -> dict[str, str]:
    """What each imported name of a module stands for: `dt` -> `datetime.datetime`."""
    names: dict[str, str] = {}
    for node in statements(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                # `import a.b` binds `a`; `import a.b as c` binds `a.b`.
                full = alias.name if alias.asname else alias.name.partition(".")[0]
                names[alias.asname or full] = full
        elif isinstance(node, ast.ImportFrom):
            for alias in node.names:
                names[alias.asname or alias.name] = f"{node.module}.{alias.name}"
    return names


def dotted(node: ast.expr, names: dict[str, str]) -> str | None:
    """The full name of an expression like `dt.now`, if it starts at an imported name."""
    if isinstance(node, ast.Name):
        return names.get(node.id)
    if isinstance(node, ast.Attribute):
        base = dotted(node.value, names)
        return base and f"{base}.{node.attr}"
    return None


def imported(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """The line and full name of everything that a module imports."""
    for node in statements(tree):
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from ((node.lineno, f"{node.module}.{alias.name}") for alias in node.names)


def uses(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """The line and full name of every import, and of every use of an imported name."""
    yield from imported(tree)
    names = bindings(tree)
    for node in nodes_of(tree):
        if isinstance(node, (ast.Attribute, ast.Name)):
            name = dotted(node, names)
            if name:
                yield node.lineno, name


def impurities(source: str) -> Iterator[tuple[int, str]]:
    """The line and kind of everything in a module that makes its answers depend on the world."""
    tree = parse(source)
    names = bindings(tree)
    for line, name in imported(tree):
        if name.partition(".")[0] not in PURE_IMPORTS:
            yield line, f"imports {name}"
    for line, name in uses(tree):
        if IMPURE_NAMES.fullmatch(name):
            yield line, f"uses {name}"
    for node in nodes_of(tree):
        if isinstance(node, ast.Call):
            yield from impure_call(node, names)


def impure_call(node: ast.Call, names: dict[str, str]) -> Iterator[tuple[int, str]]:
    called = node.func
    bare = not node.args and not node.keywords
    if isinstance(called, ast.Name) and called.id in IMPURE_BUILTINS:
        yield node.lineno, f"calls {called.id}()"
    if bare and dotted(called, names) == "random.Random":
        yield node.lineno, "makes a Random without a seed"
    if bare and isinstance(called, ast.Attribute) and called.attr == "astimezone":
        yield node.lineno, "takes the machine's time zone (astimezone without one)"


def format_findings(path: Path, findings: Iterator[tuple[int, str]]) -> list[str]:
    where = path.relative_to(ROOT)
    return [f"{where}:{line} {what}" for line, what in sorted(set(findings))]


def test_pure_packages_use_no_clock_network_thread_or_global_random() -> None:
    """Results of pure packages depend only on their arguments, except for the cloud client."""
    pure = [path for path in modules_in(*PURE) if path.name != "cloud.py"]
    assert pure, "no pure module found: has the package moved?"
    violations = [
        line for path in pure for line in format_findings(path, impurities(path.read_text()))
    ]
    assert violations == []


@pytest.mark.parametrize(
    "source",
    [
        "import time",
        "from time import monotonic as now",
        "import os.path",
        "def f():\n    import threading",
        "from datetime import datetime as dt\ndt.now(tz=None)",
        "import datetime\nfield(default_factory=datetime.datetime.utcnow)",
        "from datetime import date\ndate.today()",
        "import random\nrandom.random()",
        "from random import shuffle",
        "from random import Random\nRandom()",
        "from urllib.request import urlopen",
        "when.astimezone()",
        "hash('web')",
        "open('x')",
        "__import__('time')",
    ],
)
def test_an_impurity_is_found(source: str) -> None:
    """Each known way to a clock, a file, a thread or chance is found, also under another name."""
    assert list(impurities(source))


@pytest.mark.parametrize(
    "source",
    [
        "from datetime import datetime, timedelta\ndatetime.fromtimestamp(0, tz)",
        "from random import Random\nRandom(7).random()",
        "import random\ndef f(rng: random.Random) -> float: return rng.random()",
        "clock.now()",
        "when.astimezone(zone)",
        "from urllib.parse import quote\nquote('x')",
        "import re\nre.compile('x')",
    ],
)
def test_a_pure_module_passes(source: str) -> None:
    """Code that takes time and randomness as arguments is accepted."""
    assert list(impurities(source)) == []


@pytest.mark.parametrize("name", ["outage", "replicas", "tally", "writes"])
def test_the_bookkeeping_of_a_witness_is_pure(name: str) -> None:
    assert list(impurities((PACKAGE / "witness" / f"{name}.py").read_text())) == []


def test_nothing_below_the_daemon_starts_a_thread_or_sleeps() -> None:
    """Threads and waiting belong to the daemon, so that everything else runs in virtual time."""
    violations = [
        line
        for path in MODULES
        if package_of(path) not in MAY_USE_THREADS
        for line in format_findings(
            path,
            (
                (number, f"uses {name}")
                for number, name in uses(parse(path.read_text()))
                if THREADS.match(name) and (path, name) not in (RETRY_SLEEP, SOCKET_READER)
            ),
        )
    ]
    assert violations == []


def test_no_modules_import_each_other_in_a_circle() -> None:
    """A lazy import counts too: it hides a circle, and doesn't end it."""
    graph = grimp.build_graph("chaosd", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    TopologicalSorter(imports).prepare()  # raises CycleError, which names the modules


def test_every_folder_of_tests_is_a_package() -> None:
    """Two tests of the same name in different folders don't hide each other."""
    folders = {path.parent for path in (ROOT / "tests").rglob("test_*.py")}
    assert [folder.name for folder in folders if not (folder / "__init__.py").exists()] == []


def test_no_module_imports_a_test_module() -> None:
    """Shared helpers live in support modules, so that a test file can move or go on its own."""
    violations = [
        f"{path.relative_to(ROOT)}:{line} imports {name}"
        for folder in FOLDERS
        for path in sorted((ROOT / folder).rglob("*.py"))
        for line, name in imported(ast.parse(path.read_text()))
        if any(part.startswith("test_") for part in name.split("."))
    ]
    assert violations == []


LOCK_LINE = re.compile(
    r"""
      [a-z0-9-]+==[\w.!+]+ ([ ];[ ][^\\]+)? [ ]\\    # name==version, perhaps a marker
    | [ ]{4}--hash=sha256:[0-9a-f]{64} ([ ]\\)?
    | [ ]{4}\#[ ]via[ ][\w\[\]., ():-]+              # who needs it
    """,
    re.VERBOSE,
)
LOCKS = ("requirements.txt", "requirements-dev.txt")
EXTRA_LOCKS = ("requirements-aws.txt",)


@pytest.mark.parametrize("name", LOCKS + EXTRA_LOCKS)
def test_a_lock_file_holds_only_versions_and_hashes(name: str) -> None:
    """A lock file has no address, option or path, so any index or mirror can serve it."""
    lines = (ROOT / name).read_text().splitlines()
    assert lines
    assert [line for line in lines if not LOCK_LINE.fullmatch(line)] == []


def project() -> dict[str, Any]:
    return tomllib.loads((ROOT / "pyproject.toml").read_text())


def test_everything_imported_is_a_declared_dependency() -> None:
    """chaosd does not lean on a package that only happens to come along with another."""
    metadata = project()["project"]
    extras = [text for extra in metadata["optional-dependencies"].values() for text in extra]
    declared = {Requirement(text).name for text in (*metadata["dependencies"], *extras)}
    distributions = packages_distributions()
    violations = set()
    for path in MODULES:
        for line, name in imported(parse(path.read_text())):
            top = name.partition(".")[0]
            if top in sys.stdlib_module_names or top == "chaosd":
                continue
            # Distribution names compare without case, and with "-" for "_" and ".".
            sources = {re.sub(r"[-_.]+", "-", d).lower() for d in distributions.get(top, [])}
            if not sources & declared:
                violations.add(
                    f"{path.relative_to(ROOT)}:{line} imports {top}, not in pyproject.toml"
                )
    assert sorted(violations) == []


def test_lock_files_fit_the_project_file_and_each_other() -> None:
    """A dependency added without `make lock` is noticed here and not by a user."""
    runtime, everything = (locked(name) for name in LOCKS)
    assert runtime.items() <= everything.items()
    wanted = [(runtime, text) for text in project()["project"]["dependencies"]]
    wanted += [(everything, text) for text in project()["dependency-groups"]["dev"]]
    for extra, texts in project()["project"]["optional-dependencies"].items():
        # Every image has the witnesses' drivers.
        versions = runtime if extra == "witness" else locked(f"requirements-{extra}.txt")
        assert runtime.items() <= versions.items()
        assert versions.items() <= everything.items()
        wanted += [(versions, text) for text in texts]
    unmet = [
        text
        for versions, text in wanted
        for requirement in [Requirement(text)]
        if requirement.name not in versions
        or versions[requirement.name] not in requirement.specifier
    ]
    assert unmet == []
