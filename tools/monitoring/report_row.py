"""The first row of the dashboard Resilience: `chaosd report` for the whole cluster."""

from grafana_foundation_sdk.builders import stat

from chaosd.evidence.fleet.overview import FIXED_SPAN
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.outputs.metrics.rows import Table
from chaosd.reasons import Spared
from tools.monitoring.build import (
    BLUE,
    GREEN,
    GREY,
    LIGHT_BLUE,
    ORANGE,
    PURPLE,
    RED,
    PanelInfo,
    Query,
    Row,
    no_data_mapping,
    stat_labels,
    stat_number,
    value_mappings,
)
from tools.monitoring.promql import CLUSTER, aggregate, replace, selector
from tools.monitoring.resilience_queries import CAUSES, COMPLETE, completeness, weekly
from tools.monitoring.tables import TEXT, Field, list_panel, matching, value_of, week_bars

NOT_MEASURED = "not measured"
STATUSES: dict[str, tuple[str, str]] = {
    ServiceStatus.NEEDS_FIX: ("need a fix", RED),
    ServiceStatus.CHANGED: ("await a retest", ORANGE),
    ServiceStatus.PASSED: ("passed", GREEN),
    ServiceStatus.RECOVERED: ("recovered", LIGHT_BLUE),
    ServiceStatus.UNJUDGED: ("no clear result", BLUE),
    ServiceStatus.UNTESTED: ("untested", GREY),
    ServiceStatus.FORGOTTEN: ("no longer known", PURPLE),
}
NOT_SURVIVED = Field(
    value_of("B"), "Did not survive", 130, mappings=value_mappings({0: ("0", TEXT)}), colour=RED
)
_MEANINGS = {
    ServiceStatus.NEEDS_FIX: "Services that failed a kill, or in which a kill showed a weakness.",
    ServiceStatus.CHANGED: "Services that changed after a finding, or whose failure was withdrawn.",
    ServiceStatus.PASSED: "Services that survived at least one kill, and need no fix.",
    ServiceStatus.RECOVERED: "Services that failed no test, but had only their health check or"
    " connections tested. To let one pass, name a page in its annotation `chaosd.io/check-path`.",
    ServiceStatus.UNJUDGED: "Services that were killed, but had no test that could have failed.",
    ServiceStatus.UNTESTED: "Services without a kill in 90 days, or since their settings changed.",
}
_WHOLE_CLUSTER = " It counts the whole cluster, whatever namespace and owner you choose."
_FIXED = PanelInfo(
    f"Fixed in {FIXED_SPAN.days} days",
    "Services with a fix that a kill has confirmed. They may need another." + _WHOLE_CLUSTER,
    width=3,
    height=3,
)
_CAUSES = PanelInfo(
    "What to fix first",
    "Lost data comes first, then what did not survive, then the most services. Hover over a cell"
    " to read it all. `chaosd report WORKLOAD` has the patch." + _WHOLE_CLUSTER,
    width=24,
    height=9,
)
_OBSTACLES = PanelInfo(
    "No clear result, or never killed",
    "Why services get no result until somebody changes something. The table Services names them, "
    "and `chaosd explain WORKLOAD` has the details." + _WHOLE_CLUSTER,
    width=13,
    height=7,
)
_WEEKS = PanelInfo(
    "Services by week",
    "Today's services by their status at the end of each week, drawn on its Monday. No longer "
    "known means that the kills that counted then are over 90 days old." + _WHOLE_CLUSTER,
    width=11,
    height=7,
)
_NOTES = PanelInfo(
    "Progress",
    "Which fixes wait for a retest, how often each service is tested, and what the report leaves "
    "out. Only a policy with `draw: evidence` tests services in turn." + _WHOLE_CLUSTER,
    width=15,
    height=6,
)
_COMPLETENESS = PanelInfo(
    "Are the lists complete?",
    "chaosd caps its series, and keeps the worst services. This names each list that reached its "
    "cap, and says if records could not be read. `chaosd report` has no cap.",
    width=5,
    height=6,
)
_UPDATED = PanelInfo(
    "Updated",
    "When the leader last read these figures. It does so after each kill, and every 30 minutes. "
    "If they are older, check its log for errors.",
    width=4,
    height=6,
)


def completeness_panel(info: PanelInfo, *tables: Table) -> stat.Panel:
    """Say whether one of these tables has reached its cap."""
    return stat_labels(info, completeness(tables), "note", ORANGE, NOT_MEASURED).mappings(
        [*value_mappings({COMPLETE: ("yes", GREY)}), no_data_mapping(NOT_MEASURED, GREY)]
    )


def _count(info: PanelInfo, series: str, colour: str) -> stat.Panel:
    steps = ((None, GREY), (1, colour))
    return stat_number(info, Query(f"max({series})"), steps=steps, no_data=NOT_MEASURED)


def _services(status: ServiceStatus) -> stat.Panel:
    name, colour = STATUSES[status]
    width = 4 if " " in name else 3  # the row has 24 columns
    info = PanelInfo(name.capitalize(), _MEANINGS[status] + _WHOLE_CLUSTER, width=width, height=3)
    return _count(info, selector("services", CLUSTER, f'status="{status}"'), colour)


_INTENDED = "|".join(spared for spared in Spared if spared.is_intended)
_BY_OBSTACLE = replace(
    aggregate("max", "obstacle, heading, title", "obstacle_services", CLUSTER),
    "intended",
    "false",
    "",
    "",
)
_NOTE_COLOURS = (matching("Lost data.*", RED), matching(".*can expire.*", ORANGE))
REPORT = Row(
    "The whole cluster",
    (
        *map(_services, _MEANINGS),
        _count(_FIXED, selector("fixed_services"), PURPLE),
        list_panel(
            _CAUSES,
            [CAUSES, aggregate("max", "cause", "cause_services", CLUSTER, 'failed="true"')],
            (
                Field(value_of("A"), "#", 50),
                Field("title", "Cause", 250),
                Field("affected", "Services"),
                NOT_SURVIVED,
                Field("fix", "Suggested fix"),
            ),
            order=(value_of("A"),),
            empty="No cause is listed. Check above how many services were tested at all.",
        ),
        list_panel(
            _OBSTACLES,
            [replace(_BY_OBSTACLE, "intended", "true", "obstacle", _INTENDED)],
            (
                Field("heading", "Status", 270),
                Field("Value", "Services", 80),
                Field("title", "Why"),
            ),
            order=("intended", "heading", "-Value"),
            empty="None is listed.",
        ),
        week_bars(
            _WEEKS,
            {
                name: weekly("week_services", f'status="{status}"')
                for status, (name, _) in STATUSES.items()
            },
            colours=dict(STATUSES.values()),
            empty="Not measured. chaosd has not read the services yet.",
        ),
        list_panel(
            _NOTES,
            [aggregate("min", "note", "note_rank", CLUSTER)],
            (Field("note", "Note", mappings=_NOTE_COLOURS, colour=TEXT),),
            order=("Value",),
            empty="There is nothing to report yet.",
        ).show_header(False),
        completeness_panel(_COMPLETENESS, Table.SERVICES, Table.CAUSES, Table.OWNER_CAUSES),
        stat_number(
            _UPDATED,
            Query(f"1000 * max({selector('evidence_timestamp_seconds')})"),
            unit="dateTimeFromNow",
            steps=((None, GREY),),
        ),
    ),
)
