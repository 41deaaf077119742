"""``chaosd forgive``: withdraw a workload's failures, and allow its kills again."""

from contextlib import suppress
from typing import Annotated

import typer
from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.cli.names import resolve_workload
from chaosd.cli.options import NameArgument, join_name
from chaosd.cli.output import Failed, describe_error, note
from chaosd.cli.session import Session, command, identify_user
from chaosd.evidence.fleet.control_plane import is_of_control_plane
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.selection.known_failures import KnownFailures
from chaosd.evidence.selection.past_kills import PastKills, summarize_kills
from chaosd.history.answer import KnownKills, newest_kills
from chaosd.history.related import read_related
from chaosd.history.revision import revision_of
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failed_reboots import find_failed_reboot
from chaosd.ledger.ledger import UNKNOWN, Ledger, Revision
from chaosd.ledger.node_rules import forgive_everywhere
from chaosd.ledger.refusing_hosts import hosts_to_leave_alone, without_hosts
from chaosd.ledger.rules import Refusal, note_forgiven, withdraw_failures
from chaosd.ledger.witness_rules import forgive_loss, loss_reasons
from chaosd.measure.front_door.search import find_hosts_of
from chaosd.reasons import Code
from chaosd.text import listed
from chaosd.victims.witness.lost_counts import note_counts
from chaosd.victims.witness.samples import Answer, answers_among
from chaosd.victims.workloads import read_workload

WorkloadArgument = Annotated[
    str, typer.Argument(metavar="WORKLOAD", help="namespace/Kind/name or Node/name.")
]


@command
def forgive(session: Session, workload: WorkloadArgument, after_kind: NameArgument = "") -> None:
    """Allow kills again after a workload didn't recover, failed a test or lost data.

    chaosd stops waiting for it to recover, and its cooldown (the pause after a kill) then begins.
    Its failures leave the report, which lists it as waiting for a new test. Lost data stays listed.

    If one workload fell with another, forgive either. If it is a client that kept calling a frozen
    pod, chaosd tests it once more. After a 403 or 429 from its Ingress or public URL, chaosd stops
    calling that host for a week: this ends that pause too.
    """
    name = resolve_workload(session, join_name(workload, after_kind), "workload", "after_kind")
    session.connect_to_change()
    now = session.clock.stamp()
    by = identify_user()
    revision = _read_revision(session, name)
    withdraws = _has_failure_to_withdraw(session, name, revision)
    changed = session.store.change(lambda ledger: forgive_everywhere(ledger, name, by, now))
    is_blocked = isinstance(changed, Refusal) and changed.reasons[0].code is not Code.GONE
    lines = (
        [] if isinstance(changed, Refusal) else [f"chaosd no longer waits for {name} to recover"]
    )
    effect = None if is_blocked else _describe_forgiving(session, name, revision)
    if effect or (withdraws and not is_blocked):
        note_in_ledger = withdraw_failures if withdraws else note_forgiven
        changed = session.store.change(lambda ledger: note_in_ledger(ledger, name, now))
        lines = [effect] if effect else lines
    stored = session.store.read().ledger
    hosts = [] if is_blocked else _forgive_hosts(session, stored, name)
    # Whoever forgives a host or another failure doesn't mean a loss that nobody has seen yet.
    means_loss = (isinstance(changed, Refusal) and not hosts) or loss_reasons(stored, name)
    answers = _read_witness(session, stored, name) if means_loss else {}
    if loss_reasons(note_counts(stored, answers), name):
        changed = session.store.change(
            lambda ledger: forgive_loss(note_counts(ledger, answers), name)
        )
        lines = [
            f"chaosd no longer spares {name} for the data that it lost",
            "if a kill caused the loss, the report lists it until another kill confirms a fix",
        ]
    if isinstance(changed, Refusal) and not hosts:
        raise Failed("; ".join(reason.detail for reason in changed.reasons))
    if withdraws and not is_blocked:
        lines.append(f"the failures of {name} are withdrawn from the report: it awaits a retest")
    lines += (f"chaosd may call {host} again" for host in hosts)
    session.print_change({"workload": name, "by": by, "at": now}, *lines)


def _read_revision(session: Session, workload: str) -> Revision:
    key = WorkloadKey.parse(workload)
    with suppress(CallFailed):  # it only matters after a rollback to a revision that had failed
        if key.namespace and (members := read_workload(session.reads, key)):
            return revision_of(members.workload)
    return UNKNOWN


def _has_failure_to_withdraw(session: Session, workload: str, revision: Revision) -> bool:
    """Whether the report holds a failure against the workload that a person may withdraw."""
    has_pods = workload.count("/") == 2
    if not (has_pods or is_of_control_plane(workload)):  # the report judges no nodes
        return False
    ledger = session.store.read().ledger
    now = session.clock.now()
    kills = [*newest_kills(ledger).values()]
    with suppress(CallFailed):  # `_describe_forgiving` tells the user
        known = _read_kills(session, ledger, workload)
        kills = [kill for kill in known.all() if workload in kill.workloads]
    progress = Progress.of_kills(workload, kills, now, revision, ledger.withdrawals(workload))
    return progress.has_failure_to_withdraw


def _read_kills(session: Session, ledger: Ledger, workload: str) -> KnownKills:
    name = workload.rpartition("/")[2]
    return read_related(session.snapshot.history, ledger, session.clock.now(), session.zone, name)


def _forgive_hosts(session: Session, ledger: Ledger, workload: str) -> list[str]:
    """End the week in which the workload's hosts get no requests, and return them."""
    refusing = hosts_to_leave_alone(ledger.refusing_hosts, session.clock.now())
    if not refusing or workload.count("/") != 2:
        return []
    try:
        members = read_workload(session.reads, WorkloadKey.parse(workload))
        if members is None or not members.pods:
            return []
        hosts = find_hosts_of(session.connection.api, members.pods[0], refusing)
    except CallFailed as error:
        note(f"can't check whether its host refused chaosd: {describe_error(error)}")
        return []
    if hosts:
        session.store.change(
            lambda stored: replace(
                stored, refusing_hosts=without_hosts(stored.refusing_hosts, hosts)
            )
        )
    return sorted(hosts)


def _read_witness(session: Session, ledger: Ledger, workload: str) -> dict[str, Answer]:
    """Read what the witness has lost by now. No attempt reads that of a spared workload."""
    namespace = workload.partition("/")[0]
    if not any(name.startswith(f"{namespace}/") for name in ledger.lost_counts):
        return {}
    answers = answers_among(session.connection.witnesses.read_recent([workload]))
    if not answers and workload in ledger.lost_counts:
        note("can't read its witness from here. If that has lost more writes, it is spared again")
    return answers


def _describe_forgiving(session: Session, workload: str, revision: Revision) -> str | None:
    """Say what forgiving its earlier kills does after the first change; None if nothing."""
    ledger = session.store.read().ledger
    unspared = f"chaosd no longer spares {workload} from what it didn't survive"
    if workload in ledger.broken:
        return unspared
    if (failed := find_failed_reboot(ledger)) and failed.workload == workload:
        return "chaosd may drain nodes for reboots again"
    try:
        stored = [*summarize_kills(_read_kills(session, ledger, workload).kills, session.zone)]
    except CallFailed as error:
        note(f"can't check whether it failed earlier kills: {describe_error(error)}")
        return None
    past = PastKills.of(stored, ledger, dry_run=False)
    known = KnownFailures(past, ledger.forgiven, session.clock.now(), session.zone)
    stuck = known.stuck_callers.stuck
    stays = (*stuck.list_all_of(workload), *stuck.list_all_at(workload))
    names = {name for stay in stays for name in (stay.caller, stay.backend)}
    present = {name: _read_revision(session, name) for name in names}
    callers = replace(known.stuck_callers, stuck=stuck.in_revisions(present))
    effects = []
    # One that awaits its retest counts too, because a rollback would bring it back.
    failures = [
        failure
        for failure in known.list_open(workload)
        if failure.tracked and not failure.tracked.standing_in(revision).is_settled
    ]
    if not all(failure.is_unclean_exit for failure in failures):
        effects.append(unspared)
    if any(failure.is_unclean_exit for failure in failures):
        effects.append(f"chaosd may evict {workload} again, although it didn't exit cleanly")
    falls = known.falls
    if workload in falls:
        effects.append(f"chaosd may kill {workload} again, although another workload fell with it")
    if victims := [name for name in falls if any(it.bystander == workload for it in falls[name])]:
        effects.append(f"chaosd no longer spares {listed(sorted(victims))} for {workload}")
    if callers.sparing(workload):
        effects.append(f"chaosd may freeze {workload} again, although a caller stayed on its pod")
    if callers.is_held_up(workload):
        effects.append(f"chaosd may freeze one backend of {workload} again, as a retest")
    return "; ".join(effects) or None
