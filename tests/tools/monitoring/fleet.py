"""Samples written by hand, for situations that a simulated day doesn't have.

Three clusters share one Prometheus. In eu, a second replica takes over after an hour. us is halted,
and has reached a cap. The chaosd of lab died during a kill. A month earlier, there is one chaosd
without a cluster label, and before that one that has just started.
"""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

START = datetime(2026, 12, 17, 8, tzinfo=UTC)
END = START + timedelta(hours=2)
TAKEOVER = START + timedelta(hours=1)
LAB_DIES = START + timedelta(minutes=50)
ALONE = END - timedelta(days=30)
FRESH = END - timedelta(days=60)
SCRAPE = timedelta(minutes=1)


class Sample(NamedTuple):
    """One series of a scrape. The name has no prefix."""

    name: str
    labels: dict[str, str]
    value: float = 1


class Kill(NamedTuple):
    """A kill, which recovers for five minutes and then has the labels of ``ending``."""

    kill_id: str
    at: datetime
    workload: str
    victim: str
    ending: dict[str, str]
    primary: str = "true"
    failure: str = "evict"


def minute(minutes: float) -> datetime:
    """A time after the start."""
    return START + timedelta(minutes=minutes)


RECOVERY = timedelta(minutes=5)
SURVIVED = {"state": "back", "outcome": "survived", "result": "survived"}
RECOVERED = {"state": "back", "outcome": "recovered", "result": "recovered"}
DROPPED = {"state": "back", "outcome": "failed", "problem": "it dropped calls", "fix": "preStop"}
DROPPED |= {"result": "notSurvived", "cost": "17 requests failed.", "next_step": "Add a sleep."}
CAVEAT = {**SURVIVED, "result": "survivedWithCaveat", "cost": "A probe failed."}
DOWN = {"state": "down", "outcome": "failed", "problem": "it did not recover"}
DOWN |= {"result": "notRecovered"}
PENDING = {"state": "recovering", "outcome": "pending", "result": "pending"}
KILLS = {
    "eu": (
        Kill("old", minute(-3000), "shop/deployment/stuck", "stuck-1", DOWN),
        Kill("earlier", minute(-600), "shop/deployment/web", "web-0", SURVIVED),
        Kill("first", minute(9.75), "shop/deployment/web", "web-1", SURVIVED),
        Kill("second", minute(57.5), "shop/deployment/api", "api-1", DROPPED),
        Kill("drain", minute(80.25), "/node/n1", "n1", SURVIVED, "true", "drain"),
        Kill("drain", minute(80.25), "shop/deployment/web", "n1", SURVIVED, "false", "drain"),
        Kill("drain", minute(80.25), "bank/deployment/pay", "n1", DROPPED, "false", "drain"),
        Kill("last", minute(118.5), "shop/deployment/web", "web-2", SURVIVED),
    ),
    "us": (
        Kill("abroad", minute(20), "shop/deployment/mail", "mail-1", CAVEAT),
        Kill("worker", minute(10), "jobs/deployment/queue", "queue-1", RECOVERED),
    ),
    "lab": (Kill("lost", minute(48), "test/deployment/toy", "toy-1", SURVIVED),),
    "": (Kill("only", ALONE - timedelta(minutes=8), "shop/deployment/web", "web-9", SURVIVED),),
}


def _workload(name: str) -> dict[str, str]:
    return dict(zip(("namespace", "workload_type", "workload"), name.split("/"), strict=True))


def _owned(name: str) -> dict[str, str]:
    return {**_workload(name), "owner": "payments" if name.startswith("bank") else "store"}


def _kills(cluster: str, now: datetime) -> Iterator[Sample]:
    for kill in (kill for kill in KILLS[cluster] if kill.at < now):
        row = {"kill_id": kill.kill_id, **_workload(kill.workload)}
        labels = {**row, "primary": kill.primary, "policy": "all", "victim": kill.victim}
        has_ended = now >= kill.at + RECOVERY
        ending = kill.ending if has_ended else PENDING
        outcome = {**labels, "failure": kill.failure, **ending}
        yield Sample("kill_timestamp_seconds", labels, kill.at.timestamp())
        yield Sample("kill_outcome_timestamp_seconds", outcome, now.timestamp())
        if ending["state"] == "back" and kill.primary == "true":
            yield Sample("kill_recovery_seconds", row, RECOVERY.total_seconds())
        if ending is DROPPED:
            yield Sample("kill_failed_requests", row, 17)
            yield Sample("kill_outage_seconds", row, 12)
            yield Sample("kill_lost_writes", row, 3)


def _evidence(cluster: str) -> Iterator[Sample]:
    yield Sample("evidence_gaps", {}, cluster == "lab")
    yield Sample("rows_omitted", {"table": "services"}, 37 if cluster == "us" else 0)
    yield Sample("rows_limit", {"table": "services"}, 1500)
    yield Sample("rows_omitted", {"table": "tested"}, 9)
    yield Sample("rows_limit", {"table": "tested"}, 500)
    weakness = {"weakness": "dropsConnections", "problem": "it dropped calls", "fix": "preStop"}
    yield Sample("workload_weakness", {**_owned("bank/deployment/pay"), **weakness})
    for week, failed in (("2026-10-05", 50), ("2026-12-14", 0)):
        yield Sample("week_requests", {"week": week}, 200)
        yield Sample("week_failed_requests", {"week": week}, failed)


def _process(cluster: str, now: datetime, *, is_leader: bool) -> Iterator[Sample]:
    reason = {"us": "halted"}.get(cluster, "none") if is_leader else "notLeading"
    yield Sample("build_info", {"version": "1"})
    yield Sample("leader", {}, is_leader)
    yield Sample("can_kill", {"reason": reason}, reason == "none")
    yield Sample("halted", {"source": "command"}, cluster == "us")
    yield Sample("halted", {"source": "annotation"}, 0)
    yield Sample("unrecovered", {}, cluster == "eu")
    if times := [kill.at.timestamp() for kill in KILLS[cluster] if kill.at < now]:
        yield Sample("last_kill_timestamp_seconds", {"policy": "all"}, max(times))
    if is_leader and now > FRESH:
        yield from _kills(cluster, now)
        yield from _evidence(cluster)


def scrapes() -> Iterator[tuple[datetime, dict[str, str], list[Sample]]]:
    """The time, the target's labels and the samples of each scrape, oldest first."""
    plan = [(FRESH, "", "a", True)]
    plan += [(ALONE - SCRAPE * ago, "", "a", True) for ago in range(10, -1, -1)]
    for now in map(minute, range(121)):
        plan += [(now, "eu", "a", now < TAKEOVER), (now, "eu", "b", now >= TAKEOVER)]
        plan += [(now, "us", "a", True)]
        plan += [(now, "lab", "a", True)] if now <= LAB_DIES else []
    for now, cluster, pod, is_leader in plan:
        target = {"cluster": cluster, "pod": pod, "instance": pod, "namespace": "chaosd"}
        yield now, target, list(_process(cluster, now, is_leader=is_leader))


def write(path: Path, *, honor_labels: bool = True) -> None:
    """Write all samples to a file that `promtool tsdb create-blocks-from` takes."""
    with path.open("w") as file:
        for now, target, samples in scrapes():
            for name, labels, value in samples:
                stored = {**target, **labels}
                if not honor_labels:
                    stored |= {**target, "exported_namespace": labels.get("namespace", "")}
                pairs = (f'{key}="{text}"' for key, text in stored.items() if text)
                file.write(f"chaosd_{name}{{{','.join(pairs)}}} {float(value)} {now.timestamp()}\n")
        file.write("# EOF\n")
