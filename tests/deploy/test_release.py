"""A release: what its workflows may do, and what it consists of.

GitHub runs the workflows. Here linters read them, and their script runs without a Docker engine.
"""

import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
import yaml

from tests.deploy.tools import IMAGE, ROOT, VERSION, Refused, find, parse_objects
from tests.support.missing import find_program
from tests.support.ports import steady_ports
from tests.support.waiting import until
from tests.witness.servers import is_listening
from tools.site.build import LINK

WORKFLOWS = sorted((ROOT / ".github" / "workflows").glob("*.yml"))
PUBLISHED = "ghcr.io/acme/chaosd"
DIGEST = f"sha256:{64 * 'a'}"


def test_github_runs_every_suite():
    done = subprocess.run([ROOT / ".ci/run", "typo"], capture_output=True, text=True, check=False)
    assert done.returncode == 2
    suites = done.stderr.partition("suites: ")[2].split()
    workflow = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())
    assert sorted(workflow["jobs"]["test"]["strategy"]["matrix"]["suite"]) == sorted(suites)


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


def test_a_manual_run_has_no_job_that_may_write_or_reads_a_secret():
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]
    manual = [job for job in jobs.values() if job.get("if") != "github.event_name == 'push'"]
    assert [job["permissions"] for job in manual] == [{"contents": "read"}] * 2
    assert "secrets" not in str(manual)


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
    """What a release is made from, with a section for its version in the changelog."""
    folder = tmp_path_factory.mktemp("release") / "chaosd"
    files = ("chaosd", "deploy", "tools", "pyproject.toml", "LICENSE", "requirements-build.txt")
    for name in (*files, "README.md", "docs", "hatch_build.py"):
        source = ROOT / name
        if source.is_dir():
            shutil.copytree(source, folder / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(source, folder / name)
    sections = (
        "## [Unreleased]",
        f"## [{VERSION}] - 2026-12-24",
        "- News.",
        "## [0.0.9]",
        "- Old.",
    )
    (folder / "CHANGELOG.md").write_text("\n\n".join(sections))
    (folder / ".tools/bin").mkdir(parents=True)
    (folder / ".tools/bin/helm").symlink_to(find("helm"))
    return folder


def release(checkout: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environ = {
        **os.environ,
        "REGISTRY": "ghcr.io",
        "OWNER": "Acme",
        "GITHUB_SERVER_URL": "https://git.example",
        "GITHUB_REPOSITORY": "Acme/chaosd",
        "IMAGE_DIGEST": DIGEST,
        **variables,
    }
    script = checkout / "tools" / "release.sh"
    return subprocess.run(
        [script, *arguments], capture_output=True, text=True, env=environ, check=False
    )


@pytest.fixture(scope="module")
def released(checkout, tmp_path_factory):
    """The folder with a release's files."""
    folder = tmp_path_factory.mktemp("dist")
    done = release(checkout, "files", f"v{VERSION}", str(folder))
    assert done.returncode == 0, done.stderr
    return folder


def test_a_release_has_a_described_wheel_and_only_its_own_notes(released):
    (file,) = released.glob("*.whl")
    with zipfile.ZipFile(file) as wheel:
        assert "chaosd/cli/main.py" in wheel.namelist()
        metadata = wheel.read(f"chaosd-{VERSION}.dist-info/METADATA").decode()
    assert "Description-Content-Type: text/markdown\n\n# chaosd" in metadata
    assert (released / "notes.md").read_text().strip() == "- News."


def test_the_wheel_has_the_pages_that_it_cites(released):
    (file,) = released.glob("*.whl")
    with zipfile.ZipFile(file) as wheel:
        names = set(wheel.namelist())
        code = b"".join(wheel.read(name) for name in names if name.endswith((".py", ".txt")))
    cited = {f"chaosd/{page}" for page in re.findall(r"(?<!/)docs/[-\w]+\.md", code.decode())}
    assert cited
    assert cited - names == set()
    assert "chaosd/docs/runbooks/ChaosdSilent.md" in names


def test_the_manual_of_the_wheel_has_each_page_once_and_no_dead_link(released, tmp_path):
    (file,) = released.glob("*.whl")
    shutil.unpack_archive(file, tmp_path, "zip")
    pages = list(tmp_path.rglob("*.md"))
    assert len(pages) == len(list(ROOT.glob("docs/**/*.md")))
    links = [page.parent / link for page in pages for link in LINK.findall(page.read_text())]
    assert links
    assert [link for link in links if not link.exists()] == []

    start = "from chaosd.cli.start import main; main()"
    command = [sys.executable, "-c", start, "--help"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert str(tmp_path / "chaosd" / "docs") in done.stdout


def render_released(helm, released, values):
    chart = released / f"chaosd-{VERSION}.tgz"
    return helm.run("template", "chaosd", str(chart), values=values)


def test_the_released_alerts_link_to_the_runbooks_of_their_tag(helm, released):
    rendered = render_released(helm, released, {"prometheusRule": {"enabled": True}})
    folders = re.findall(r"runbook_url: (\S+)/Chaosd\w+\.md", rendered)
    assert set(folders) == {f"https://git.example/Acme/chaosd/blob/v{VERSION}/docs/runbooks"}


@pytest.mark.parametrize(
    ("image", "name"),
    [
        ({}, f"{PUBLISHED}:{VERSION}@{DIGEST}"),
        ({"tag": VERSION}, f"{PUBLISHED}:{VERSION}@{DIGEST}"),
        ({"tag": "mine"}, f"{PUBLISHED}:mine"),
        ({"repository": IMAGE}, f"{IMAGE}:{VERSION}"),
        ({"registry": "mirror.example"}, f"mirror.example/acme/chaosd:{VERSION}@{DIGEST}"),
        ({"registry": "mirror:5000/hub/", "tag": "mine"}, "mirror:5000/hub/acme/chaosd:mine"),
        ({"registry": "own.example", "repository": "a/chaosd"}, f"own.example/a/chaosd:{VERSION}"),
        ({"registry": "ghcr.io", "repository": "acme/chaosd"}, f"{PUBLISHED}:{VERSION}@{DIGEST}"),
        ({"digest": f"sha256:{64 * 'b'}"}, f"{PUBLISHED}:{VERSION}@sha256:{64 * 'b'}"),
    ],
)
def test_a_released_chart_pins_its_own_image_and_no_other(helm, released, image, name):
    objects = parse_objects(render_released(helm, released, {"image": image}))
    (deployment,) = (item for item in objects if item["kind"] == "Deployment")
    assert deployment["spec"]["template"]["spec"]["containers"][0]["image"] == name


def test_helper_pods_need_a_digest_only_with_another_image(helm, released):
    config = {"helper": {"namespace": "chaosd-helpers"}}
    assert DIGEST in render_released(helm, released, {"image": {}, "config": config})
    with pytest.raises(Refused, match=r"helper pods need image\.digest"):
        render_released(helm, released, {"image": {"tag": "mine"}, "config": config})


@pytest.mark.parametrize(
    ("tag", "says"),
    [
        ("v0.0.9", f"the tag says 0.0.9, but pyproject.toml: {VERSION}"),
        (f"v{VERSION}", f"CHANGELOG.md has no section ## [{VERSION}]"),
    ],
)
def test_a_release_that_is_not_prepared_is_refused(
    checkout: Path, tmp_path: Path, tag: str, says: str
) -> None:
    """Nothing is built for a tag that the files don't know of."""
    shutil.copytree(checkout, tmp_path / "checkout", symlinks=True)
    (tmp_path / "checkout" / "CHANGELOG.md").write_text("## [Unreleased]\n\n- News.\n")
    done = release(tmp_path / "checkout", "files", tag, str(tmp_path / "dist"))
    assert (done.returncode, done.stderr.strip()) == (2, says)


def test_a_release_never_uses_the_helm_on_the_path(checkout, tmp_path):
    copy = shutil.copytree(checkout, tmp_path / "checkout", ignore=shutil.ignore_patterns(".tools"))
    path = os.pathsep.join([str(find("helm").parent), os.environ["PATH"]])
    done = release(copy, "files", f"v{VERSION}", str(tmp_path / "dist"), PATH=path)
    assert done.returncode == 2
    assert "tools/build.sh deploy" in done.stderr


@pytest.fixture
def registry(tmp_path):
    """The address of a real, empty registry."""
    [port] = steady_ports(1)
    address = f"127.0.0.1:{port}"
    settings = tmp_path / "registry.yaml"
    settings.write_text(f"{{version: 0.1, storage: inmemory, http: {{addr: '{address}'}}}}")
    command = [find_program("docker-registry", "docker-registry"), "serve", settings]
    with subprocess.Popen(command) as process:
        try:
            until(lambda: is_listening(port), "the registry")
            yield address
        finally:
            process.kill()


STAND_IN = f"""#!/bin/sh
echo "${{0##*/}} $*" >>"$CALLS"
case "$*" in
version*) echo arm64 ;;
"run --detach"*) echo the-registry ;;
port*) echo "$ADDRESS" ;;
"buildx create"*) echo the-builder ;;
*inspect*json*) printf '"{DIGEST}"' ;;
"run --rm"*) echo "chaosd {VERSION}" ;;
esac
"""
"""A stand-in for docker and cosign, which logs its calls."""


def rehearse(checkout, folder, address):
    """Return the result of a rehearsal with a publisher's settings, and the stand-in's calls."""
    for name in ("docker", "cosign"):
        (folder / name).write_text(STAND_IN)
        (folder / name).chmod(0o755)
    path = os.pathsep.join([str(folder), os.environ["PATH"]])
    calls = folder / "calls"
    variables = {"PATH": path, "CALLS": str(calls), "ADDRESS": address}
    done = release(checkout, "rehearse", REGISTRY="127.0.0.1:1/publisher", **variables)
    return done, calls.read_text()


def test_a_rehearsal_pushes_only_to_its_own_registry(helm, checkout, registry, tmp_path):
    copy = shutil.copytree(checkout, tmp_path / "checkout", symlinks=True)
    (copy / "CHANGELOG.md").write_text("## [Unreleased]\n\n- Soon.\n")
    done, calls = rehearse(copy, tmp_path, registry)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Before you tag" in done.stderr
    assert not re.search("publisher|login|cosign", calls)
    image = f"{registry}/rehearsal/chaosd:{VERSION}"
    assert f"imagetools create --tag {image} {image}-arm64\n" in calls
    files = copy / "dist/rehearsal"
    assert f"{image}@{DIGEST}" in render_released(helm, files, {"image": {}})
    assert (files / "notes.md").read_text().strip() == "- Soon."


def test_a_failed_push_shows_its_error_and_leaves_no_container(checkout, tmp_path):
    done, calls = rehearse(checkout, tmp_path, f"127.0.0.1:{steady_ports(1)[0]}")
    assert done.returncode == 1
    assert "connection refused" in done.stdout
    assert calls.endswith("buildx rm the-builder\ndocker rm --force --volumes the-registry\n")
