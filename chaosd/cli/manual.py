"""Find the pages of the manual."""

from pathlib import Path


def find_manual() -> Path:
    """Return the manual's folder: inside an installed package, or beside that of a checkout."""
    package = Path(__file__).parent.parent
    installed = package / "docs"
    return installed if installed.is_dir() else package.parent / "docs"
