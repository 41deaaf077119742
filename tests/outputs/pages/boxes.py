"""What a person copies from a page: each whole box, and the command that follows it."""

from collections.abc import Sequence
from typing import NamedTuple

from chaosd.daemon.queries import RisksQuery
from chaosd.evidence.fleet.report import Evidence, Running, judge_workloads
from chaosd.findings import Finding, Risks
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.risks.evidence import weaknesses
from chaosd.risks.scan import count_findings
from tests.daemon.reading import Page
from tests.evidence.kills import NOW, OLD
from tests.outputs.rendering import shown


class Copied(NamedTuple):
    """A box and its command. Either may come without the other."""

    box: str | None
    command: str | None


def copy_from(page: Page) -> list[Copied]:
    copied: list[Copied] = []
    for tag, attributes, words in page.contents:
        if tag == "pre":
            copied.append(Copied(words, None))
        elif tag == "code" and attributes.get("class") == "command":
            box = copied.pop().box if words.endswith((".yaml", "--type merge")) else None
            copied.append(Copied(box, words))
    return copied


def as_scanned(findings: Sequence[Finding]) -> Risks:
    """What the nightly scan keeps of these findings."""
    counts, worst, more = count_findings(findings)
    return Risks(NOW, counts, tuple(worst), more)


def risks_page(risks: Risks, **query: str) -> Page:
    return shown("risks.html", NOW, risks=risks, query=RisksQuery(**query))


def report_on(risks: Risks, workload: str) -> Evidence:
    """The report on a workload that has these risks, and was never killed."""
    nightly = weaknesses(risks, [workload])
    return judge_workloads(Running({workload: OLD}, nightly=nightly, findings=risks.worst), (), NOW)


def workload_page(risks: Risks, workload: str) -> Page:
    matrix = lay_out(report_on(risks, workload), Selection(target=workload))
    return shown("workloads.html", NOW, matrix=matrix)
