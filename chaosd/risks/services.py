"""Lists the services of a report, and keeps of each only what the report needs."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.config.model import Configuration, Policy, Select
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.report import Profile
from chaosd.evidence.fleet.rounds import Round
from chaosd.history.answer import Place
from chaosd.history.revision import FULL_WORKLOAD_TYPES, revision_of
from chaosd.k8s.charts import chart_of
from chaosd.k8s.meta import SYSTEM_NAMESPACE
from chaosd.k8s.owner_keys import WITNESS_FOR, read_key
from chaosd.k8s.workloads import Workload
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.reasons import Reason
from chaosd.review.preview import Preview
from chaosd.risks.revisions import read_custom_revision
from chaosd.risks.scan import Reader
from chaosd.risks.selection import Selection
from chaosd.risks.workload_owners import WorkloadOwners
from chaosd.text import listed, several
from chaosd.victims.custom_revisions import CustomRevisions
from chaosd.victims.eligibility import CHAOSD_LABEL
from chaosd.victims.workloads import BARE

KINDS = Select().kinds
"""The built-in kinds that count as services even if untested. Others count once killed."""


class Services:
    """The services in a ``place``. Without a configuration, there is no ``selection``."""

    def __init__(
        self,
        place: Place,
        owners: WorkloadOwners,
        selection: Selection | None,
        on_service: Callable[[Workload], None],
        custom_revisions: CustomRevisions,
    ) -> None:
        self._custom_revisions = custom_revisions
        self._place = place
        self.owners = owners
        self.selection = selection
        self._on_service = on_service
        self.revisions: dict[str, Revision] = {}
        self.profiles: dict[str, Profile] = {}
        self.system: dict[str, Revision] = {}
        self.witnesses: set[str] = set()
        self.unread: list[str] = []
        self.complete_kinds: list[str] = []
        self._unlisted_kinds: list[str] = []

    def read_built_in(self, reader: Reader) -> None:
        """Raises CallFailed."""
        for kind in KINDS:
            unread_before = len(reader.cluster.unread)
            for page in reader.pages(resources.WORKLOADS[kind], FULL_WORKLOAD_TYPES[kind]):
                for workload in page:
                    is_running = workload.desired != 0 and not workload.suspended
                    if is_running and workload.topmost:
                        self._note_built_in(workload)
            if len(reader.cluster.unread) == unread_before:
                self.complete_kinds.append(kind)
        self.unread += reader.cluster.unread

    def _note_built_in(self, workload: Workload) -> None:
        if self._belongs(workload):
            self._add(workload, revision_of(workload))
        elif workload.namespace == SYSTEM_NAMESPACE and self._place.has(str(workload.key)):
            self.system[str(workload.key)] = revision_of(workload)
            self.owners.note(workload.key, workload)

    def read_custom(self, client: ClusterClient, namespaces: Sequence[str] | None) -> None:
        """Read the custom kinds that policies select.

        A kind's name may be used by other APIs too, so only what has opted in is a service.
        """
        selection = self.selection
        if selection is None:
            return
        for kind in sorted(selection.kinds - {*resources.WORKLOADS, BARE}):
            try:
                self._add_customs(kind, client.customs(kind, namespaces or [None], ""), selection)
            except CallFailed:
                self._unlisted_kinds.append(kind)

    def _add_customs(
        self, kind: str, objects: Iterable[Workload | Reason], selection: Selection
    ) -> None:
        is_served = is_refused = False
        for workload in objects:
            is_served = True
            if isinstance(workload, Reason):
                is_refused = True
            elif self._belongs(workload) and selection.has_opted_in(workload):
                self._add(workload, UNKNOWN)
            elif self._belongs(workload):  # its pods may have opted in
                self.owners.note(workload.key, workload)
                self.profiles[str(workload.key)] = Profile(workload.created, chart_of(workload))
        if is_served:
            (self._unlisted_kinds if is_refused else self.complete_kinds).append(kind)

    def _belongs(self, workload: Workload) -> bool:
        """chaosd never kills itself, so it isn't in the report."""
        if workload.namespace == SYSTEM_NAMESPACE or CHAOSD_LABEL in workload.labels.items():
            return False
        return self._place.has(str(workload.key))

    def _add(self, workload: Workload, revision: Revision) -> None:
        name = str(workload.key)
        if self.selection:
            self.selection.add(workload)
        self.revisions[name] = revision
        self.profiles[name] = Profile(workload.created, chart_of(workload))
        self.owners.note(workload.key, workload)
        self._on_service(workload)
        if read_key(workload, WITNESS_FOR):
            self.witnesses.add(name)

    def find_revision(self, workload: str) -> Revision:
        """The revision of a custom workload, which its own object lacks. Raises CallFailed."""
        return read_custom_revision(self._custom_revisions, self.unread, workload)

    def rounds(self, judged: Sequence[Judgement]) -> tuple[Round, ...]:
        """There are none unless all services were read."""
        if self.selection is None or self._place != Place() or self.unread:
            return ()
        return tuple(self.selection.rounds(judged))

    def name_unchecked(self) -> Iterator[str]:
        """What a report lacks because it could not be read, although no kill is missing."""
        if self.selection is None:
            yield "why services are untested (no valid configuration was found)"
        elif not self.selection.has_all_namespaces:
            yield "why services are untested (namespaces can't be read)"
        elif not self.selection.has_all_budgets:
            yield "disruption budgets (they can't be listed)"
        if self.selection and (count := self.selection.unexamined) and not self._place.name:
            yield f"whether the pods of {several(count, 'service')} allow a kill (name one to see)"
        if self._unlisted_kinds:
            yield f"untested objects of kind {listed(self._unlisted_kinds)} (they can't be listed)"


def read_services(
    api: Api,
    configuration: Configuration | None,
    place: Place,
    on_service: Callable[[Workload], None],
    preview_of: Callable[[Policy], Preview | None],
) -> Services:
    """Call ``on_service`` with each service in a place. Raises CallFailed."""
    namespaces = configuration.namespaces if configuration else None
    scope = [place.namespace] if place.namespace else namespaces
    owner_label = configuration.owner_label if configuration else None
    owners = WorkloadOwners(Reader(api, scope, owner_label))
    selection = None
    if configuration:
        reader, now = Reader(api, scope), api.clock.now()
        selection = Selection(configuration, owners.namespaces, reader, now, preview_of)
    services = Services(place, owners, selection, on_service, CustomRevisions(ClusterClient(api)))
    services.read_built_in(Reader(api, scope, name=place.name.lower()))
    services.read_custom(ClusterClient(api), scope)
    return services
