"""Kills that find a weakness or rule it out, and fleets made of them."""

from chaosd.evidence.fleet.report import Profile, Running, judge_workloads
from chaosd.ledger.shown import Shown
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.stop_and_start import describe_dropped_connections
from tests.evidence.kills import KEPT, NOW, OLD, WEB, kill


def drops(container="app", grace=30):
    return describe_dropped_connections(
        Serving(container=container, grace_seconds=grace), "it stopped"
    )


def showed(days, *weaknesses, check=KEPT, passed=(), workload=WEB, witnessed=None, **more):
    shown = Shown(
        weaknesses,
        dict.fromkeys(passed, "not seen"),
        checks={workload: check},
        witnesses={workload: witnessed} if witnessed else {},
    )
    return kill(days, workload=workload, shown=shown, **more)


def of_chart(chart, count, *weaknesses, namespace="shop", **more):
    """One kill each of so many services."""
    names = (f"{namespace}/Deployment/{chart}.{number}" for number in range(count))
    return [showed(1, *weaknesses, workload=name, **more) for name in names]


def fleet_of(*kills):
    """The services of these kills. What precedes the dot in a name is the chart."""
    names = {each.workload for each in kills}
    profiles = {name: Profile(chart=name.split("/")[2].partition(".")[0]) for name in names}
    return judge_workloads(Running(dict.fromkeys(names, OLD), profiles=profiles), kills, NOW)
