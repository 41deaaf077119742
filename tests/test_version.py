"""The package, the chart, the command and the examples have one version."""

import re
import tomllib
from pathlib import Path

import yaml

from tests.cli.support import chaosd

ROOT = Path(__file__).parents[1]
VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]


def test_the_command_prints_the_version_of_the_package():
    assert chaosd("--version").out == f"chaosd {VERSION}\n"


def test_the_chart_has_the_version_of_the_package():
    chart = yaml.safe_load((ROOT / "deploy/chart/Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == VERSION


def test_manifests_and_examples_name_the_image_of_this_version():
    files = [ROOT / "README.md", *ROOT.glob("docs/*.md"), *ROOT.glob("deploy/**/*.yaml")]
    tags = {
        tag: file.name
        for file in files
        for tag in re.findall(r"\bchaosd(?::| --version )(\d+\.\d+\.\d+)", file.read_text())
    }
    assert list(tags) == [VERSION], tags
