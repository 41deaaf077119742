"""Jobs that finish: those whose pods have the annotation `run-seconds`. Others run forever."""

from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.objects import (
    Json,
    annotations_of,
    controller_of,
    field,
    for_status,
    is_deleting,
    is_finished,
    set_condition,
    stamp,
)
from chaosd.sandbox.pods import RUN

JOBS = "jobs.batch"


def pods_wanted(job: Json, pods: list[Json]) -> int:
    """How many pods a Job should have running now; `pods` are those that it has."""
    spec = job["spec"]
    parallelism: int = spec["parallelism"]
    if not any(RUN in annotations_of(item) for item in (spec["template"], *pods)):
        return parallelism
    remaining: int = spec["completions"] - (field(job, "status.succeeded") or 0)
    return max(0, min(parallelism, remaining))


def count_success(cluster: Cluster, change: Change) -> None:
    """Count a pod whose `run-seconds` end with this change, and perhaps complete its Job."""
    pod = change.new
    if pod is None or change.old is None or is_finished(change.old) or is_deleting(pod):
        return
    owner = controller_of(pod)
    if owner is None or RUN not in annotations_of(pod) or pod["status"]["phase"] != "Succeeded":
        return
    job = cluster.get(JOBS, change.key[0], owner["name"])
    if job is None or job["metadata"]["uid"] != owner["uid"]:
        return
    job = for_status(job)
    status = job["status"]
    status["succeeded"] = status.get("succeeded", 0) + 1
    if status["succeeded"] >= job["spec"]["completions"]:
        status["completionTime"] = stamp(change.at)
        details = {
            "reason": "CompletionsReached",
            "message": "Reached expected number of succeeded pods",
        }
        for condition in ("SuccessCriteriaMet", "Complete"):
            set_condition(job, condition, "True", change.at, **details)
    cluster.put(JOBS, job)
