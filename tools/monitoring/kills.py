"""Kills by name: the table of recent kills, and the annotation that marks them."""

from chaosd.evidence.result import FAILURES, KillResult
from chaosd.evidence.wording.account import WORDS
from chaosd.history.kinds import nouns
from chaosd.ledger.failure_kind import FailureKind
from tools.monitoring.build import BLUE, GREEN, GREY, LIGHT_BLUE, ORANGE, PURPLE, RED, PanelInfo
from tools.monitoring.promql import CLUSTER, VICTIMS, join, named, replace, selector
from tools.monitoring.tables import TEXT, Field, list_panel, matching, value_of, words

FAILURE_NAMES = {str(kind): nouns(kind)[0] for kind in FailureKind}


def annotation(labels: str) -> dict[str, object]:
    """Build the fields of an annotation that marks the kills with these labels.

    Grafana makes one mark of each series, at the time in its value. It rounds the end of the range
    down to a step, which can be a week, and a kill is scraped only after it happened. So each step
    looks a week ahead, and the values are cut to the range afterwards.
    """
    series = selector("kill_timestamp_seconds", labels)
    return {
        "expr": f"1000 * max by (kill_id, policy, victim) (last_over_time({series}[7d] offset -7d))"
        " >= $__from <= $__to",
        "step": "1h",
        "useValueForTime": True,
        "titleFormat": "{{victim}} was killed by chaosd",
        "textFormat": "Policy {{policy}}, kill {{kill_id}}",
        "tagKeys": "policy",
    }


ROW = "kill_id, namespace, workload_type, workload"
"""chaosd has a series for each kill and each workload that it hit."""
_DETAILS = f"{ROW}, victim, failure, state, outcome, problem, fix, result, cost, next_step"


def _outcomes(*matchers: str) -> str:
    return selector("kill_outcome_timestamp_seconds", VICTIMS, *matchers)


def _in_range(series: str, by: str = ROW) -> str:
    return f"max by ({by}) (max_over_time({series}[$__range]))"


def _times(*matchers: str) -> str:
    return _in_range(selector("kill_timestamp_seconds", VICTIMS, *matchers))


def _listed_times() -> str:
    """Query when each listed kill happened.

    A drain is one row, its node's. Its workloads get rows if they have something to fix, or if a
    chosen namespace hides the node. What is still down is listed, however old the kill is.
    """
    recent = f"{_times()} >= time() - $__range_s"
    still_down = f"{_times()} and on ({ROW}) " + _outcomes('state="down"')
    uneventful = (
        _times('primary="false"')
        + " and on (kill_id) "
        + _times('primary="true"')
        + f" unless on ({ROW}) "
        + _in_range(_outcomes('problem!=""'))
    )
    return f"({recent} unless ({uneventful}) or ({still_down}))"


def _last_outcomes() -> str:
    """Query the last labels of each kill. An open kill that is no longer reported is unknown."""
    is_open = 'state=~"recovering|down"'
    closed = _in_range(_outcomes('state!~"recovering|down"'), _DETAILS)
    current = f"max by ({_DETAILS}) ({_outcomes(is_open)})"
    former = replace(_in_range(_outcomes(is_open), _DETAILS), "state", "was $1", "state", "(.+)")
    return f"topk by ({ROW}) (1, {closed} or {current} or {former} - 0.001)"


def _rows() -> str:
    rows = f"0 * {_last_outcomes()} + on ({ROW}) group_left () 1000 * {_listed_times()}"
    rows = join(named(rows), "advice", ". Fix: ", "problem", "fix")
    rows = replace(rows, "advice", "$1", "advice", "(.*)[.] Fix: ")
    rows = replace(rows, "advice", "-", "advice", "")
    rows = replace(replace(rows, "rank", "2", "", ""), "rank", "1", "outcome", "failed")
    # Without the address of the status page, there is no label and thus no column.
    rows = join(replace(rows, "link", "$page", "", ""), "link", " ", "link", "kill_id")
    rows = replace(rows, "link", "", "link", " .*")
    return replace(rows, "link", "$1/kills/$2", "link", "(.+?)/* (.+)")


def _measured(name: str) -> str:
    return f"{_in_range(selector(name, CLUSTER))} and on ({ROW}) {_listed_times()}"


_STATES = {
    "back": ("yes", GREY),
    "recovering": ("not yet", PURPLE),
    "down": ("STILL DOWN", RED),
    "unknown": ("unknown", ORANGE),
    "was recovering": ("no data", ORANGE),
    "was down": ("no data, was down", RED),
}
_COLOURS = {
    KillResult.SURVIVED: GREEN,
    KillResult.RECOVERED: LIGHT_BLUE,
    KillResult.PENDING: GREY,
    **dict.fromkeys(FAILURES, RED),
}
_RESULTS = {
    str(code): (word.upper(), _COLOURS.get(code, BLUE)) for code, (word, _) in WORDS.items()
}
_FIGURES = ("recovery_seconds", "failed_requests", "outage_seconds", "lost_writes")
RECENT_KILLS = PanelInfo(
    "Recent kills",
    "The kills of the time range, and whatever is still down: first those that were not survived, "
    "then the newest. The workloads of a drain get rows if they have something to fix, or if you "
    "choose their namespace. Set Status page at the top to get a link to each kill. `chaosd "
    "report WORKLOAD` has the patches, and Kills in detail has the figures.",
    width=24,
    height=13,
)
KILLS_IN_DETAIL = PanelInfo(
    "Kills in detail",
    "The victim, the figures and the fix of each recent kill, newest first. Failed requests "
    "are chaosd's own test requests. The outage and the lost writes are those of your own test "
    "client (a witness). A dash means that it was not measured.",
    width=24,
    height=12,
)
_WHEN = Field("Value", "When", 110, unit="time:MMM D HH:mm")
_FAILURES = words({kind: (noun, TEXT) for kind, noun in FAILURE_NAMES.items()})
_HEADLINE = (
    Field("result", "Result", 140, mappings=words(_RESULTS), is_filled=True),
    Field("name", "Workload", 195),
    Field("failure", "Test", 85, mappings=_FAILURES),
)
_EMPTY = "Prometheus has no kill in this time range. Check under Chaos that chaosd is running."
TABLE = list_panel(
    RECENT_KILLS,
    (_rows(),),
    (
        _WHEN,
        *_HEADLINE,
        Field("cost", "What happened", is_wrapped=True),
        Field("next_step", "What to do next", 380),
        Field("state", "Ready again?", 115, mappings=words(_STATES)),
        Field("link", "Page", 55, mappings=[matching(".+", TEXT, "open")], link="${__value.raw}"),
    ),
    order=("rank", "-Value", "name"),
    empty=_EMPTY,
)
DETAILS = list_panel(
    KILLS_IN_DETAIL,
    (_rows(), *(_measured(f"kill_{name}") for name in _FIGURES)),
    (
        _WHEN._replace(source=value_of("A")),
        *_HEADLINE,
        Field("victim", "Victim", 190),
        Field(value_of("B"), "Ready in", 85, unit="s"),
        Field(value_of("C"), "Failed test requests", 155),
        Field(value_of("D"), "Outage", 75, unit="s"),
        Field(value_of("E"), "Lost writes", 95),
        Field("advice", "What to fix", is_wrapped=True),
    ),
    order=(f"-{value_of('A')}", "name"),
    empty=_EMPTY,
)
