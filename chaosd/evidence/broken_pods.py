"""Remembers each pod that stayed broken after a cut, so that chaosd doesn't evict the good one.

Such a pod can be Ready and still serve nothing. For example, ``web-a`` never reconnected to its
database, and a later eviction of ``web-b`` would take the service down. The ledger forgets a kill
after a day, so these pods get a list of their own.
"""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.evidence.checks.cut import check_cut
from chaosd.history.old_records import read_shown
from chaosd.ledger.broken import BrokenPod
from chaosd.ledger.fair_bound import bound_fairly
from chaosd.ledger.ledger import Intent, Ledger, workload_hash
from chaosd.ledger.shown import Served

MAX_BROKEN_PODS = 200


def note_broken_pods(ledger: Ledger) -> Ledger:
    """Add the pods that the ledger's kills left broken, and drop those that were forgiven."""
    pods = dict(ledger.broken)
    for intent in ledger.all_intents():
        pod = _left_broken(intent) if intent.cut else None
        if pod and pod.at >= pods.get(intent.workload, pod).at:
            pods[intent.workload] = pod
    unforgiven = {
        workload: pod
        for workload, pod in pods.items()
        if pod.at.timestamp() >= ledger.forgiven.get(workload_hash(workload), 0)
    }
    if unforgiven == ledger.broken:
        return ledger
    return replace(ledger, broken=bound_fairly(unforgiven, MAX_BROKEN_PODS))


def _left_broken(intent: Intent) -> BrokenPod | None:
    shown = read_shown(intent)
    own_check = shown.checks.get(intent.workload)
    # A pod that was seen to fail doesn't serve, even if the cut can't be blamed for that.
    was_seen_failing = own_check is not None and own_check.served is Served.NO
    if not was_seen_failing and check_cut(shown, intent.workload).served is not Served.NO:
        return None
    record = shown.cut_pod or shown.cut
    seconds = (record.well_by if record else None) or 0.0
    try:
        due = intent.reserved_at + timedelta(seconds=seconds)
    except OverflowError:  # others can write to the ledger
        due = intent.reserved_at
    victim = intent.victim
    return BrokenPod(victim.name, victim.uid, victim.container, due)
