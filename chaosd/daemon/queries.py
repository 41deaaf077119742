"""The query parameters of the API and the pages, read with all their errors at once.

The description of a parameter says what is expected, in errors and in the OpenAPI document.
"""

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from http import HTTPStatus
from typing import Annotated, Any, Literal, get_args, get_origin

import msgspec
from msgspec import Meta, Struct, field
from starlette.datastructures import QueryParams
from starlette.exceptions import HTTPException

from chaosd.config.model import Configuration
from chaosd.history.answer import DEFAULT_LIMIT
from chaosd.kill.forecast import MAX_FORECAST_DAYS, MAX_FORECAST_KILLS
from chaosd.ledger.ledger import Result
from chaosd.outputs.pages.matrix import Rows

MAX_TARGET = 600
MAX_LIMIT = 1000
_MAX_ECHOED = 200
_MAX_POLICIES_NAMED = 10
YEARS = range(1971, 2199)
_DEFAULT_RANGE = timedelta(days=31)
_MAX_RANGE = timedelta(days=400)

_Policy = Annotated[str, Meta(max_length=63, description="the name of a policy")]
_Result = Annotated[Result, Meta(description=f"one of {', '.join(Result)}")]
_Verdicts = Literal["recovered", "notRecovered", "inconclusive", "forgiven"]
_Verdict = Annotated[_Verdicts, Meta(description=f"one of {', '.join(get_args(_Verdicts))}")]
_Limit = Annotated[
    int,
    Meta(
        ge=0,
        le=MAX_LIMIT,
        description=f"an integer from 0 to {MAX_LIMIT}; 0 is the same as leaving it out",
    ),
]
_Days = Annotated[
    int, Meta(ge=1, le=MAX_FORECAST_DAYS, description=f"an integer from 1 to {MAX_FORECAST_DAYS}")
]
_Instant = Annotated[
    datetime,
    Meta(tz=True, description="a time in RFC 3339, such as 2026-12-18T10:00:00Z (write + as %2B)"),
]
_Month = Annotated[
    str,
    Meta(
        pattern=r"^(19(7[1-9]|[89][0-9])|20[0-9]{2}|21([0-8][0-9]|9[0-8]))-(0[1-9]|1[0-2])$",
        description="a month from 1971-01 to 2198-12, such as 2026-12",
    ),
]
_Place = Annotated[
    str,
    Meta(
        max_length=MAX_TARGET,
        description="a namespace, workload, pod or node, such as shop/web, in"
        f" {MAX_TARGET} characters at most",
    ),
]
_Token = Annotated[str, Meta(max_length=100, description="the `continue` of the last answer")]
_Owner = Annotated[str, Meta(max_length=253, description="an owner, or - for no owner")]
_Group = Annotated[str, Meta(max_length=253, description="the code of a cause or an obstacle")]
_Rows = Annotated[Rows, Meta(description=f"one of {', '.join(Rows)}")]
TARGET_EXPECTED = (
    "namespace/Kind/name, namespace/pod-name, Node/NAME or Etcd/NAME, in"
    f" {MAX_TARGET} characters at most"
)


class NoQuery(Struct, frozen=True):
    """No parameters."""


class KillsQuery(Struct, frozen=True):
    """Which kills to list; without a ``limit``, all of them."""

    policy: _Policy | None = None
    result: _Result | None = None
    verdict: _Verdict | None = None
    limit: _Limit | None = None


class KillQuery(Struct, frozen=True):
    """Which kill to show."""

    id: Annotated[str, Meta(description="the id of a kill, as in the history")]


class DaysQuery(Struct, frozen=True):
    """Whose kills to count."""

    policy: _Policy | None = None


class PlanQuery(Struct, frozen=True):
    """How far to plan ahead, and how many kills to list."""

    days: _Days = MAX_FORECAST_DAYS
    limit: _Limit = MAX_FORECAST_KILLS


class WindowsQuery(Struct, frozen=True):
    """Whose windows to list, and for which time."""

    policy: _Policy | None = None
    start: _Instant | None = field(default=None, name="from")
    end: _Instant | None = field(default=None, name="until")

    def time_range(self, now: datetime) -> tuple[datetime, datetime]:
        """The time that is asked for, in UTC: 31 days from now by default. Raises BadQuery."""
        years = f"a year from {YEARS[0]} to {YEARS[-1]}"
        errors = [
            ParameterError(name, at.isoformat(), years)
            for name, at in (("from", self.start), ("until", self.end))
            if at is not None and at.year not in YEARS
        ]
        if errors:
            raise BadQuery(errors)
        start = self.start or (min(now, self.end - _DEFAULT_RANGE) if self.end else now)
        end = self.end or start + _DEFAULT_RANGE
        if not start < end <= start + _MAX_RANGE:
            expected = f"a time after `from`, {_MAX_RANGE.days} days later at most"
            raise BadQuery([ParameterError("until", end.isoformat(), expected)])
        return start.astimezone(UTC), end.astimezone(UTC)


class ExplainQuery(Struct, frozen=True):
    """What to explain."""

    target: Annotated[str, Meta(max_length=MAX_TARGET, description=TARGET_EXPECTED)]


class HistoryQuery(Struct, frozen=True):
    """Whose history to search, and for which time."""

    target: _Place = ""
    at: Annotated[str, Meta(description="a time or a day, such as 14:05 or yesterday")] = ""
    since: Annotated[str, Meta(description="a duration or a time, in place of `at`")] = ""
    limit: _Limit = DEFAULT_LIMIT
    token: _Token = field(default="", name="continue")


class WorkloadsQuery(Struct, frozen=True):
    """Which workloads to report on. ``show`` and ``group`` narrow the list, but not the counts."""

    target: _Place = ""
    owner: _Owner | None = None
    show: _Rows = Rows.ALL
    group: _Group | None = None


class RisksQuery(Struct, frozen=True):
    """Which findings to show."""

    rule: Annotated[str, Meta(max_length=63, description="the code of a rule")] = ""
    target: Annotated[str, Meta(max_length=MAX_TARGET, description="a name or an owner")] = ""


class CalendarQuery(Struct, frozen=True):
    """Whose calendar to show, and the first of its twelve months."""

    policy: _Policy | None = None
    first_month: _Month | None = field(default=None, name="from")


class ParameterError(Struct, frozen=True):
    """A query parameter that is wrong: what was given, and what was expected."""

    parameter: str
    given: str
    expected: str


class BadQuery(HTTPException):
    """A query that has ``errors``."""

    def __init__(self, errors: Iterable[ParameterError], detail: str | None = None) -> None:
        self.errors = tuple(
            msgspec.structs.replace(error, given=error.given[:_MAX_ECHOED]) for error in errors
        )
        sentences = (f"{error.parameter}: expected {error.expected}" for error in self.errors)
        super().__init__(HTTPStatus.UNPROCESSABLE_ENTITY, detail or "; ".join(sentences))


def read_query[Query: Struct](query_type: type[Query], parameters: QueryParams) -> Query:
    """Read a query. Empty and unknown parameters are ignored. Raises BadQuery."""
    values: dict[str, Any] = {}
    errors: list[ParameterError] = []
    for declared in msgspec.structs.fields(query_type):
        name = declared.encode_name
        value_type = without_none(declared.type)
        expected = value_type.__metadata__[0].description
        texts = [text.strip() for text in parameters.getlist(name) if text.strip()]
        if len(texts) > 1:
            errors.append(ParameterError(name, f"{len(texts)} times", "it once"))
        elif texts:
            (text,) = texts
            try:
                values[declared.name] = msgspec.convert(text, value_type, strict=False)
            except msgspec.ValidationError:
                errors.append(ParameterError(name, text, expected))
        elif declared.required:
            errors.append(ParameterError(name, "", expected))
    if errors:
        raise BadQuery(errors)
    return query_type(**values)


def without_none(parameter_type: Any) -> Any:
    """Strip ``| None`` from the type of a parameter."""
    annotated = (choice for choice in get_args(parameter_type) if get_origin(choice) is Annotated)
    return next(annotated, parameter_type)


def unknown_policy(name: str, configuration: Configuration) -> ParameterError:
    """The error of naming a policy that the configuration doesn't have."""
    names = [policy.name for policy in configuration.policies]
    others = len(names) - _MAX_POLICIES_NAMED
    listed = ", ".join(names[:_MAX_POLICIES_NAMED]) + (f" and {others} more" if others > 0 else "")
    expected = f"one of the policies {listed}" if names else "none, as there are no policies"
    return ParameterError("policy", name, expected)
