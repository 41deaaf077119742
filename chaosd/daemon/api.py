"""The answers of ``/api/v1``, which the pages use too. Methods raise HTTPException."""

import re
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from copy import copy
from datetime import datetime, timedelta
from http import HTTPStatus
from threading import BoundedSemaphore, Lock

from msgspec import Struct
from msgspec.structs import replace
from starlette.exceptions import HTTPException

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed, Forbidden
from chaosd.config.model import Configuration
from chaosd.daemon.explain import Explanation, InvalidTargetError, TargetNotFoundError, explain
from chaosd.daemon.names import Names
from chaosd.daemon.openapi import Endpoint
from chaosd.daemon.queries import (
    MAX_LIMIT,
    TARGET_EXPECTED,
    BadQuery,
    DaysQuery,
    ExplainQuery,
    HistoryQuery,
    KillQuery,
    KillsQuery,
    NoQuery,
    ParameterError,
    PlanQuery,
    WindowsQuery,
    WorkloadsQuery,
    unknown_policy,
)
from chaosd.daemon.was_it_chaosd import was_it_chaosd
from chaosd.daemon.wiring import Connection
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.recent_assessments import RecentAssessments
from chaosd.evidence.fleet.report import Evidence
from chaosd.evidence.past_freeze import summarize_freeze
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.evidence.wording.history_answer import JudgedAnswer, judge_kills
from chaosd.findings import Risks
from chaosd.history.answer import Question, read_known
from chaosd.history.days import Days, count_days
from chaosd.history.gaps import EPOCH
from chaosd.history.records import HistoryUnreadable, Kill
from chaosd.history.revision import revision_of
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Context
from chaosd.kill.forecast import Forecast, quick_forecast
from chaosd.kill.survey import is_idle
from chaosd.ledger.ledger import UNKNOWN, Ledger, Revision
from chaosd.outputs.pages.agenda import Agenda, PolicyAgenda
from chaosd.outputs.pages.matrix import Selection, select_evidence
from chaosd.outputs.pages.sequel import FollowUp
from chaosd.outputs.pages.story import Story, story_of_intent, story_of_kill
from chaosd.outputs.status import KillView, PolicyNow, Status, current_status, kills
from chaosd.risks.evidence import read_evidence
from chaosd.risks.next_tests import Inquiry
from chaosd.text import as_sentence
from chaosd.victims.workloads import read_workload

_KILL_ID = re.compile("[0-9a-f]{20}")
_NO_KILL_ID = "That is not the id of a kill, which has 20 hexadecimal digits. Was the link cut off?"
_NO_SUCH_KILL = (
    "There is no record of this kill. chaosd keeps each kill for 90 days, and dry runs and refused"
    " attempts for 25 hours. The link may also be for another cluster."
)
_MAX_PODS_EXPLAINED = 20
_QUESTION_TIMEOUT = 20.0
"""Real seconds that one question may spend on requests to the API server."""
_OVERVIEW_TIMEOUT = 2.0
"""The same for the overview, which must say how to stop chaosd even if the API server hangs."""
MAX_QUESTIONS = 8
"""How many such questions may be answered or waiting. Each holds one of the server's threads."""
_BAD_QUERY = HTTPStatus.UNPROCESSABLE_ENTITY
_UNAVAILABLE = HTTPStatus.SERVICE_UNAVAILABLE
_MEMORY_ERRORS = (_BAD_QUERY, _UNAVAILABLE)
_CLUSTER_ERRORS = (_BAD_QUERY, HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.BAD_GATEWAY)


class Kills(Struct, frozen=True):
    """The newest of the ``total`` kills that match. The ledger keeps each for 25 hours."""

    now: datetime
    total: int
    kills: tuple[KillView, ...]


class Policies(Struct, frozen=True):
    """Each policy as it is now."""

    now: datetime
    policies: tuple[PolicyNow, ...]


class Api:
    """Answers from what this process knows. Only some of them need the API server."""

    def __init__(self, context: Context, connection: Connection) -> None:
        self._context = context
        self._connection = connection
        self.question = Lock()
        """Held while answering a question that needs the API server."""
        self.queue = BoundedSemaphore(MAX_QUESTIONS)
        self._turn: Connection | None = None  # only in a copy for one question
        self._forecast_lock = Lock()
        self._cached_forecast: tuple[object, Forecast] | None = None  # with its cache key
        self._days_lock = Lock()
        self._cached_days: tuple[object, Days] | None = None  # with its cache key
        self._cached_last: tuple[object, Kill | None] | None = None  # with its cache key

    def endpoints(self) -> list[Endpoint]:
        """List the endpoints, in the order of the documentation."""
        explain_errors = (*_CLUSTER_ERRORS, HTTPStatus.NOT_FOUND, _UNAVAILABLE)
        kill_errors = (*_CLUSTER_ERRORS, HTTPStatus.NOT_FOUND)
        days_errors = (*_CLUSTER_ERRORS, _UNAVAILABLE)
        return [
            Endpoint("status", "Can anything be killed now?", NoQuery, Status, self.status),
            Endpoint("policies", "Each policy", NoQuery, Policies, self.policies, [_UNAVAILABLE]),
            Endpoint("kills", "The last kills", KillsQuery, Kills, self.kills, _MEMORY_ERRORS),
            Endpoint("kill", "One kill", KillQuery, Story, self.kill, kill_errors),
            Endpoint("days", "Kills per day", DaysQuery, Days, self.days, days_errors),
            Endpoint("plan", "The next kills", PlanQuery, Forecast, self.plan, _MEMORY_ERRORS),
            Endpoint("windows", "Open times", WindowsQuery, Agenda, self.windows, _MEMORY_ERRORS),
            Endpoint(
                "explain", "Why not?", ExplainQuery, Explanation, self.explain, explain_errors
            ),
            Endpoint(
                "history",
                "Was it chaosd?",
                HistoryQuery,
                JudgedAnswer,
                self.history,
                _CLUSTER_ERRORS,
            ),
            Endpoint("risks", "What will break next", NoQuery, Risks, self.risks),
            Endpoint(
                "workloads",
                "What survives",
                WorkloadsQuery,
                Evidence,
                self.evidence,
                _CLUSTER_ERRORS,
            ),
        ]

    def status(self, _: NoQuery | None = None) -> Status:
        return current_status(self._context)

    def risks(self, _: NoQuery | None = None) -> Risks:
        return self._context.night.risks

    def policies(self, _: NoQuery | None = None) -> Policies:
        self.configuration()  # without one, an empty list would say that there is no policy
        status = self.status()
        return Policies(status.now, status.policies)

    def kills(self, query: KillsQuery) -> Kills:
        """The kills of the ledger that match, newest first."""
        matching = tuple(
            kill
            for kill in kills(self._ledger(), self.now)
            if query.policy in (None, kill.policy)
            and query.result in (None, kill.result)
            and query.verdict in (None, kill.verdict)
        )
        return Kills(self.now, len(matching), matching[: query.limit or None])

    def kill(self, query: KillQuery) -> Story:
        """One kill. Only one that has left the ledger needs the API server."""
        now = self.now
        ledger = self._ledger_or_empty()
        if (intent := ledger.find(query.id)) and (intent.dry_run or not intent.is_abridged):
            return story_of_intent(intent, now)
        if not _KILL_ID.fullmatch(query.id):
            raise HTTPException(HTTPStatus.NOT_FOUND, _NO_KILL_ID)
        with self._exclusive_connection() as connection:
            known = read_known(connection.history, ledger, now, self.zone, [query.id])
            kill = next((kill for kill in known.all() if kill.id == query.id), None)
        if kill is None:
            gaps = [as_sentence(gap) for gap in known.describe_gaps(EPOCH, now)]
            raise HTTPException(HTTPStatus.NOT_FOUND, " ".join([_NO_SUCH_KILL, *gaps[:3]]))
        return story_of_kill(kill, now)

    def follow_up(self, story: Story) -> FollowUp:
        """What has become of a kill's workloads, by all their kills and their present setups."""
        now, ledger = self.now, self._ledger_or_empty()
        workloads = set(story.kill.workloads if story.kill else ())
        to_fix = {name for fix in story.fixes for name in (fix.workload, fix.caller) if name}
        with self._exclusive_connection() as connection:
            known = read_known(connection.history, ledger, now, self.zone, workloads).all()
            kills = [kill for kill in known if workloads & {*kill.workloads}]
            reads = ClusterClient(connection.api)
            setups: dict[str, Revision] = {}
            for key in map(WorkloadKey.parse, to_fix):
                with suppress(Forbidden):
                    if key.namespace and (members := read_workload(reads, key)):
                        setups[str(key)] = revision_of(members.workload)
        assessments = RecentAssessments(kills, now)
        progress = {
            name: Progress(assessments[name], setups.get(name, UNKNOWN), ledger.withdrawals(name))
            for name in sorted(workloads)
            if name in assessments
        }
        stuck = StuckCallers(filter(None, map(summarize_freeze, kills)))
        return FollowUp(progress, stuck.in_revisions(setups))

    def last_stored_kill(self) -> Story | None:
        """The newest kill of the history; None if there is none, or it can't be read at once."""
        ledger = self._ledger_or_empty()
        # While the ledger has no kill, the answer changes only if one has passed through it.
        cache_key = ledger.began, ledger.pruned_until
        if self._cached_last is None or self._cached_last[0] != cache_key:
            try:
                history = self._connection.for_one_question(_OVERVIEW_TIMEOUT).history
                self._cached_last = cache_key, history.read_newest()
            except CallFailed, HistoryUnreadable:
                return None
        kill = self._cached_last[1]
        return story_of_kill(kill, self.now) if kill else None

    def plan(self, query: PlanQuery) -> Forecast:
        """The part of the forecast that is asked for."""
        forecast = self._forecast()
        until = min(forecast.until, forecast.now + timedelta(days=query.days))
        planned = tuple(kill for kill in forecast.kills if kill.at <= until)
        limit = query.limit or PlanQuery().limit
        more = len(planned) > limit
        return replace(forecast, until=until, kills=planned[:limit], more=more)

    def _forecast(self) -> Forecast:
        """Return the forecast, which is cached for a minute or until its inputs change.

        With many workloads it is slow to compute. It has one kill more than a client can ask for,
        to show that there are more.
        """
        context = self._context
        configuration = self.configuration()
        now = self.now
        seed = context.known_seed(configuration)
        rates = {
            policy.name: context.refused.correct_rates(policy, surveyed)
            for policy in configuration.policies
            if (surveyed := context.plan.rates.get(policy.name)) is not None
        }
        ledger = self._ledger()
        surveys = context.work.surveys.copy()
        idle = {name for name, survey in surveys.items() if is_idle(survey.counts)} - rates.keys()
        cache_key = configuration, seed, rates, idle, ledger.revision, f"{now:%F %R}"
        with self._forecast_lock:
            if self._cached_forecast is None or self._cached_forecast[0] != cache_key:
                forecast = quick_forecast(
                    configuration, seed, rates, ledger, now, limit=MAX_LIMIT + 1, idle=idle
                )
                self._cached_forecast = cache_key, forecast
            return self._cached_forecast[1]

    def windows(self, query: WindowsQuery) -> Agenda:
        """When the windows of each policy, or of one, are open."""
        configuration = self.configuration()
        now = self.now
        if query.policy and configuration.policy(query.policy) is None:
            raise BadQuery([unknown_policy(query.policy, configuration)])
        start, end = query.time_range(now)
        policies = tuple(
            PolicyAgenda.of(policy, now, start, end)
            for policy in configuration.policies
            if query.policy in (None, policy.name)
        )
        return Agenda(now, start, end, configuration.windows.zone, policies)

    def days(self, query: DaysQuery) -> Days:
        """The kills per day. The history is read again each minute, or when the ledger has changed.
        Callers wait for each other, since they all get the same answer."""
        zone = self.configuration().windows.zone
        if not self._days_lock.acquire(timeout=_QUESTION_TIMEOUT):
            raise _busy()
        try:
            now = self.now
            ledger = self._ledger()
            cache_key = zone, ledger.revision, f"{now:%F %R}"
            if self._cached_days is None or self._cached_days[0] != cache_key:
                history = self._connection.for_one_question(_QUESTION_TIMEOUT).history
                known = read_known(history, ledger, now, zone)
                self._cached_days = cache_key, count_days(known, ledger, now)
            days = self._cached_days[1]
        except CallFailed as error:
            raise _unreachable(error) from None
        finally:
            self._days_lock.release()
        return days.of_policy(query.policy) if query.policy else days

    def explain(self, query: ExplainQuery) -> Explanation:
        """Explain why the target can or can't be killed."""
        configuration = self.configuration()
        ledger = self._ledger_or_empty()
        against = self.status().against
        forbidden = self._context.preflight.forbidden_namespaces
        with self._exclusive_connection() as connection:
            try:
                return explain(
                    query.target,
                    connection,
                    configuration,
                    ledger,
                    against,
                    forbidden,
                    _MAX_PODS_EXPLAINED,
                )
            except TargetNotFoundError as error:
                raise HTTPException(HTTPStatus.NOT_FOUND, str(error)) from None
            except InvalidTargetError as error:
                invalid = ParameterError("target", query.target, TARGET_EXPECTED)
                raise BadQuery([invalid], str(error)) from None

    def history(self, query: HistoryQuery) -> JudgedAnswer:
        """Say whether chaosd killed the target."""
        configuration = self._context.loaded.configuration
        now = self.now
        with self._exclusive_connection() as connection:
            question = Question.read(query.target, query.at, query.since, now, self.zone)
            question = question.paged(query.limit or question.limit, query.token)
            ledger = self._ledger_or_empty()
            answer = was_it_chaosd(query.target, question, connection, configuration, ledger, now)
        page_url = configuration.page_url if configuration else None
        return judge_kills(answer.linked(page_url), ledger, now)

    def evidence(self, query: WorkloadsQuery) -> Evidence:
        """What kills have shown of each workload, or of those in the target."""
        ledger = self._ledger_or_empty()
        configuration = self._context.loaded.configuration
        with self._exclusive_connection() as connection:
            forbidden = self._context.preflight.forbidden_namespaces
            place = Names(connection, configuration, ledger).place_of_workloads(query.target)
            evidence = read_evidence(
                connection.api,
                connection.namespace,
                connection.history,
                ledger,
                configuration,
                place,
                Inquiry(_QUESTION_TIMEOUT, connection.guards, forbidden),
            )
        return select_evidence(evidence, Selection(query.owner, show=query.show, group=query.group))

    @contextmanager
    def as_one_question(self) -> Iterator[Api]:
        """Provide a copy whose answers share one turn, and read each object once."""
        with self._take_turn() as connection:
            api = copy(self)
            api._turn = connection
            yield api

    @contextmanager
    def _exclusive_connection(self) -> Iterator[Connection]:
        """Provide the connection to one question at a time, and map its errors to HTTP."""
        with nullcontext(self._turn) if self._turn else self._take_turn() as connection:
            try:
                yield connection
            except ValueError as error:
                raise HTTPException(_BAD_QUERY, str(error)) from None
            except CallFailed as error:
                raise _unreachable(error) from None

    @contextmanager
    def _take_turn(self) -> Iterator[Connection]:
        if not self.queue.acquire(blocking=False):
            raise _busy()
        # A browser that is clicked twice drops the first request, but that is still answered.
        if not self.question.acquire(timeout=_QUESTION_TIMEOUT):
            self.queue.release()
            raise _busy()
        try:
            yield self._connection.for_one_question(_QUESTION_TIMEOUT)
        finally:
            self.question.release()
            self.queue.release()

    @property
    def now(self) -> datetime:
        return self._context.clock.now()

    @property
    def zone(self) -> str:
        configuration = self._context.loaded.configuration
        return configuration.windows.zone if configuration else "UTC"

    def configuration(self) -> Configuration:
        """The newest valid configuration."""
        configuration = self._context.loaded.configuration
        if configuration is None:
            raise HTTPException(_UNAVAILABLE, "no valid configuration was loaded")
        return configuration

    def _ledger(self) -> Ledger:
        page = self._context.current
        if page is None:
            raise HTTPException(_UNAVAILABLE, self._context.observer.ledger_error)
        return page.ledger

    def _ledger_or_empty(self) -> Ledger:
        page = self._context.current
        return page.ledger if page else Ledger()


def _busy() -> HTTPException:
    detail = "busy with another request: try again"
    return HTTPException(HTTPStatus.TOO_MANY_REQUESTS, detail, {"Retry-After": "1"})


def _unreachable(error: CallFailed) -> HTTPException:
    return HTTPException(HTTPStatus.BAD_GATEWAY, f"a request to the API server failed: {error}")
