"""Each kind of fix that a page or a command offers, copied whole and run with real kubectl."""

import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from msgspec.structs import replace

from chaosd.findings import Finding
from chaosd.ledger.shown import Method
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.outputs.pages.page import text
from chaosd.outputs.pages.story import story_of_kill
from chaosd.risks.scan import scan_cluster
from tests.contract.manifests import deployment
from tests.contract.site import Place, Site
from tests.contract.sites import real_site
from tests.evidence.findings import drops, fleet_of, of_chart, showed
from tests.evidence.kills import DOWN, KEPT, NOW
from tests.outputs import rendering
from tests.outputs.pages.boxes import (
    Copied,
    as_scanned,
    copy_from,
    report_on,
    risks_page,
    workload_page,
)
from tests.real.control_plane import binary, running_control_plane
from tests.real.daemon import environment
from tests.real.weaknesses import Later, plant
from tests.support.waiting import until

LASTING = {"one-node", "broken-pods"}
"""The rules for what has lasted an hour, which a command with the real clock doesn't find yet."""
_CAPTION = re.compile(
    r"^( *)(?:change (\w+) (\S+)|add):\n((?:\1 +.*\n)+)|^ *run: (.*)", re.MULTILINE
)


class Owner:
    """Somebody with a shell and a namespace."""

    def __init__(self, site: Site, kubeconfig: Path, folder: Path) -> None:
        self.place: Place = site.namespace()
        self._kubeconfig = kubeconfig
        self._folder = folder

    def follow(self, copied: Copied) -> None:
        """Save the box under the name that the command has, and run the command as it is."""
        assert copied.command, copied
        program, *arguments = shlex.split(copied.command)
        if copied.box:
            [name] = [argument for argument in arguments if argument.endswith(".yaml")]
            (self._folder / name).write_text(copied.box)
        flags = (f"--kubeconfig={self._kubeconfig}", f"--cache-dir={self._folder}")
        done = self._run(str(binary(program)), *flags, *arguments)
        # For a caption in the box, kubectl only warns, and says "patched (no change)".
        assert (done.returncode, done.stderr, "no change" in done.stdout) == (0, "", False), copied
        if copied.box and "patch" in arguments:
            target = arguments[arguments.index("patch") + 1]
            kind, _, name = target.partition("/")
            assert_has(self.place.get(f"{kind}s", name), yaml.safe_load(copied.box))

    def ask(self, *arguments: str) -> str:
        """What a command of chaosd prints about the namespace."""
        flags = ("--kubeconfig", str(self._kubeconfig), "--namespace", self.place.name)
        return self._run(sys.executable, "-m", "chaosd.cli.main", *arguments, *flags).stdout

    def scan(self) -> list[Finding]:
        """The namespace's findings that come with a patch, a new object or a command."""
        reader = Later(self.place.admin.api)
        assert reader.read_namespaces()
        return [
            finding
            for finding in scan_cluster(reader, {})
            if finding.about.startswith(f"{self.place.name}/")
            if finding.change or finding.create or finding.run
        ]

    def copy_from_terminal(self, output: str) -> Iterator[Copied]:
        """Take the lines below each caption, with their indentation, and write the command."""
        for _, kind, name, lines, command in _CAPTION.findall(output):
            usual = self.patch_command(kind.lower(), name) if kind else "kubectl apply -f new.yaml"
            yield Copied(lines or None, command or usual)

    def patch_command(self, kind: str, name: str) -> str:
        return f"kubectl -n {self.place.name} patch {kind}/{name} --patch-file fix.yaml"

    def _run(self, *line: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            line, cwd=self._folder, env=environment(), capture_output=True, text=True, check=False
        )


def assert_has(found: Any, promised: Any) -> None:
    """An object has all that a patch sets, and lacks what it removes."""
    if isinstance(promised, dict):
        for key, value in promised.items():
            assert_has((found or {}).get(key), value)
    elif isinstance(promised, list) and promised and isinstance(promised[0], dict):
        by_name = {entry.get("name"): entry for entry in found}
        for index, entry in enumerate(promised):
            assert_has(by_name[entry["name"]] if "name" in entry else found[index], entry)
    else:
        assert (found or None) == (promised or None)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Site, Path]]:
    """A cluster of its own, because planting cordons its nodes."""
    folder = tmp_path_factory.mktemp("copied")
    with running_control_plane() as plane, real_site(plane, folder) as site:
        yield site, plane.kubeconfig


@pytest.fixture
def owner(cluster: tuple[Site, Path], tmp_path: Path) -> Owner:
    return Owner(*cluster, tmp_path)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("source", ["risks page", "workload page", "risks", "report"])
def test_the_fix_of_each_risk_ends_its_finding(owner: Owner, source: str) -> None:
    plant(owner.place)
    findings = owner.scan()
    risks = as_scanned(findings)
    workloads = sorted({finding.about for finding in findings})
    remaining = set[str]()
    if source == "risks page":
        fixes = copy_from(risks_page(risks, target=owner.place.name))
    elif source == "workload page":
        fixes = [fix for name in workloads for fix in copy_from(workload_page(risks, name))]
    elif source == "risks":
        fixes = list(owner.copy_from_terminal(owner.ask("risks", "--verbose")))
        remaining = LASTING
    else:
        reports = ({"evidence": report_on(risks, name)} for name in workloads)
        printed = (text("report.txt", NOW, "UTC", fields) for fields in reports)
        fixes = [fix for report in printed for fix in owner.copy_from_terminal(report)]
    verbs = {word for fix in fixes for word in (fix.command or "").split()}
    assert verbs >= {"patch", "apply", "delete"}
    for fix in fixes:
        owner.follow(fix)
    until(lambda: {finding.rule for finding in owner.scan()} <= remaining, owner.scan, seconds=120)


@pytest.mark.parametrize("source", ["kill page", "workload page", "overview", "report"])
def test_the_patch_after_a_kill_changes_the_workload(owner: Owner, source: str) -> None:
    """Without kubelets no kill can confirm it: tests/browser/test_owner.py does that."""
    made = owner.place.make("deployments", deployment("web", 2))
    [container] = made["spec"]["template"]["spec"]["containers"]
    weakness = drops(container["name"])
    kill = showed(1, weakness, check=DOWN, workload=f"{owner.place.name}/Deployment/web")
    if source == "kill page":
        [fix] = copy_from(rendering.page(story_of_kill(kill, NOW)))
    elif source == "report":
        report = text("report.txt", NOW, "UTC", {"evidence": fleet_of(kill)})
        [lines] = re.findall(r"^    spec:\n(?:    .*\n)+", report, re.MULTILINE)
        fix = Copied(lines, owner.patch_command("deployment", "web"))
    else:
        others = of_chart("good", 2) if source == "overview" else []
        matrix = lay_out(fleet_of(kill, *others), Selection())
        fix = copy_from(rendering.shown("workloads.html", NOW, matrix=matrix))[0]
    owner.follow(fix)
    assert_has(owner.place.get("deployments", "web"), yaml.safe_load(weakness.remedy))


def test_the_command_that_names_a_page_annotates_the_workload(owner: Owner) -> None:
    owner.place.make("deployments", deployment("web", 2))
    health = replace(KEPT, method=Method.PROBE_PATH, route_path="/")
    fleet = fleet_of(showed(1, check=health, workload=f"{owner.place.name}/Deployment/web"))
    [fix] = copy_from(rendering.shown("workloads.html", NOW, matrix=lay_out(fleet, Selection())))
    owner.follow(fix)
    promised = {"metadata": {"annotations": {"chaosd.io/check-path": "/"}}}
    assert_has(owner.place.get("deployments", "web"), promised)
