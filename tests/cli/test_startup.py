"""The daemon and the commands start quickly, because they import only what they use."""

import subprocess
import sys
from functools import partial
from typing import Any

import pytest
from typer.main import get_command

from chaosd.cli.commands import COMMANDS
from chaosd.cli.main import app
from chaosd.ledger.ledger import Ledger
from tests.cli.shop import FILE, Shop
from tests.daemon import site as sites
from tests.daemon.child import Child
from tests.daemon.launch import Executed
from tools.benchmarks.daemon import zone_at_noon

DAEMON = {"apscheduler", "prometheus_client", "starlette", "structlog", "uvicorn", "asyncio"}
UNUSED_CLIENT = {"kubernetes.config", "kubernetes.client.models", "requests", "websocket"}
OTHER_WORK = {"apprise", "cryptography", "chaosd.notify", "chaosd.risks", "chaosd.sandbox"}
NEVER = DAEMON | UNUSED_CLIENT | OTHER_WORK | {"pydantic_settings"}
MEASURING = {"chaosd.measure.sampler", "chaosd.measure.aftermath", "chaosd.measure.client", "h2"}
PAGE = {"chaosd.daemon.api", "chaosd.daemon.explain", "chaosd.daemon.pages", "jinja2"}
SCANS = {"chaosd.risks.scan", "chaosd.risks.rules", "chaosd.risks.zones", "chaosd.risks.evidence"}
MESSAGES = {"chaosd.notify.messenger", "chaosd.notify.notifications", "apprise"}
OTHER_VICTIMS = {f"chaosd.victims.{kind}.target" for kind in ("node", "etcd", "control_plane")}
OTHER_LIBRARIES = {"boto3", "cryptography", "holidays", "pydantic_settings"}


def run_python(code: str, *arguments: str, **environ: str) -> str:
    """Run code in a new interpreter, and return what it printed."""
    command = [sys.executable, "-c", code, *arguments]
    done = subprocess.run(command, env=environ, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def imported_by(*arguments: str, **environ: str) -> set[str]:
    """Return the modules that a successful command has imported."""
    code = (
        "import atexit, sys; atexit.register(lambda: print(*sys.modules))\n"
        "from chaosd.cli.start import main; main()"
    )
    return set(run_python(code, *arguments, **environ).splitlines()[-1].split())


def test_help_imports_no_command() -> None:
    modules = imported_by("--help")
    commands = {f"chaosd.cli.{entry.module}" for entry in COMMANDS.values()}
    assert "typer" in modules
    assert modules & (NEVER | commands | {"pydantic", "jinja2", "urllib3", "yaml"}) == set()


def test_halt_imports_only_what_it_uses(shop: Shop) -> None:
    shop.write(Ledger())
    modules = imported_by("halt", "-f", str(shop.file), KUBECONFIG=str(shop.kubeconfig))
    assert shop.ledger().halt is not None
    assert modules & (NEVER | {"holidays", "jinja2", "rich"}) == set()
    assert modules & {"chaosd.daemon.wiring", "chaosd.outputs", "chaosd.victims.pod"} == set()


def test_the_version_needs_no_library() -> None:
    assert imported_by("--version") & {"typer", "msgspec", "chaosd.cli.main"} == set()


@pytest.mark.realtime
def test_the_daemon_loads_a_feature_once_it_is_used(tmp_path):
    # No nightly scan is due at noon.
    live = f"timezone: {zone_at_noon()}{sites.FILE}"
    listing_imports = partial(Executed, before=("env", "PYTHONPROFILEIMPORTTIME=1"))
    with (
        sites.Site(tmp_path, live.replace("dryRun: false", "")) as site,
        Child(site, launch=listing_imports) as child,
    ):

        def imported() -> set[str]:
            return {line.rpartition("|")[2].strip() for line in [*child.words]}

        child.says("attempt ended", result="dryRun")
        unused = SCANS | MESSAGES | OTHER_VICTIMS | OTHER_LIBRARIES
        assert imported() & (MEASURING | PAGE | unused) == set()

        site.file.write_text(live)
        child.says("attempt ended", result="killed")
        assert all(intent.shown.sampling for intent in site.intents(result="killed"))
        assert imported() & (MEASURING | PAGE | unused) == MEASURING

        assert child.get("/api/v1/status").status_code == 200
        child.until(lambda: "chaosd.daemon.api" in imported())


@pytest.mark.realtime
def test_status_imports_only_what_it_uses_and_the_holidays_of_one_country(shop: Shop) -> None:
    shop.write(Ledger())
    shop.file.write_text(
        "windows: {deny: [{holidays: {country: FR}}]}\npolicies:" + FILE.partition("policies:")[2]
    )
    modules = imported_by("status", "-f", str(shop.file), KUBECONFIG=str(shop.kubeconfig))
    assert {"jinja2", "holidays.countries.france"} <= modules
    assert modules & (NEVER | {"holidays.countries.japan", "rich", "chaosd.daemon.wiring"}) == set()


@pytest.mark.realtime
def test_checking_a_file_imports_nothing_about_kills(tmp_path):
    file = tmp_path / "namespace.yaml"
    file.write_text("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
    modules = imported_by("risks", "--file", str(file))
    unused = {"chaosd.evidence", "chaosd.kill", "chaosd.victims"}
    assert "chaosd.risks.rules" in modules
    assert modules & (DAEMON | UNUSED_CLIENT | unused) == set()


@pytest.mark.parametrize("name", COMMANDS)
def test_the_list_of_commands_agrees_with_their_own_help(name: str) -> None:
    group: Any = get_command(app)
    assert group.commands[name].help.partition("\n\n")[0] == COMMANDS[name].summary


@pytest.mark.realtime
def test_a_plugin_can_still_use_all_of_the_official_client() -> None:
    """It fails if the package's ``__init__`` begins to define something that chaosd hides."""
    code = """
import ast, pathlib
from chaosd.api_client.official_client import import_client
import_client()
import kubernetes
from kubernetes import dynamic
assert kubernetes.config.load_kube_config and dynamic.DynamicClient and kubernetes.watch.Watch
assert not hasattr(kubernetes, "nothing")
for node in ast.parse(pathlib.Path(kubernetes.__file__).read_text()).body:
    if isinstance(node, ast.Assign):
        print(getattr(kubernetes, node.targets[0].id))
    else:
        assert (node.level, node.module) == (1, None), ast.unparse(node)
        assert all(getattr(kubernetes, alias.name) for alias in node.names)
"""
    assert run_python(code).split()[0] == "kubernetes"


@pytest.mark.realtime
def test_the_daemon_loads_without_rich_and_leaves_it_usable() -> None:
    code = """
import sys
from chaosd.cli.interpreter import import_structlog_alone
import_structlog_alone()
import chaosd.daemon.run
print({"rich", "pygments", "structlog"} & {*sys.modules})
import rich.console
"""
    assert run_python(code) == "{'structlog'}\n"


def test_garbage_is_collected_as_usual_after_the_start() -> None:
    code = """
import gc
from chaosd.cli.interpreter import tune_interpreter
usual = gc.get_threshold()
tune_interpreter()
assert gc.get_threshold() > usual
objects = [[] for _ in range(300_000)]
print(gc.get_threshold() == usual, gc.callbacks)
"""
    assert run_python(code) == "True []\n"


@pytest.mark.parametrize(
    ("line", "mode"),
    [
        ("halt", "all"),
        ("explain web", "all"),
        ("explain web --check", "normal"),
        ("run chaosd.yaml", "normal"),
        ("try web", "normal"),
        ("sandbox", "normal"),
        ("witness", "normal"),
    ],
)
def test_imports_are_lazy_unless_a_command_kills_serves_or_measures(line: str, mode: str) -> None:
    code = (
        "import atexit, sys; atexit.register(lambda: print(sys.get_lazy_imports()))\n"
        "from chaosd.cli.start import main; main()"
    )
    assert run_python(code, *line.split(), "--help").split()[-1] == mode
