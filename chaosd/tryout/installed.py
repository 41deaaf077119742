"""Search for an installed chaosd, whose halts, windows and limits ``chaosd try`` would bypass."""

from contextlib import suppress

from chaosd.api_client.api import Api
from chaosd.api_client.documents import LEDGER_NAME
from chaosd.api_client.events import COMPONENT
from chaosd.api_client.resources import CONFIG_MAPS, EVENTS
from chaosd.calls import Forbidden, NotFound
from chaosd.daemon.access import DEFAULT_NAMESPACE
from chaosd.k8s.meta import Object, WorkloadKey
from chaosd.reasons import Code, Reason, Reasons
from chaosd.tryout.unchecked import Unchecked


class _Event(Object, frozen=True):
    reporting_component: str = ""


def read_installed_reasons(api: Api, workload: WorkloadKey, unchecked: set[Unchecked]) -> Reasons:
    """A reason if the caller can see one. Raises CallFailed, except for a missing permission.

    That is noted in ``unchecked``.
    """
    if namespace := _find_ledger(api, workload, unchecked):
        sign = f"its ledger is in namespace {namespace}"
    elif _has_events(api, workload):
        sign = "it has written Events on this workload"
    else:
        return ()
    return (Reason(Code.ALREADY_INSTALLED, f"chaosd is installed in this cluster: {sign}"),)


def _find_ledger(api: Api, workload: WorkloadKey, unchecked: set[Unchecked]) -> str | None:
    with suppress(Forbidden):
        pages = api.pages(CONFIG_MAPS, None, Object, fields=f"metadata.name={LEDGER_NAME}")
        return next((ledger.namespace for page in pages for ledger in page), None)
    unchecked.add(Unchecked.HALT)
    for namespace in (DEFAULT_NAMESPACE, workload.namespace):
        with suppress(Forbidden, NotFound):
            return api.get(CONFIG_MAPS, namespace, LEDGER_NAME, Object).namespace
    return None


def _has_events(api: Api, workload: WorkloadKey) -> bool:
    fields = f"involvedObject.kind={workload.kind},involvedObject.name={workload.name}"
    with suppress(Forbidden):
        pages = api.pages(EVENTS, workload.namespace, _Event, fields=fields)
        return any(event.reporting_component == COMPONENT for page in pages for event in page)
    return False
