"""Follow every link of the status page, as a reader would."""

from collections.abc import Iterator

import httpx

from tests.daemon.reading import Page
from tests.daemon.served import HTML, Served

_REFERENCES = (("a", "href"), ("link", "href"), ("script", "src"), ("form", "action"))
_DEAD_ENDS = ("There are no workloads", "No workload is in this group", "No finding of the rules")
"""What a page says if it answers, but doesn't have what the link promised."""


def crawl(daemon: Served, *, with_calendar: bool = False) -> tuple[dict[str, Page], list[str]]:
    """Return each page that can be reached from the first, and each link that leads nowhere.

    The links of the manual, and those to the calendar's other years, aren't followed further. A
    calendar takes seconds to compute, and its links don't depend on kills.
    """
    pages: dict[str, Page] = {}
    answers: dict[str, httpx.Response] = {}
    broken = []
    links = [("", daemon.client.base_url.join("/"))]
    for source, url in links:
        address = url.raw_path.decode()
        if address.startswith("/calendar") and not with_calendar:
            continue
        if address not in answers:
            answer = daemon.client.get(address, headers=HTML, follow_redirects=True)
            answers[address] = answer
            if answer.headers["content-type"].startswith("text/html"):
                pages[address] = Page(answer.text)
                if not address.startswith(("/docs/", "/calendar?from=")):
                    references = _list_references(pages[address])
                    links += ((address, answer.url.join(it)) for it in references)
        if problem := _find_problem(answers[address], pages.get(address), url.fragment):
            broken.append(f"{source} -> {address}#{url.fragment}: {problem}")
    return pages, sorted(set(broken))


def _list_references(page: Page) -> Iterator[str]:
    return (element[name] for tag, name in _REFERENCES for element in page.all(tag))


def _find_problem(answer: httpx.Response, page: Page | None, fragment: str) -> str | None:
    if answer.status_code != 200:
        return f"status {answer.status_code}"
    if page is None:
        return None
    if fragment and fragment not in {attributes.get("id") for _, attributes in page.elements}:
        return "no such anchor"
    return next((words for words in _DEAD_ENDS if words in page.words), None)
