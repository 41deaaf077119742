"""Writes the status of pods and of their containers, as a kubelet does."""

import hashlib
from datetime import datetime

from chaosd.sandbox.objects import Json, field, set_condition, stamp
from chaosd.sandbox.termination import SIGKILLED


def container_status(pod: Json, container: Json, now: datetime, restarts: int = 0) -> Json:
    """The status of a container that runs, with another ID after each restart."""
    text = f"{pod['metadata'].get('uid')}/{container['name']}/{restarts}"
    return {
        "name": container["name"],
        "image": container.get("image", ""),
        "imageID": "",
        "containerID": f"sandbox://{hashlib.sha256(text.encode()).hexdigest()}",
        "ready": True,
        "started": True,
        "restartCount": restarts,
        "state": {"running": {"startedAt": stamp(now)}},
    }


def restarted(pod: Json, status: Json, now: datetime) -> Json:
    """The status of the container that follows this one, which is killed if it still runs."""
    previous = dict(status)
    mark_exited(previous, SIGKILLED, "", now)
    replacement = container_status(pod, status, now, status["restartCount"] + 1)
    return {**replacement, "lastState": previous["state"]}


def set_readiness(pod: Json, ready: bool, now: datetime) -> None:
    """Set the readiness of a pod and of its containers, in place."""
    set_ready_conditions(pod, ready, now)
    for status in pod["status"].get("containerStatuses") or ():
        status["ready"] = ready


def set_ready_conditions(pod: Json, ready: bool, now: datetime) -> None:
    """Set a pod's conditions Ready and ContainersReady, in place."""
    details = {} if ready else {"reason": "ContainersNotReady"}
    for kind in ("Ready", "ContainersReady"):
        set_condition(pod, kind, "True" if ready else "False", now, **details)


def finish(pod: Json, code: int, message: str, now: datetime) -> None:
    """Put a pod, in place, into the final phase that matches its containers' exit code."""
    statuses = pod["status"].get("containerStatuses") or ()
    for status in statuses:
        mark_exited(status, code, message, now)
    failed = not statuses or any(field(status, "state.terminated.exitCode") for status in statuses)
    pod["status"]["phase"] = "Failed" if failed else "Succeeded"
    for kind in ("Ready", "ContainersReady"):
        set_condition(pod, kind, "False", now, reason="PodFailed" if failed else "PodCompleted")
    set_condition(pod, "PodReadyToStartContainers", "False", now)


def mark_exited(status: Json, code: int, message: str, now: datetime) -> None:
    """Mark a container's status as terminated, in place."""
    if "running" in status["state"]:
        ended = {
            "exitCode": code,
            "reason": "Error" if code else "Completed",
            **({"message": message} if message else {}),
            "startedAt": status["state"]["running"].get("startedAt"),
            "finishedAt": stamp(now),
            "containerID": status["containerID"],
        }
    else:
        # One that never ran gets the exit code of SIGKILL, too; only the reason tells them apart.
        unknown = {"exitCode": SIGKILLED, "reason": "ContainerStatusUnknown", "finishedAt": None}
        ended = (
            status["state"].get("terminated") or field(status, "lastState.terminated") or unknown
        )
    status |= {"state": {"terminated": ended}, "ready": False, "started": False}
