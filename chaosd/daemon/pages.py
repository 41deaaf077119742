"""The HTML pages, built from the answers of the API."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import date
from http import HTTPStatus
from importlib.metadata import version
from typing import Any
from urllib.parse import urlencode
from zoneinfo import ZoneInfo

from msgspec.structs import replace
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, RedirectResponse, Response
from starlette.routing import BaseRoute, Mount, Route
from starlette.staticfiles import StaticFiles

from chaosd.config.model import Policy
from chaosd.daemon.api import Api
from chaosd.daemon.queries import (
    MAX_LIMIT,
    MAX_TARGET,
    YEARS,
    CalendarQuery,
    DaysQuery,
    ExplainQuery,
    HistoryQuery,
    KillQuery,
    KillsQuery,
    PlanQuery,
    RisksQuery,
    read_query,
    unknown_policy,
)
from chaosd.daemon.workloads_page import WorkloadsPage
from chaosd.evidence.completeness import kills_being_measured
from chaosd.evidence.result import KillResult
from chaosd.evidence.wording.history_text import describe_answer
from chaosd.history.answer import Answer, Place, newest_kills
from chaosd.history.days import Days
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE
from chaosd.k8s.names import parse_name
from chaosd.kill.context import Context
from chaosd.kill.forecast import Forecast
from chaosd.outputs.pages.axis import Axis
from chaosd.outputs.pages.blackouts import list_blackouts
from chaosd.outputs.pages.calendar import MONTHS, add_months, twelve_months
from chaosd.outputs.pages.manual import render_manual
from chaosd.outputs.pages.matrix import Selection
from chaosd.outputs.pages.recent import describe_recent, recently_killed
from chaosd.outputs.pages.sequel import FollowUp, Sequel
from chaosd.outputs.pages.story import Story
from chaosd.outputs.status import current_status
from chaosd.text import as_sentence

# Most daemons serve no page.
lazy from chaosd.outputs.pages.page import configmap, html, status_text

_VARY = {"Vary": "Accept"}
_MAX_TIME_LENGTH = 100
_NAME_ERRORS = (HTTPStatus.NOT_FOUND, HTTPStatus.UNPROCESSABLE_ENTITY)


def wants_html(accept: str) -> bool:
    """Whether an Accept header asks for HTML by name, as browsers do and curl doesn't."""
    return "text/html" in accept.lower()


class Pages:
    """The pages of one process, whose own namespace is ``namespace``."""

    def __init__(self, api: Api, context: Context, namespace: str) -> None:
        self._api = api
        self._context = context
        self._namespace = namespace
        self._workloads_page = WorkloadsPage(api, context)

    def routes(self) -> list[BaseRoute]:
        return [
            Route("/", self._home),
            Route("/policies", self._policies),
            Route("/policies/{name}", self._policy),
            Route("/kills/{id}", self._kill),
            Route("/calendar", self._calendar),
            Route("/risks", self._risks),
            Route("/workloads", self._workloads),
            Route("/why", self._why),
            Route("/docs/{name:path}", self._manual),
            Mount("/static", StaticFiles(packages=[("chaosd.outputs.pages", "static")])),
        ]

    def _home(self, request: Request) -> Response:
        """Show whether anything can be killed and how to stop it, then a summary of the rest."""
        status = current_status(self._context)
        if not wants_html(request.headers.get("accept", "")):
            return PlainTextResponse(status_text(status, self._namespace), headers=_VARY)
        fields: dict[str, Any] = {
            "status": status,
            **self._recent(),
            **self._last_and_next_kills(None),
        }
        # The ledger forgets a kill after 25 hours.
        has_kill = any(it.kill_result is not KillResult.NOT_KILLED for it in fields["kills"] or ())
        fields["older_kill"] = None if has_kill else self._api.last_stored_kill()
        return self._render("home.html", "./", fields, headers=_VARY)

    def _recent(self) -> dict[str, Any]:
        """The fields about who was killed in the last day; None if the ledger can't be read."""
        current = self._context.current
        if current is None:
            return {"recent": None}
        now = self._api.now
        measuring = kills_being_measured(current.ledger, now)
        kills = newest_kills(current.ledger).values()
        recent = recently_killed(kills, now, measuring, current.ledger.withdrawals)
        return {"recent": recent, "recent_summary": describe_recent(recent)}

    def _kill(self, request: Request) -> Response:
        """One kill, with its outcome, its timeline and what to fix."""
        story = self._api.kill(KillQuery(request.path_params["id"]))
        configuration = self._context.loaded.configuration
        fields = {
            "story": story,
            "sequel": Sequel.of(story, self._follow_up(story)),
            "axis": Axis.of(story.timeline),
            "has_policy": bool(configuration and configuration.policy(story.policy)),
        }
        return self._render("kill.html", "../", fields)

    def _follow_up(self, story: Story) -> FollowUp:
        """Only a final page reads the history, because the others are fetched again and again."""
        if story.kill and story.is_final:
            with suppress(HTTPException):  # the result must show without the API server too
                return self._api.follow_up(story)
        return FollowUp()

    def _risks(self, request: Request) -> Response:
        query = read_query(RisksQuery, request.query_params)
        return self._render("risks.html", "./", {"risks": self._api.risks(), "query": query})

    def _workloads(self, request: Request) -> Response:
        matrix = self._workloads_page.lay_out(request.query_params)
        target, evidence = matrix.selection.target or "", matrix.evidence
        is_named = target.count("/") == 2 and matrix.selection == Selection(target=target)
        # A kill links to workloads that are gone, or are no services. Those have only a history.
        if is_named and not (evidence.workloads or evidence.unread):
            return RedirectResponse(f"why?{urlencode({'target': target})}", HTTPStatus.FOUND)
        return self._render("workloads.html", "./", {"matrix": matrix})

    def _policies(self, _: Request) -> Response:
        return self._render("policies.html", "./", {"status": self._api.status()})

    def _policy(self, request: Request) -> Response:
        """One policy, with all its reasons, its plan and its kills."""
        name = self._find_policy(request.path_params["name"]).name
        status = self._api.status()
        state = next((policy for policy in status.policies if policy.name == name), None)
        if state is None:  # the configuration has just changed
            raise HTTPException(HTTPStatus.NOT_FOUND)
        fields = {"status": status, "policy": state, **self._last_and_next_kills(name)}
        return self._render("policy.html", "../", fields)

    def _calendar(self, request: Request) -> Response:
        """Twelve months of windows and kills: by default, the first one is last month."""
        query = read_query(CalendarQuery, request.query_params)
        configuration = self._api.configuration()
        zone = configuration.windows.zone
        now = self._api.now
        today = now.astimezone(ZoneInfo(zone)).date()
        first = add_months(today, -1)
        if query.first_month:
            first = date.fromisoformat(f"{query.first_month}-01")
        policies = [self._find_policy(query.policy)] if query.policy else configuration.policies
        fields: dict[str, Any] = self._last_and_next_kills(query.policy)
        planned = [kill for kill in fields["plan"].kills if kill.at > now] if fields["plan"] else []
        counted: Days | None = None
        trouble = ""
        try:
            counted = self._api.days(DaysQuery(query.policy))
        except HTTPException as error:
            trouble = error.detail
        earlier = add_months(first, -MONTHS)
        later = add_months(first, MONTHS)
        fields |= {
            "months": twelve_months(first, policies, counted, planned, now, zone),
            "blackouts": list_blackouts(policies, now),
            "today": today,
            "counted": counted,
            "trouble": trouble,
            "policy": query.policy,
            "names": [policy.name for policy in configuration.policies],
            "earlier": earlier if earlier.year in YEARS else None,
            "later": later if later.year in YEARS else None,
        }
        return self._render("calendar.html", "./", fields)

    def _why(self, request: Request) -> Response:
        """What chaosd did to a target, or to anything, and why it can or can't be killed now."""
        parameters = request.query_params
        target = parameters.get("target", "").strip()
        at = parameters.get("at", "").strip()
        since = parameters.get("since", "").strip()
        fields: dict[str, Any] = {
            "target": target[:MAX_TARGET],
            "at": (at or (since and f"since {since}"))[:_MAX_TIME_LENGTH],
            "history_lines": [],
            "kills": (),
            "asked": {},
            "near": (),
            "nearest": None,
            "older": None,
            "explanation": None,
            "unexplained": "",
            "trouble": "",
        }
        try:
            question = read_query(HistoryQuery, parameters)
            with self._api.as_one_question() as api:
                history = api.history(question)
                fields |= _show_history(question, history, api)
                if history.known and not at:  # a past time has a history, but nothing to explain
                    fields |= _explain(history, api)
        except HTTPException as error:
            fields["trouble"] = error.detail
            return self._render("why.html", "./", fields, error.status_code)
        code = HTTPStatus.OK if history.known else HTTPStatus.NOT_FOUND
        return self._render("why.html", "./", fields, code)

    def _manual(self, request: Request) -> Response:
        name = request.path_params["name"] or "README.md"
        content = render_manual(name)
        if content is None:
            raise HTTPException(HTTPStatus.NOT_FOUND)
        return self._render("manual.html", _root_of(request), {"name": name, "content": content})

    def failure(
        self, request: Request, code: HTTPStatus, headers: Mapping[str, str], detail: str
    ) -> Response:
        """Render an error page."""
        fields = {"code": int(code), "phrase": code.phrase, "detail": detail}
        return self._render("failure.html", _root_of(request), fields, code, headers)

    def _find_policy(self, name: str) -> Policy:
        configuration = self._api.configuration()
        policy = configuration.policy(name)
        if policy is None:
            expected = unknown_policy(name, configuration).expected
            raise HTTPException(HTTPStatus.NOT_FOUND, f"no such policy: expected {expected}")
        return policy

    def _last_and_next_kills(self, policy: str | None) -> dict[str, Any]:
        """The fields of a page about the kills of one policy, or of all; None where unknown."""
        fields: dict[str, Any] = {"kills": None, "plan": None, "plan_trouble": ""}
        try:
            fields["kills"] = self._api.kills(KillsQuery(policy)).kills
            fields["plan"] = _plan_of(policy, self._api.plan(PlanQuery(limit=MAX_LIMIT)))
        except HTTPException as error:
            fields["plan_trouble"] = error.detail
        return fields

    def _render(
        self,
        template: str,
        root: str,
        fields: Mapping[str, Any],
        code: int = 200,
        headers: Mapping[str, str] | None = None,
    ) -> Response:
        configuration = self._context.loaded.configuration
        common = {
            "cluster": configuration.cluster if configuration else "",
            "configmap": configmap(self._namespace),
            "page": template,
            "version": version("chaosd"),
        }
        text = html(template, self._api.now, self._api.zone, root, {**common, **fields})
        return HTMLResponse(text, code, headers)


def _root_of(request: Request) -> str:
    """The address of the first page, relative to the one that was requested."""
    path: str = request.scope["path"]
    return "../" * path.lstrip("/").count("/") or "./"


def _show_history(question: HistoryQuery, history: Answer, api: Api) -> dict[str, Any]:
    """The fields that say whether chaosd killed a target."""
    asked = {"target": question.target, "at": question.at, "since": question.since}
    lines = describe_answer(history, api.now, api.zone)
    return {
        "asked": {name: text for name, text in asked.items() if text},
        "history_lines": [as_sentence(line) for line in lines],
        "kills": history.kills,
        "near": history.near,
        "nearest": history.nearest if history.known else None,
        "older": history.token,
    }


def _explain(history: Answer, api: Api) -> dict[str, Any]:
    """The fields that explain a target. A pod that was killed stands for its workload."""
    parsed = parse_name(history.target)
    targets = [history.target] if parsed.name else []  # not a namespace
    name = parsed.name or parsed.namespace
    owners = {owner for kill in history.kills for owner in _find_owners(name, kill)}
    if name and len(owners) == 1:
        targets += owners
    why = ""
    for target in targets:
        try:
            explanation = api.explain(ExplainQuery(target))
            return {"explanation": explanation, "is_unknown": api.status().can_kill is None}
        except HTTPException as error:
            if error.status_code not in _NAME_ERRORS:
                raise
            why = error.detail
    return {"unexplained": why}


def _find_owners(name: str, kill: Kill) -> Iterator[str]:
    """Yield the workloads of a kill that have this name, or lost a pod of this name."""
    if name == kill.node:
        yield f"{NODE}/{name}"
    place = Place(name=name)
    pods = {kill.workload: (kill.victim.rpartition("/")[2],), **kill.left, **kill.others}
    for workload in (*kill.workloads, *kill.left, *kill.affected):
        if place.has(workload, pods.get(workload, ())):
            yield workload


def _plan_of(policy: str | None, plan: Forecast) -> Forecast:
    """Filter the plan by policy. If the full plan was cut off, this one ends at the same time."""
    return replace(
        plan,
        until=plan.kills[-1].at if plan.more else plan.until,
        kills=tuple(kill for kill in plan.kills if policy in (None, kill.policy)),
        unknown={name: why for name, why in plan.unknown.items() if policy in (None, name)},
    )
