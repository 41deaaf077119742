"""What an eviction would check at a workload's front door. Nothing is resolved or sent."""

from chaosd.api_client.api import Api
from chaosd.kill.measurement_plan import DoorPlan, Subject
from chaosd.ledger.shown import DoorResult
from chaosd.measure.front_door.check import MAX_AFTER_END, Observed, count_tries, judge_tries
from chaosd.measure.front_door.door import NotChecked
from chaosd.measure.front_door.search import Search
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.destination import Destination
from chaosd.measure.shutdown.check import Sample


def read_best_door(
    api: Api, plan: DoorPlan, subject: Subject, pod: ServingPod, destination: Destination
) -> DoorResult | None:
    """The result if no request fails. Its route also names the URL and the address."""
    if plan.listed is None:
        return None
    try:
        entry = Search(api, plan, subject, pod, destination).find(plan.listed)
    except NotChecked as unchecked:
        return DoorResult(why=unchecked.why, cause=unchecked.cause)
    if entry is None:
        return None
    door = entry.door
    tries = [Sample(step / 10) for step in range(int(10 * MAX_AFTER_END))]
    observed = Observed(subject.replicas, tries, ended=0.0)
    result = DoorResult(f"{door.route} ({door.url} at {door.address})", other=entry.other)
    return judge_tries(count_tries(result, observed), observed)
