"""Write one test's result as JUnit XML, which CI systems show."""

import re
from collections.abc import Sequence
from datetime import datetime
from xml.etree import ElementTree

from msgspec import Struct

from chaosd.evidence.result import JUnitKind

_NOT_XML = re.compile("[^\t\n\x20-\x7e\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Characters that XML 1.0 can't hold even when escaped, and those that steer a terminal."""


class Case(Struct, frozen=True):
    """One test. ``problem`` names the element that says why it didn't pass; None if it did."""

    group: str
    name: str
    began: datetime
    seconds: float
    problem: JUnitKind | None
    message: str
    details: Sequence[str] = ()


def render_junit(case: Case) -> str:
    """Return a document with one suite of one test. It is ASCII, so any locale can print it."""
    seconds = f"{max(0.0, case.seconds):.1f}"
    totals = {
        "tests": "1",
        "failures": str(int(case.problem == "failure")),
        "errors": str(int(case.problem == "error")),
        "time": seconds,
    }
    root = ElementTree.Element("testsuites", totals)
    suite = ElementTree.SubElement(root, "testsuite", totals, name="chaosd")
    suite.set("skipped", str(int(case.problem == "skipped")))
    suite.set("timestamp", f"{case.began:%Y-%m-%dT%H:%M:%S}")
    test = ElementTree.SubElement(
        suite, "testcase", classname=_clean(case.group), name=_clean(case.name), time=seconds
    )
    text = _clean("\n".join((case.message, *case.details)))
    if case.problem:
        ElementTree.SubElement(test, case.problem, message=_clean(case.message)).text = text
    ElementTree.SubElement(test, "system-out").text = text
    ElementTree.indent(root)
    body = ElementTree.tostring(root, encoding="us-ascii").decode()
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{body}'


def _clean(text: str) -> str:
    return _NOT_XML.sub("\ufffd", text)
