"""Predicts, without a kill, the best result that a test of a workload's load balancer could have.

During an eviction, chaosd sends test requests through the workload's *front door*: its Ingress,
Gateway or LoadBalancer Service. To tell an owner beforehand what a kill could prove, this file
searches for that door as a real kill would, and has made-up, flawless requests judged by the real
rules. It reads from the API server, but resolves no name and calls no balancer.
"""

from chaosd.api_client.api import Api
from chaosd.kill.measurement_plan import DoorPlan, Subject
from chaosd.ledger.shown import DoorResult
from chaosd.measure.front_door.door import NotChecked
from chaosd.measure.front_door.lag import MAX_TAIL_SECONDS, Observed, count_tries, judge_tries
from chaosd.measure.front_door.search import Search
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.destination import Destination
from chaosd.measure.shutdown.stop_and_start import Sample


def read_best_door(
    api: Api, plan: DoorPlan, subject: Subject, pod: ServingPod, destination: Destination
) -> DoorResult | None:
    """Return the result if no request were to fail, or the reason why none would be sent.

    Returns None if the configuration lists no front doors, or the workload seems to have none.
    """
    if plan.listed is None:
        return None
    try:
        found_door = Search(api, plan, subject, pod, destination).find(plan.listed)
    except NotChecked as unchecked:
        return DoorResult(why=unchecked.why, cause=unchecked.cause)
    if found_door is None:
        return None
    door = found_door.door
    # Ten successes a second, for as long as a test can go on after the pod has ended.
    tries = [Sample(step / 10) for step in range(int(10 * MAX_TAIL_SECONDS))]
    observed = Observed(subject.replicas, tries, ended_at=0.0)
    # Unlike a real result, this one also says which URL and address would be called.
    result = DoorResult(
        f"{door.route} ({door.url} at {door.address})", other=found_door.other_balancer
    )
    return judge_tries(count_tries(result, observed), observed)
