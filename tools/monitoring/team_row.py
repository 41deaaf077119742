"""The row of the dashboard Resilience that follows the chosen namespaces and owners."""

from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.fleet.report import COMMON_FAILURES
from chaosd.evidence.weakness_table import LOSES_DATA
from tools.monitoring.build import GREEN, GREY, ORANGE, RED, TRANSPARENT, PanelInfo, Row
from tools.monitoring.kills import FAILURE_NAMES
from tools.monitoring.promql import aggregate, named, selector
from tools.monitoring.report_row import NOT_SURVIVED, STATUSES
from tools.monitoring.resilience_queries import CAUSES, OWNED, WORKLOAD
from tools.monitoring.tables import Field, list_panel, matching, value_of, words

_COUNTS = PanelInfo(
    "Services by status",
    "How many services of the chosen namespaces and owners have each status, as in the first line "
    "of `chaosd report --owner NAME`.",
    width=7,
    height=8,
)
_CAUSES = PanelInfo(
    "Causes",
    "What the chosen namespaces and owners should fix, worst first. `chaosd report --owner NAME` "
    "also has the settings that are right for these services.",
    width=17,
    height=8,
)
_SERVICES = PanelInfo(
    "Services",
    "Which service survived which failure in the last 90 days, worst first. Recovered means that "
    "it was Ready again, but chaosd couldn't confirm that it kept working. Hover over a cell to "
    "read it all.",
    width=24,
    height=11,
)
_NO_SERVICES = "No service is listed."
_STATUS_OF_ONE = {
    **STATUSES,
    ServiceStatus.NEEDS_FIX: ("needs a fix", RED),
    ServiceStatus.CHANGED: ("awaits a retest", ORANGE),
}
_RESULT_COLOURS = (
    matching(".*failed [0-9,]+ of [0-9,]+(, fails sometimes)?(;.*)?", RED),
    matching(".*(recovered|not measured|fixed since|forgiven).*", GREY),
    matching(".*survived.*", GREEN),
    matching(".*", TRANSPARENT),
)


def _result(label: str, title: str, width: int = 130) -> Field:
    return Field(label, title, width, mappings=_RESULT_COLOURS, is_filled=True)


def _count_by_cause(*matchers: str) -> str:
    labels = "namespace, owner, cause, failed"
    return f"sum by (cause) ({aggregate('max', labels, 'owner_cause_services', OWNED, *matchers)})"


# During a takeover, two leaders can report one service with different labels.
_ROWS = f"bottomk by ({WORKLOAD}) (1, {selector('service_rank', OWNED)})"
_AFFECTED = _count_by_cause()
_FAILED = _count_by_cause('failed="true"')
_LOST_DATA = _count_by_cause(f'cause="{LOSES_DATA}"')
_SEVERITY = f"0 * {_LOST_DATA} + 2 or 0 * {_FAILED} + 1 or 0 * {_AFFECTED}"
TEAM = Row(
    "The chosen namespaces and owners",
    (
        list_panel(
            _COUNTS,
            [f"count by (status) ({_ROWS})"],
            (Field("Value", "Services", 90), Field("status", "Status", mappings=words(STATUSES))),
            order=("-Value",),
            empty=_NO_SERVICES,
        ),
        list_panel(
            _CAUSES,
            [
                f"{_AFFECTED} + on (cause) group_left (title, fix) 0 * {CAUSES}",
                f"{_FAILED} or 0 * {_AFFECTED}",
                _SEVERITY,
            ],
            (
                Field("title", "Cause", 280),
                Field(value_of("A"), "Services", 90),
                NOT_SURVIVED,
                Field("fix", "Suggested fix"),
            ),
            order=(f"-{value_of('C')}", f"-{value_of('A')}", "cause"),
            empty="No cause is listed. Check how many of these services were tested at all.",
        ),
        list_panel(
            _SERVICES,
            [named(_ROWS)],
            (
                Field("name", "Service", 250),
                Field("owner", "Owner", 100),
                Field("chart", "Chart", 110),
                Field("status", "Status", 125, mappings=words(_STATUS_OF_ONE)),
                Field("why", "Why"),
                *(_result(kind, FAILURE_NAMES[kind].capitalize()) for kind in COMMON_FAILURES),
                _result("other_failures", "Other tests", 180),
            ),
            order=("Value",),
            empty=_NO_SERVICES,
        ),
    ),
)
