"""The page Workloads for the simulated fleet, which has no web server."""

import shutil
from importlib.metadata import version
from pathlib import Path

from chaosd.evidence.fleet.report import Evidence
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.outputs.pages.page import html
from tools.pictures.files import ROOT

PAGE = "workloads.html"


def write_page(evidence: Evidence, folder: Path) -> str:
    """Write the page and its styles into a folder, and return the folder's address."""
    fields = {
        "cluster": "simulated fleet",
        "version": version("chaosd"),
        "page": PAGE,
        "matrix": lay_out(evidence, Selection()),
    }
    text = html(PAGE, evidence.now, evidence.timezone, "./", fields)
    (folder / PAGE).write_text(text, encoding="utf-8")
    shutil.copytree(ROOT / "chaosd/outputs/pages/static", folder / "static", dirs_exist_ok=True)
    return folder.as_uri()
