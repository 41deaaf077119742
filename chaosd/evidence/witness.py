"""Judges what a witness saw in one kill, and words its figures. Only a witness can show lost data.

A *witness* is the owner's own test client of a workload. It writes, reads back, and exports
counters, which chaosd reads during a kill and stores as ``Witnessed``. Its *outage* is the time
without a successful operation, and its *tolerance* is the outage that the owner accepts.

:func:`check_witness` decides. The witness fails a kill with a lost write, or with an outage beyond
its tolerance. If it fell silent instead, the kill has no result. :func:`witness_weaknesses` gives
each failure its suggested fix. The other functions return clauses for results and timelines, such
as "3 of 35 acknowledged test writes lost".
"""

from collections.abc import Iterator

from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import LONG_OUTAGE, LOSES_DATA
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.shown import Served, ServiceCheck, Weakness
from chaosd.ledger.witnessed import Loss, Witnessed, WitnessFault
from chaosd.text import several

_WITNESS = "witness (your test client)"
_FAULTS = {
    WitnessFault.MISSING: "its witness had no Ready pod",
    WitnessFault.SILENT: "its witness stopped answering",
    WitnessFault.GARBLED: "its witness sent invalid metrics",
    WitnessFault.RESTARTED: "its witness restarted",
    WitnessFault.UNWATCHED: "chaosd did not read its witness in time",
    WitnessFault.LATE: "its witness lost writes, but was read too late to tell when",
    WitnessFault.CHANGED: "its witness lost writes, but only after a rollout or another change",
    WitnessFault.UNFINISHED: "the drain ended before the old primary was evicted",
}
_FIX_ASYNCHRONOUS = (
    "Acknowledge a write only when a replica has it, and keep the data on a persistent volume."
    " The witness's log has the time of each lost write."
)
_FIX_LOSS = (
    "Check that the data is on a persistent volume, and that only a replica with all writes can"
    " become the primary. The witness's log has the time of each lost write."
)
_FIX_SHUTDOWN = (
    "Shorten the shutdown: for most of the outage, the old pod was still stopping."
    " A primary that waits for its clients delays the failover."
    " With CloudNativePG, lower smartShutdownTimeout in the Cluster."
)
_FIX_OUTAGE = (
    "Check that the failover is automatic, shorten its timeouts, and let clients reconnect sooner."
    " If this outage is acceptable, raise the limit (the witness's tolerance), and run"
    " chaosd forgive."
)
_FIX_STATELESS = (
    "Keep another pod Ready, and give clients short timeouts and retries on a new connection."
    " If this outage is acceptable, raise the limit (the witness's tolerance), and run"
    " chaosd forgive."
)


def check_witness(witnessed: Witnessed, kind: FailureKind) -> ServiceCheck:
    """Judge whether a workload served its witness, in the form that chaosd's own checks use."""
    # Harm stands, even if the witness fell silent or restarted afterwards.
    if witnessed.lost or is_outage_too_long(witnessed, kind):
        return ServiceCheck(Served.NO)
    why = why_incomplete(witnessed)
    return ServiceCheck(Served.NOT_MEASURED, why=why) if why else ServiceCheck(Served.YES)


def is_outage_too_long(witnessed: Witnessed, kind: FailureKind) -> bool:
    """Whether a witness's outage fails the workload in this kind of kill."""
    # Without any pod, or cut off from a dependency, even a sound workload is down for long.
    return witnessed.is_beyond_tolerance and not kind.excuses_any_outage


def why_incomplete(witnessed: Witnessed) -> str | None:
    """Say why a witness can't rule out a loss or a longer outage; None if it can."""
    if witnessed.fault:
        return _FAULTS.get(witnessed.fault, "its witness could not be read")
    if not witnessed.is_final:
        return "its witness has not reported the end of the kill"
    if witnessed.is_down or not witnessed.ok:
        return "its witness still had no success when chaosd stopped reading it"
    # ``lost`` is None if the witness checks no data. A 0 proves nothing without a read-back.
    if witnessed.lost is not None and not witnessed.is_read_back:
        return "its witness did not check its writes after the recovery"
    return None


def describe_witness(witnessed: Witnessed, kind: FailureKind) -> str:
    """Describe a witness's result and figures, in a phrase that follows the workload's name."""
    outage = describe_outage(witnessed, kind)
    if witnessed.lost:
        return f"lost data ({describe_writes(witnessed)}), and had {outage}"
    why = why_incomplete(witnessed)
    if why is None:
        return f"had {_describe_figures(witnessed, kind)}"
    if is_outage_too_long(witnessed, kind):
        return f"had {outage}"
    return f"result not measured: {why}" + (f"; it had {outage}" if witnessed.outage else "")


def describe_cost_to_witness(witnessed: Witnessed, kind: FailureKind) -> str:
    """Describe a witness's result in a clause, for a reader who may not know what a witness is."""
    has_failed = is_outage_too_long(witnessed, kind)
    outage, writes = describe_outage(witnessed, kind), describe_writes(witnessed)
    if witnessed.lost:
        # Beside lost data, the tolerance is worth naming only if the outage exceeded it too.
        outage = outage if has_failed else name_outage(witnessed)
        return f"it lost data ({writes}). Its {_WITNESS} made those writes, and saw {outage}"
    why = why_incomplete(witnessed)
    if why is None:
        return f"its {_WITNESS} saw {_describe_figures(witnessed, kind)}"
    if has_failed:
        return f"its {_WITNESS} saw {outage}"
    seen = f". The witness saw {name_outage(witnessed)}" if witnessed.outage else ""
    return f"result not measured: {why.replace('witness', _WITNESS, 1)}{seen}"


def _describe_figures(witnessed: Witnessed, kind: FailureKind) -> str:
    """Give the outage and the operations of a witness that was read to the end."""
    failures = witnessed.failed + witnessed.unknown
    if witnessed.outage or not failures:
        return f"{describe_outage(witnessed, kind)}, with {describe_writes(witnessed)}"
    # Some operations failed while others succeeded. "No outage" would hide that, so lead with them.
    operations = several(witnessed.ok + failures, "test operation")
    limit = "" if kind.excuses_any_outage else f" (the limit is {witnessed.tolerance:g} s)"
    writes = "" if witnessed.lost is None else f", and {describe_writes(witnessed)}"
    return f"{several(failures, 'failure')} in {operations}, but no full outage{limit}{writes}"


def describe_writes(witnessed: Witnessed) -> str:
    """Count a witness's writes in words, such as "0 of 412 acknowledged test writes lost"."""
    if witnessed.lost is None:
        total = witnessed.ok + witnessed.failed + witnessed.unknown
        return f"{witnessed.ok:,} of {several(total, 'test operation')} successful"
    if witnessed.lost > witnessed.ok:  # it also lost writes from before the kill
        return f"{several(witnessed.lost, 'acknowledged test write')} lost"
    return f"{witnessed.lost:,} of {several(witnessed.ok, 'acknowledged test write')} lost"


def name_outage(witnessed: Witnessed) -> str:
    """Name the outage that a witness saw, such as "an outage of 12 s"."""
    # If chaosd didn't see the end, the figure is only a lower bound.
    is_open = witnessed.is_down or witnessed.fault is not None or not witnessed.is_final
    if not witnessed.outage:
        return "no outage until then" if is_open else "no outage"
    return f"an outage of {'at least ' if is_open else ''}{in_seconds(witnessed.outage)}"


def describe_outage(witnessed: Witnessed, kind: FailureKind) -> str:
    """Describe the outage that a witness saw, with its tolerance if that applies."""
    if not witnessed.outage or kind.excuses_any_outage:
        return name_outage(witnessed)
    cause = ", mostly while the old pod was stopping" if _is_slow_to_stop(witnessed) else ""
    return f"{name_outage(witnessed)} (the limit is {witnessed.tolerance:g} s){cause}"


def _is_slow_to_stop(witnessed: Witnessed) -> bool:
    """Whether the outage was too long, and most of it passed while the evicted pod shut down."""
    return witnessed.is_beyond_tolerance and witnessed.outage_while_stopping > witnessed.outage / 2


def witness_weaknesses(
    witnessed: Witnessed | None, kind: FailureKind, *, keeps_data: bool = True
) -> Iterator[Weakness]:
    """Yield the weaknesses that a witness showed, lost data first. These are never stored."""
    if witnessed and witnessed.lost:
        # The witness may report that writes are acknowledged before a replica has them.
        fix = _FIX_ASYNCHRONOUS if witnessed.synchronous is False else _FIX_LOSS
        yield Weakness(LOSES_DATA, f"it lost data ({describe_writes(witnessed)})", fix)
    if witnessed and is_outage_too_long(witnessed, kind):
        fix = _FIX_SHUTDOWN if _is_slow_to_stop(witnessed) else _FIX_OUTAGE
        if not keeps_data and kind.extent is not Extent.LEADER:  # nothing has to fail over
            fix = _FIX_STATELESS
        yield Weakness(LONG_OUTAGE, f"it had {describe_outage(witnessed, kind)}", fix)


def weakness_of_loss(loss: Loss) -> Weakness:
    """Return the weakness for lost data that nobody has forgiven, and whose kill has expired."""
    lost = f"{several(loss.writes, 'witness write')} on {loss.at:%Y-%m-%d}"
    return Weakness(LOSES_DATA, f"it lost {lost}, and nobody has forgiven that", _FIX_LOSS)
