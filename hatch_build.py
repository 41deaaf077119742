"""Adds the manual to the wheel, because chaosd's messages cite its pages."""

import re
import shutil
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

_LINK = re.compile(r"!?\[(?P<text>(?:[^][]|\[\])*)\]\((?!\w+:)(?P<path>[^)#\s]+)[^)]*\)")
_PICTURE = re.compile(r'<picture>.*?\bsrc="(?P<path>[^"]+)".*?</picture>', re.DOTALL)


def _without_dead_links(page: Path, root: Path) -> str:
    """Read a page, and turn its links to files that the wheel lacks into their paths."""

    def rewrite(link: re.Match[str]) -> str:
        target = (page.parent / link["path"]).resolve().relative_to(root)
        if target.is_relative_to("docs") and target.suffix == ".md":
            return link[0]
        return f"{link['text']} (`{target.as_posix()}` in chaosd's repository)"

    text = _PICTURE.sub(r"![A picture](\g<path>)", page.read_text(encoding="utf-8"))
    return _LINK.sub(rewrite, text)


class ManualHook(BuildHookInterface):
    """Copies the pages of ``docs`` to ``chaosd/docs``."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Write the pages to a temporary folder, and include that."""
        self._folder = Path(tempfile.mkdtemp())
        if version == "editable":  # it uses the checkout's own pages
            return
        root = Path(self.root).resolve()
        for page in root.glob("docs/**/*.md"):
            copy = self._folder / page.relative_to(root)
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(_without_dead_links(page, root), encoding="utf-8")
        build_data["force_include"][str(self._folder / "docs")] = "chaosd/docs"

    def finalize(self, *_: object) -> None:
        """Remove the temporary folder."""
        shutil.rmtree(self._folder)
