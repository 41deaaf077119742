"""Pictures are those that `make pictures` takes, small, and shown somewhere."""

from tools.pictures.__main__ import OF_THE_DEMO, OF_THE_FLEET
from tools.pictures.chromium import chromium
from tools.pictures.files import FOLDER, ROOT

KILOBYTES = 300
PAGES = (*OF_THE_DEMO, *OF_THE_FLEET)
NAMES = {f"{item.name}.png" for item in PAGES} | {"dashboard.png", "resilience.png"}


def test_exactly_the_expected_pictures_exist() -> None:
    """A picture that nothing takes any more would show a page that is gone."""
    assert {path.name for path in FOLDER.iterdir()} == NAMES, "run `make pictures`"


def test_each_is_small() -> None:
    """They are in the repository, and loaded by whoever reads the README."""
    heavy = [path.name for path in FOLDER.iterdir() if path.stat().st_size > KILOBYTES * 1024]
    assert heavy == []


def test_each_is_shown() -> None:
    """In the README or a page of docs."""
    pages = [ROOT / "README.md", *(ROOT / "docs").glob("*.md")]
    text = "".join(page.read_text() for page in pages)
    assert [name for name in sorted(NAMES) if f"pictures/{name}" not in text] == []


def test_a_browser_can_be_named() -> None:
    """By CHROMIUM, which must be a program; else it is looked for on the PATH."""
    assert chromium({"PATH": "/bin", "CHROMIUM": "/bin/sh"}) == "/bin/sh"
    assert chromium({"PATH": "/bin", "CHROMIUM": "/nowhere/chromium"}) is None
    assert chromium({"PATH": "/nowhere"}) is None
