"""Imitates the helper program's `freeze` and `thaw`, with its exit codes and reports."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import msgspec

from chaosd.sandbox.callers import summarize_sockets
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.freezes import Freeze
from chaosd.sandbox.objects import Json, for_status, is_deleting, is_ready, key_of, stamp
from chaosd.sandbox.statuses import finish, set_readiness
from chaosd.sandbox.termination import SIGKILLED

HELPER = "chaosd.io/helper"
"""The label of chaosd's helper pods."""

# These are the same as in the helper program.
EXIT_MALFORMED = 2
EXIT_REFUSED = 3
EXIT_GONE = 4
MAX_HOLD = timedelta(seconds=300)
_CLOCK_SKEW = timedelta(seconds=5)
_THAW_OUTLASTS = timedelta(seconds=1)
_MAX_THAW_WAIT = timedelta(seconds=90)

type Victim = tuple[Json, str]
"""A pod, and the name of one of its running containers."""


@dataclass(frozen=True, slots=True)
class Order:
    """The arguments of a helper pod."""

    action: str
    options: dict[str, str]

    @property
    def container(self) -> str:
        """The victim's container ID, without the runtime's prefix."""
        return self.options.get("--container-id", "").rpartition("://")[2]

    def is_in_time(self, now: datetime) -> bool:
        """Whether the order's time window is open."""
        not_before = datetime.fromisoformat(self.options["--not-before"])
        not_after = datetime.fromisoformat(self.options["--not-after"])
        return not_before - _CLOCK_SKEW <= now <= not_after


def order_of(pod: Json) -> Order:
    """Read a helper pod's arguments."""
    action, *arguments = pod["spec"]["containers"][0].get("args") or [""]
    return Order(action, dict(zip(arguments[::2], arguments[1::2], strict=False)))


def exit_helper(cluster: Cluster, helper: Json, code: int, message: str) -> None:
    """End a helper pod's program."""
    copy = for_status(helper)
    finish(copy, code, message, cluster.now())
    cluster.put("pods", copy)


def kill_helper(cluster: Cluster, namespace: str, name: str, reason: str = "Error") -> None:
    """SIGKILL a running helper: what it froze stays frozen. `reason` can also be "OOMKilled"."""
    with cluster.edit("pods", namespace, name) as helper:
        freeze = cluster.freezer.of_helper(helper)
        message = ""
        if freeze is not None:
            cluster.freezer.abandon(freeze, cluster.now())
            message = encode_report(processes=1, stoppedAt=_precise(freeze.stopped_at))
        if cut := cluster.cuts.get(helper["metadata"]["uid"]):
            cut.end(cluster.now())
            message = encode_report(stoppedAt=cut.began)
        finish(helper, SIGKILLED, message, cluster.now())
        helper["status"]["containerStatuses"][0]["state"]["terminated"]["reason"] = reason


def run_freeze(
    cluster: Cluster, helper: Json, order: Order, victim: Victim | None, lag: timedelta
) -> datetime | None:
    """Advance a running freeze helper, and return when to continue.

    Its kubelet takes `lag` to see that it is ready, and to pass on SIGTERM.
    """
    now = cluster.now()
    freeze = cluster.freezer.of_helper(helper) or _begin_freeze(cluster, helper, order, victim)
    if freeze is None:
        return None
    if is_deleting(helper):
        cluster.freezer.end(freeze, "signal", now + lag)
    if freeze.until is not None and now >= freeze.until:
        exit_helper(cluster, helper, 0, _freeze_report(cluster, freeze, freeze.until))
        return None
    return turn_ready(cluster, helper, freeze.stopped_at + lag, freeze.until)


def turn_ready(
    cluster: Cluster, helper: Json, ready_at: datetime, until: datetime | None
) -> datetime | None:
    """Let the kubelet see that a helper holds its fault `until` then. Returns when to continue."""
    now = cluster.now()
    if now < ready_at:
        return min(ready_at, until or ready_at)
    if "readinessProbe" in helper["spec"]["containers"][0] and not is_ready(helper):
        copy = for_status(helper)
        set_readiness(copy, True, now)
        cluster.put("pods", copy)
    return until


def accept_hold(
    cluster: Cluster, helper: Json, order: Order, victim: Victim | None
) -> timedelta | None:
    """Return the order's hold. If the order can't be carried out, the helper exits instead."""
    now = cluster.now()
    seconds = order.options.get("--hold", "")
    if not seconds.isdecimal() or not 0 < int(seconds) <= MAX_HOLD.total_seconds():
        exit_helper(cluster, helper, EXIT_MALFORMED, f"argument --hold: invalid value: {seconds!r}")
    elif victim is None:
        message = f"no process of container {order.container} runs here"
        exit_helper(cluster, helper, EXIT_GONE, message)
    elif not order.is_in_time(now):
        message = f"it is {stamp(now)} here: too early or too late"
        exit_helper(cluster, helper, EXIT_REFUSED, message)
    else:
        return timedelta(seconds=int(seconds))
    return None


def _begin_freeze(
    cluster: Cluster, helper: Json, order: Order, victim: Victim | None
) -> Freeze | None:
    """Stop the victim. If the order can't be carried out, the helper exits instead."""
    now = cluster.now()
    hold = accept_hold(cluster, helper, order, victim)
    if hold is None or victim is None:
        return None
    if cluster.freezer.holding(victim[0], now, victim[1]):
        message = f"a process of container {order.container} is stopped already"
        exit_helper(cluster, helper, EXIT_REFUSED, message)
        return None
    freeze = Freeze(
        pod=key_of(victim[0]),
        node=helper["spec"]["nodeName"],
        container=victim[1],
        container_id=f"sandbox://{order.container}",
        helper=helper["metadata"]["uid"],
        stopped_at=now,
        until=now + hold,
    )
    cluster.freezer.begin(freeze)
    return freeze


def run_thaw(
    cluster: Cluster, helper: Json, order: Order, victim: Victim | None, steps: dict[str, datetime]
) -> datetime | None:
    """Advance a running thaw helper, and return when to continue. `steps` is its memory."""
    now = cluster.now()
    if victim and (freeze := cluster.freezer.holding(victim[0], now, victim[1])):
        cluster.freezer.end(freeze, "resumed", now)
        steps["resumed"] = now
    gives_up_at = steps.setdefault("thawing", now) + _MAX_THAW_WAIT
    until = order.options.get("--until")
    done_at = datetime.fromisoformat(until) + _THAW_OUTLASTS if until and victim else now
    if now < done_at and now < gives_up_at and not is_deleting(helper):
        return min(done_at, gives_up_at)
    if now < done_at:
        exit_helper(cluster, helper, EXIT_REFUSED, f"a freeze can still begin until {until}")
    elif "resumed" in steps:
        resumed_at = _precise(steps["resumed"])
        report = encode_report(processes=1, resumedAt=resumed_at, message="resumed 1 process")
        exit_helper(cluster, helper, 0, report)
    else:
        exit_helper(
            cluster, helper, 0, encode_report(processes=0, message="no process was stopped")
        )
    return None


def _freeze_report(cluster: Cluster, freeze: Freeze, resumed_at: datetime) -> str:
    held = round((resumed_at - freeze.stopped_at).total_seconds(), 3)
    return encode_report(
        processes=1,
        stoppedAt=_precise(freeze.stopped_at),
        resumedAt=_precise(resumed_at),
        heldSeconds=held,
        endedBy=freeze.ended_by,
        message=f"stopped 1 process for {held:.1f} s",
        sockets=summarize_sockets(cluster, freeze, held),
    )


def encode_report(**fields: object) -> str:
    return msgspec.json.encode(fields).decode()


def _precise(at: datetime) -> str:
    return at.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
