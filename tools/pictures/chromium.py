"""The browser: the Chromium of the system, never one that was downloaded."""

import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from playwright.sync_api import Browser, sync_playwright

NAMES = ("chromium", "chromium-browser", "google-chrome")
MISSING = (
    "NO BROWSER: install Chromium (Debian, Ubuntu: apt-get install chromium), or say where one is"
    " by CHROMIUM=/path/to/it"
)


def chromium(environ: Mapping[str, str] = os.environ) -> str | None:
    """Return the browser's path: from CHROMIUM if set, else from PATH. None if not found."""
    configured = environ.get("CHROMIUM")
    path = environ.get("PATH")
    paths = (shutil.which(name, path=path) for name in ([configured] if configured else NAMES))
    return next(filter(None, paths), None)


@contextmanager
def running(executable: str) -> Iterator[Browser]:
    """Run a headless browser for the duration of the block."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=executable)
        try:
            yield browser
        finally:
            browser.close()
