"""A release: what its workflows may do, and what it consists of.

GitHub runs the workflows. Here linters read them, and the steps that need no registry are done.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import zipfile
from pathlib import Path

import pytest
import yaml

from tests.deploy.tools import ROOT, TOOLS, find

WORKFLOWS = sorted((ROOT / ".github" / "workflows").glob("*.yml"))


def test_workflows_are_valid_down_to_their_shell() -> None:
    """actionlint knows GitHub's syntax, and asks shellcheck about each step."""
    done = subprocess.run(
        [find("actionlint"), "-no-color", "-shellcheck", find("shellcheck"), *WORKFLOWS],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, "")


def test_workflows_have_minimal_permissions() -> None:
    """Pinned actions, least permissions, no text of strangers in a shell: all that zizmor knows."""
    done = subprocess.run(
        [find("zizmor"), "--offline", "--no-progress", "--persona=pedantic", ROOT / ".github"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout


def test_shellcheck_passes() -> None:
    """shellcheck reads every script of the repository."""
    scripts = [ROOT / ".ci" / "run", *ROOT.glob("tools/**/*.sh"), *ROOT.glob("deploy/*.sh")]
    # Taking the pictures installs other projects' scripts under tools/.
    scripts = [script for script in scripts if "node_modules" not in script.parts]
    done = subprocess.run(
        [find("shellcheck"), *scripts], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.stdout == ""


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """What a release is made from, with a section for 0.1.0 in the changelog."""
    folder = tmp_path_factory.mktemp("release") / "chaosd"
    files = ("chaosd", "deploy", "tools", "pyproject.toml", "LICENSE", "requirements-build.txt")
    for name in files:
        source = ROOT / name
        if source.is_dir():
            shutil.copytree(source, folder / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(source, folder / name)
    sections = ("## [Unreleased]", "## [0.1.0] - 2026-12-24", "- News.", "## [0.0.9]", "- Old.")
    (folder / "CHANGELOG.md").write_text("\n\n".join(sections))
    return folder


def release(checkout: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    environ = {
        **os.environ,
        "PATH": f"{TOOLS}{os.pathsep}{os.environ['PATH']}",
        "REGISTRY": "ghcr.io",
        "OWNER": "Acme",
    }
    script = checkout / "tools" / "release.sh"
    return subprocess.run(
        [script, *arguments], capture_output=True, text=True, env=environ, check=False
    )


def test_a_release_has_the_wheel_the_chart_and_its_notes(checkout: Path, tmp_path: Path) -> None:
    """The chart names the published image, and the notes are those of this version alone."""
    find("helm")
    done = release(checkout, "files", "v0.1.0", str(tmp_path))
    assert done.returncode == 0, done.stderr
    (wheel,) = tmp_path.glob("*.whl")
    assert "chaosd/cli/main.py" in zipfile.ZipFile(wheel).namelist()
    shutil.unpack_archive(tmp_path / "chaosd-0.1.0.tgz", tmp_path, filter="data")
    values = yaml.safe_load((tmp_path / "chaosd" / "values.yaml").read_text())
    assert values["image"]["repository"] == "ghcr.io/acme/chaosd"
    assert (tmp_path / "notes.md").read_text().strip() == "- News."


@pytest.mark.parametrize(
    ("tag", "says"),
    [
        ("v0.2.0", "the tag says 0.2.0, but pyproject.toml: 0.1.0"),
        ("v0.1.0", "CHANGELOG.md has no section ## [0.1.0]"),
    ],
)
def test_a_release_that_is_not_prepared_is_refused(
    checkout: Path, tmp_path: Path, tag: str, says: str
) -> None:
    """Nothing is built for a tag that the files don't know of."""
    shutil.copytree(checkout, tmp_path / "checkout")
    (tmp_path / "checkout" / "CHANGELOG.md").write_text("## [Unreleased]\n\n- News.\n")
    done = release(tmp_path / "checkout", "files", tag, str(tmp_path / "dist"))
    assert (done.returncode, done.stderr.strip()) == (2, says)
