"""Builds the documentation site into build/site/html, and fails if a link leads nowhere.

The site has the pages that zensical.toml names, and every file that can be reached from them by
links, in the same folders as in the repository. So links work on GitHub and on the site alike.
"""

import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SETTINGS = Path(__file__).with_name("zensical.toml")
SITE = ROOT / "build" / "site"
MOVED_PAGES: dict[str, str] = tomllib.loads(SETTINGS.with_name("moved_pages.toml").read_text())
PAGE_NAME = re.compile(r'"([\w/-]+\.md)"')
LINK = re.compile(r"""(?:\]\(|(?:src|srcset|href)=")(?!\w+:|#)([^)#"\s]+)""")


def reachable() -> tuple[set[Path], list[str]]:
    """Return the files of the site, and the problems with its links."""
    files: set[Path] = set()
    problems = []
    names = PAGE_NAME.findall(SETTINGS.read_text())
    links = [(SETTINGS, ROOT / name) for name in names]
    while links:
        page, target = links.pop()
        if not target.is_file():
            problems.append(f"{page.relative_to(ROOT)}: there is no file {target}")
        elif target not in files:
            files.add(target)
            if target.suffix == ".md":
                names = LINK.findall(target.read_text(encoding="utf-8"))
                links += [(target, (target.parent / name).resolve()) for name in names]
    unlinked = {*(ROOT / "docs").rglob("*.md")} - files
    problems += [f"{page.relative_to(ROOT)}: no page links to it" for page in sorted(unlinked)]
    return files, problems


def write_redirects(folder: Path) -> None:
    """Send the readers of each moved page to its new place, in the site's built ``docs``."""
    for old, new in MOVED_PAGES.items():
        page, _, anchor = new.partition("#")
        url = f"../{page.removesuffix('.md')}/" + (f"#{anchor}" if anchor else "")
        file = folder / old.removesuffix(".md") / "index.html"
        file.parent.mkdir(parents=True, exist_ok=True)
        refresh = f'<meta http-equiv="refresh" content="0; url={url}">'
        file.write_text(f'<!doctype html>{refresh}<a href="{url}">This page has moved.</a>\n')


def main() -> int:
    """Copy the files and build the site with zensical, which also checks link anchors."""
    files, problems = reachable()
    if problems:
        sys.stderr.write("\n".join([*problems, ""]))
        return 1
    shutil.rmtree(SITE, ignore_errors=True)
    for file in files:
        copy = SITE / "pages" / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)
    shutil.copy(SETTINGS, SITE)
    command = [sys.executable, "-m", "zensical", "build", "--strict"]
    status = subprocess.run(command, cwd=SITE, check=False).returncode
    write_redirects(SITE / "html" / "docs")
    return status


if __name__ == "__main__":
    sys.exit(main())
