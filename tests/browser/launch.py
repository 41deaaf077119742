"""Starts Chromium without the parts that no page sees."""

from collections.abc import Iterator
from contextlib import closing, contextmanager

from playwright.sync_api import Browser, sync_playwright

_DISABLED_FEATURES = (
    # Each context has a window, also when headless. Its address bar and its spare renderer cost as
    # much CPU as the page.
    "InitialWebUI",
    "PreloadTopChromeWebUI",
    "SpareRendererForSitePerProcess",
    "WebUIOmniboxAimPopup",
    "WebUIOmniboxFullPopup",
    "WebUIOmniboxPopup",
    "WebUIReloadButton",
    # This list replaces Playwright's, so it repeats what matters here.
    "AvoidUnnecessaryBeforeUnloadCheckSync",
    "DestroyProfileOnBrowserClose",
    "HttpsUpgrades",
    "LensOverlay",
    "MediaRouter",
    "NetworkTimeServiceQuerying",
    "OptimizationHints",
    "PaintHolding",
    "Translate",
)


@contextmanager
def lean_browser(executable: str) -> Iterator[Browser]:
    """Run a headless browser for the duration of the block."""
    flags = ["--disable-gpu", f"--disable-features={','.join(_DISABLED_FEATURES)}"]
    with (
        sync_playwright() as playwright,
        closing(playwright.chromium.launch(executable_path=executable, args=flags)) as browser,
    ):
        yield browser
