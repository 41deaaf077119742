"""Remembers each pod that stayed broken after a cut, so that chaosd doesn't evict the good one.

A *cut* blocks one pod's traffic to a dependency for a while. A pod that doesn't reconnect can be
Ready and still serve nothing. For example, ``web-a`` never reconnected to its database, and a later
eviction of ``web-b`` would take the service down.

The *ledger* (chaosd's state in a ConfigMap) forgets a kill after a day, so it has a separate list
for these pods, which then don't count as serving. The daemon passes its changes of the ledger
through :func:`note_broken_pods`, which keeps that list up to date.
"""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.evidence.checks.cut import check_cut
from chaosd.history.old_records import read_shown
from chaosd.k8s.meta import is_workload_key
from chaosd.ledger.broken import BrokenPod
from chaosd.ledger.fair_bound import bound_fairly
from chaosd.ledger.ledger import Intent, Ledger, workload_hash
from chaosd.ledger.shown import Served

MAX_BROKEN_PODS = 200


def note_broken_pods(ledger: Ledger) -> Ledger:
    """Add the pods that the ledger's cuts left broken, and drop those that were forgiven."""
    pods = dict(ledger.broken)
    for intent in ledger.all_intents():
        if not (intent.cut and is_workload_key(intent.workload)):  # the ledger stores no other key
            continue
        pod = _find_broken_pod(intent)
        # The newest pod of each workload is enough: no other is cut while that one is there.
        if pod and pod.at >= pods.get(intent.workload, pod).at:
            pods[intent.workload] = pod
    # ``chaosd forgive`` clears a pod that broke before it was run.
    unforgiven = {
        workload: pod
        for workload, pod in pods.items()
        if pod.at.timestamp() >= ledger.forgiven.get(workload_hash(workload), 0)
    }
    if unforgiven == ledger.broken:
        return ledger
    return replace(ledger, broken=bound_fairly(unforgiven, MAX_BROKEN_PODS))


def _find_broken_pod(intent: Intent) -> BrokenPod | None:
    """Return the victim of the cut that ``intent`` records, if it didn't serve again afterwards."""
    shown = read_shown(intent)
    stored_check = shown.checks.get(intent.workload)
    # A pod that was seen to fail doesn't serve, even if the cut can't be blamed for that.
    was_seen_failing = stored_check is not None and stored_check.served is Served.NO
    if not was_seen_failing and check_cut(shown, intent.workload).served is not Served.NO:
        return None
    # The pod counts as broken from when it should have been healthy again. A later restart of its
    # container ends that.
    figures = shown.cut_pod or shown.cut
    seconds = figures.well_by if figures else None
    try:
        due = intent.reserved_at + timedelta(seconds=seconds or 0.0)
    except OverflowError:  # others can write to the ledger
        due = intent.reserved_at
    victim = intent.victim
    return BrokenPod(victim.name, victim.uid, victim.container, due)
