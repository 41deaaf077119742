"""Renders the home page and the page of one kill."""

from datetime import datetime

from chaosd.kill.admission import Conditions
from chaosd.outputs.pages.axis import Axis
from chaosd.outputs.pages.page import configmap, html
from chaosd.outputs.pages.recent import Killed, describe_recent
from chaosd.outputs.pages.sequel import Sequel
from chaosd.outputs.pages.story import Story
from chaosd.outputs.status import KillView, Status, StatusInputs
from chaosd.outputs.status import status as status_of
from tests.daemon.reading import Page
from tests.ledger.ledgers import LEADER, configuration, led
from tests.ledger.ledgers import NOW as LEDGERS_NOW
from tests.outputs.stories import LATER

AROUND = Conditions(now=LEDGERS_NOW)
HERE = StatusInputs(holder=LEADER.holder, halts_seen={("annotation", "drill"): LEDGERS_NOW})


def look(**changes: object) -> Status:
    """The status of one live policy, with some arguments changed."""
    given = {"ledger": led(), "configuration": configuration(), "conditions": AROUND, "known": HERE}
    return status_of(**{**given, **changes})  # type: ignore[arg-type]


def shown(template: str, now: datetime, root: str = "./", **fields: object) -> Page:
    """A page, which is sound."""
    about = {"cluster": "", "version": "1", "configmap": configmap("chaosd"), "page": template}
    page = Page(html(template, now, "UTC", root, about | fields))
    assert page.wrong == []
    return page


def home(*kills: KillView, recent: list[Killed] | None = None, **changes: object) -> Page:
    """The first page of a status, with these kills."""
    status = look(**changes)
    return shown(
        "home.html",
        status.now,
        status=status,
        plan=None,
        plan_trouble="not yet",
        kills=kills,
        older_kill=None,
        recent=recent,
        recent_summary=describe_recent(recent) if recent else None,
    )


def page(story: Story) -> Page:
    axis = Axis.of(story.timeline)
    return shown(
        "kill.html", LATER, "../", story=story, axis=axis, has_policy=True, sequel=Sequel([], {})
    )
