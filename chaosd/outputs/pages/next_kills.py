"""The planned kills that can still happen. The plan itself knows nothing of halts."""

from chaosd.kill.forecast import Forecast, PlannedKill
from chaosd.outputs.status import Status


def list_possible(plan: Forecast, status: Status) -> list[PlannedKill]:
    """Leave out the kills that a halt, a pause or an invalid configuration prevents."""
    if status.problems:
        return []
    stops = (*status.halts, *status.paused)
    return [
        kill
        for kill in plan.kills
        if not any(
            stop.policy in ("", kill.policy) and (stop.until is None or kill.at < stop.until)
            for stop in stops
        )
    ]
