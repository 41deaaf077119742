"""Search for an installed chaosd, whose halts, windows and limits ``chaosd try`` would bypass."""

from contextlib import suppress

from chaosd.api_client.api import Api
from chaosd.api_client.documents import LEDGER_NAME, LeaseDocument, LedgerDocument
from chaosd.api_client.events import COMPONENT
from chaosd.api_client.installation import read_deployment_name
from chaosd.api_client.resources import CONFIG_MAPS, EVENTS
from chaosd.calls import Forbidden
from chaosd.daemon.access import DEFAULT_NAMESPACE
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.kill.lead import DURATION, read_spec, seconds_unrenewed
from chaosd.reasons import Code, Reason, Reasons
from chaosd.tryout.unchecked import Unchecked


class _Event(Object, frozen=True):
    reporting_component: str = ""


def read_installed_reasons(api: Api, workload: WorkloadKey, unchecked: set[Unchecked]) -> Reasons:
    """A reason if the caller can see one. Raises CallFailed, except for a missing permission.

    That is noted in ``unchecked``.
    """
    try:
        pages = api.pages(CONFIG_MAPS, None, Object, fields=f"metadata.name={LEDGER_NAME}")
        ledgers = [ledger.namespace for page in pages for ledger in page]
    except Forbidden:
        unchecked.add(Unchecked.HALT)
        places = (DEFAULT_NAMESPACE, workload.namespace)
        ledgers = [namespace for namespace in places if _has_ledger(api, namespace)]
    if namespace := next((name for name in ledgers if not _is_uninstalled(api, name)), None):
        sign = f"its ledger is in namespace {namespace}"
    # Where every ledger was seen, Events can only be from before an uninstall.
    elif Unchecked.HALT in unchecked and _has_events(api, workload):
        sign = "it has written Events on this workload"
    else:
        return ()
    return (Reason(Code.ALREADY_INSTALLED, f"chaosd is installed in this cluster: {sign}"),)


def _has_ledger(api: Api, namespace: str) -> bool:
    with suppress(Forbidden):
        return LedgerDocument(api, namespace).read() is not None
    return False


def _is_uninstalled(api: Api, namespace: str) -> bool:
    """Whether chaosd has stopped running, and its Deployment is gone. Its ledger outlasts that."""
    with suppress(Forbidden):
        if (lease := LeaseDocument(api, namespace).read()) is None:
            return False
        spec = read_spec(lease.text)
        is_held = spec.holder_identity and seconds_unrenewed(spec, api.clock.now()) < DURATION
        return not is_held and read_deployment_name(api, namespace) is None
    return False


def _has_events(api: Api, workload: WorkloadKey) -> bool:
    fields = f"involvedObject.kind={workload.kind},involvedObject.name={workload.name}"
    with suppress(Forbidden):
        pages = api.pages(EVENTS, workload.namespace, _Event, fields=fields)
        return any(event.reporting_component == COMPONENT for page in pages for event in page)
    return False
