"""The example kustomization, built by kubectl."""

import shutil
import subprocess
from pathlib import Path

import yaml

from tests.cli.support import chaosd
from tests.deploy.tools import ROOT, Helm, Json, find, parse_objects

EXAMPLE = ROOT / "deploy" / "kustomize"


def build(helm: Helm, folder: Path) -> str:
    command = [find("kubectl"), "kustomize", "--enable-helm", "--helm-command", helm.path, folder]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def by_name(objects: list[Json]) -> dict[tuple[str, str | None, str], Json]:
    return {
        (it["kind"], it["metadata"].get("namespace"), it["metadata"]["name"]): it for it in objects
    }


def test_the_example_is_a_valid_dry_run(helm: Helm) -> None:
    manifests = build(helm, EXAMPLE)
    answer = chaosd("check", "-", stdin=manifests)
    assert (answer.code, ", 0 live" in answer.out) == (0, True)
    assert "pods/eviction" not in manifests
    assert parse_objects(manifests)[0]["kind"] == "Namespace"


def test_a_live_fleet_gets_what_helm_installs(helm: Helm, tmp_path: Path) -> None:
    """With Roles in the helper's namespace, and without the Job that halts chaosd."""
    folder = shutil.copytree(ROOT / "deploy", tmp_path / "deploy") / EXAMPLE.name
    values = yaml.safe_load((folder / "values.yaml").read_text())
    values["config"] = yaml.safe_load((ROOT / "config/fleet.yaml").read_text()) | {"dryRun": False}
    values["config"]["helper"]["image"] = f"registry.example/chaosd@sha256:{'ab' * 32}"
    (folder / "values.yaml").write_text(yaml.safe_dump(values))
    built = by_name(parse_objects(build(helm, folder)))
    rendered = by_name(helm.objects(values))
    del built["Namespace", None, "chaosd"], rendered["Job", "chaosd", "chaosd-undo"]
    assert built == rendered
    assert ("Role", "chaosd-helper") in {key[:2] for key in built}
