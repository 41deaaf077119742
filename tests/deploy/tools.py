"""The tools that tests of the chart and the image call, and the chart as Helm renders it."""

import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import yaml

from tests.real.go import RARE_GC, tool_environment
from tests.support.missing import lacks

ROOT = Path(__file__).parents[2]
CHART = ROOT / "deploy" / "chart"
TOOLS = ROOT / ".tools" / "bin"
NAMESPACE = "chaosd"
IMAGE = "registry.example/chaosd"
VERSION = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]

type Json = dict[str, Any]


def find(name: str) -> Path:
    """A tool, from `KUBEBUILDER_ASSETS` (as `make tools` leaves out what is there), `.tools` or the
    path; without it the test is skipped, and fails in CI."""
    given = [os.environ[name] for name in ("KUBEBUILDER_ASSETS", "PATH") if os.environ.get(name)]
    places = os.pathsep.join([*given[:-1], str(TOOLS), *given[-1:]])
    result = shutil.which(name, path=places)
    if result is None:
        lacks(name, "`make tools-deploy` gets it")
    return Path(result)


def parse_objects(text: str) -> list[Json]:
    """Parse manifests with libyaml, which is many times faster than PyYAML's own parser."""
    return [item for item in yaml.load_all(text, yaml.CSafeLoader) if item]


class Refused(Exception):
    """Helm did not render; the message is what it said."""


class Helm:
    """Calls of helm on the chart. ``values`` are laid over those of the chart; ``cluster`` is the
    kubeconfig of one that templates may ask."""

    def __init__(self, path: Path, cluster: Path | None = None) -> None:
        self.path = path
        self._cluster = cluster
        self._rendered: dict[tuple[str, str], str] = {}

    def run(self, *arguments: str, values: Json | None = None) -> str:
        """What helm prints; raises Refused. Sees no kubeconfig but the one that is given."""
        given = {"image": {"repository": IMAGE}, **(values or {})}
        environ = {"PATH": os.environ.get("PATH", ""), "HOME": "/nonexistent", **RARE_GC}
        if self._cluster:
            environ |= tool_environment(self._cluster)
        done = subprocess.run(
            [self.path, *arguments, "--values", "-"],
            input=yaml.safe_dump(given),
            capture_output=True,
            text=True,
            env=environ,
            check=False,
        )
        if done.returncode:
            raise Refused(done.stderr + done.stdout)
        return done.stdout

    def text(self, values: Json | None = None, namespace: str = NAMESPACE) -> str:
        """The rendered manifests, with their comments. Without a cluster they are cached."""
        arguments = ["template", "chaosd", str(CHART), "--namespace", namespace]
        if self._cluster:
            # As an upgrade: an install would refuse what was applied before.
            arguments += ["--dry-run=server", "--is-upgrade", f"--kubeconfig={self._cluster}"]
            # Validation takes most of Helm's time, and the server validates what is applied.
            arguments.append("--disable-openapi-validation")
            return self.run(*arguments, values=values)
        key = (namespace, repr(values or {}))
        if key not in self._rendered:
            self._rendered[key] = self.run(*arguments, values=values)
        return self._rendered[key]

    def objects(self, values: Json | None = None, namespace: str = NAMESPACE) -> list[Json]:
        """The rendered objects."""
        return parse_objects(self.text(values, namespace))

    def one(self, kind: str, values: Json | None = None) -> Json:
        """The only object of a kind."""
        (result,) = (item for item in self.objects(values) if item["kind"] == kind)
        return result

    def pod(self, values: Json | None = None) -> Json:
        """The spec of the Deployment's pods."""
        spec: Json = self.one("Deployment", values)["spec"]["template"]["spec"]
        return spec
