"""The picture of the structure and the map of the code name what exists, in its real order."""

import re
import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[1]
PICTURE = (ROOT / "docs/maintainers/structure.svg").read_text()
LABELS = re.findall(r'class="(package|type)">([\w.]+)<', PICTURE)


def test_the_packages_are_in_the_order_of_their_layers():
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())
    layers = " | ".join(settings["tool"]["importlinter"]["contracts"][0]["layers"]).split(" | ")
    table = (ROOT / "CONTRIBUTING.md").read_text().partition("| Package |")[2].partition("\n\n")[0]
    mapped = re.findall(r"^\| `(\w+)`", table, re.MULTILINE)
    assert mapped == [
        name for name in layers if name in mapped or (ROOT / "chaosd" / name).is_dir()
    ]
    assert [name for _, name in LABELS[: len(mapped)]] == mapped


def test_each_type_is_in_the_package_that_the_picture_shows():
    for kind, name in LABELS:
        if kind == "package":
            folder = ROOT.joinpath("chaosd", *name.split("."))
        else:
            sources = (file.read_text() for file in folder.rglob("*.py"))
            assert any(f"\nclass {name}(" in source for source in sources), name
