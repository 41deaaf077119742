"""Decide what a typed name means, where only the cluster or the records can tell."""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import islice

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed, Forbidden
from chaosd.config.model import Configuration, Policy, TargetKind
from chaosd.daemon.wiring import Connection
from chaosd.history.answer import Place, read_known
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.names import (
    CLUSTER_SCOPED,
    POD,
    Name,
    find_kind,
    is_kind,
    parse_name,
    parse_workload,
)
from chaosd.ledger.ledger import Ledger
from chaosd.reasons import Code
from chaosd.text import listed
from chaosd.victims.target import Candidate, Scope
from chaosd.victims.unlisted import Unselected
from chaosd.victims.workloads import read_workload

_MAY_NOT_BE_SURVEYED = frozenset({Code.NOT_OPTED_IN, Code.GONE})


class Names:
    """Resolves the names of one question. It reads only for a name that leaves a doubt.

    Its methods raise ValueError with a hint, and CallFailed.
    """

    def __init__(
        self, connection: Connection, configuration: Configuration | None, ledger: Ledger
    ) -> None:
        self._connection = connection
        self._reads = ClusterClient(connection.api)
        self._ledger = ledger
        self._namespaces = (configuration.namespaces if configuration else None) or ()
        policies = configuration.policies if configuration else ()
        self._selected_kinds = {kind for policy in policies for kind in policy.select.kinds}
        self._existence: dict[str, bool | None] = {}

    @cached_property
    def recorded(self) -> frozenset[WorkloadKey]:
        """The workloads that the ledger and the history name."""
        return frozenset(self.recorded_pods)

    @cached_property
    def recorded_pods(self) -> Mapping[WorkloadKey, Collection[str]]:
        """Those workloads, each with the names of the pods that it lost."""
        connection = self._connection
        names = {*self._ledger.losses, *(it.workload for it in self._ledger.all_intents())}
        pods: defaultdict[str, set[str]] = defaultdict(set)
        with suppress(Forbidden):
            known = read_known(connection.history, self._ledger, connection.clock.now(), "UTC")
            names.update(known.sums.workloads if known.sums else ())
            for kill in known.all():
                names.update(kill.workloads, kill.maybe, kill.affected)
                if "/" in kill.victim and not kill.workload.startswith(CLUSTER_SCOPED):
                    pods[kill.workload].add(kill.victim.rpartition("/")[2])
                for workload, lost in (*kill.others.items(), *kill.left.items()):
                    pods[workload].update(lost)
        return {WorkloadKey.parse(name): pods[name] for name in {*names, *pods}}

    def find_kind(self, written: str) -> str | None:
        """The kind that this spells, if it is well known, selected by a policy or on record."""
        selected = find_kind(written, self._selected_kinds)
        return selected or find_kind(written, {key.kind for key in self.recorded})

    def read_existence(self, namespace: str) -> bool | None:
        """Whether a namespace exists now; None if it can't be read."""
        if namespace not in self._existence:
            self._existence[namespace] = None
            with suppress(CallFailed):
                self._existence[namespace] = self._reads.namespace(namespace) is not None
        return self._existence[namespace]

    def is_namespace(self, name: str) -> bool:
        """Whether it is configured, exists, or is on record."""
        if name in self._namespaces or self.read_existence(name):
            return True
        return any(key.namespace == name for key in self.recorded)

    def resolve(self, text: str) -> Name:
        """Parse a name. In ``a/b``, a namespace comes before a kind."""
        parsed = parse_name(text, self._selected_kinds)
        if kind := parsed.kind and self.find_kind(parsed.kind):
            return parsed._replace(kind=kind)
        if parsed.kind:  # in Shop/Cart or `shop cart`, it only looked like a kind
            is_namespace = not parsed.namespace and self.is_namespace(parsed.kind.lower())
            return Name(parsed.kind.lower(), name=parsed.name.lower()) if is_namespace else parsed
        if not parsed.name or self.is_namespace(parsed.namespace):
            return parsed
        kind = self.find_kind(parsed.namespace)
        return Name("", kind, parsed.name) if kind else parsed

    def place(self, text: str) -> Place:
        return Place.of(self.resolve(text))

    def place_of_workloads(self, text: str) -> Place:
        """Like :meth:`place`, but a single word that is no namespace names workloads."""
        place = self.place(text)
        word = place.namespace
        if place.name or not word or self.is_namespace(word):
            return place
        is_name = self.read_existence(word) is False or any(it.name == word for it in self.recorded)
        return Place(name=word) if is_name else place

    def workload(self, text: str) -> WorkloadKey:
        """The one workload, node or etcd cluster that is named."""
        namespace, kind, name = self.resolve(text)
        if name and not kind:
            if key := self.find_workload(namespace, name):
                return key
            raise ValueError(f"there is no workload {text}: write it like shop/Deployment/web")
        return parse_workload(text, [kind] if kind else ())

    def find_workload(self, namespace: str, name: str) -> WorkloadKey | None:
        """The workload of any kind with this name. Several are an error."""
        recorded = {
            key.kind for key in self.recorded if (key.namespace, key.name) == (namespace, name)
        }
        kinds = {*self._reads.kinds, *self._selected_kinds, *recorded} - {POD}
        keys = [WorkloadKey(namespace, kind, name) for kind in sorted(kinds)]
        keys = [key for key in keys if read_workload(self._reads, key)]
        if len(keys) > 1:
            choices = listed([str(key) for key in keys])
            raise ValueError(f"{namespace}/{name} is ambiguous: write one of {choices}")
        return next(iter(keys), None)

    def find_former_owner(self, namespace: str, pod: str) -> WorkloadKey | None:
        """The workload that is on record as having lost this pod."""
        owners = (key for key, pods in self.recorded_pods.items() if pod in pods)
        return next((key for key in owners if key.namespace == namespace), None)


def workloads_called(
    kind: str, name: str, configuration: Configuration, connection: Connection
) -> list[WorkloadKey]:
    """The candidates that ``Kind/name`` without a namespace can stand for. Raises CallFailed."""
    now = connection.clock.now()
    scopes = [Scope(configuration, policy, now) for policy in configuration.policies]
    with suppress(Forbidden):  # its policies may name the only namespaces that it may read
        if (namesakes := _find_only_namesake(kind, name, scopes, connection)) is not None:
            return namesakes
    keys = {
        key
        for scope in {_search_of(scope.policy): scope for scope in scopes}.values()
        for candidate in connection.targets[scope.policy.target].candidates(scope, None)
        for key in _keys_of(candidate)
        if key.name == name and is_kind(kind, key.kind)
    }
    return sorted(keys, key=str)


def _search_of(policy: Policy) -> Hashable:
    """What decides whom a policy's survey finds. Its other selectors only add reasons."""
    select = policy.select
    return (select.kinds, select.namespaces) if policy.target is TargetKind.POD else policy.name


def _keys_of(candidate: Candidate) -> Iterable[WorkloadKey]:
    if isinstance(candidate, Unselected):
        return candidate.among
    return (candidate.workload,)


def _find_only_namesake(
    kind: str, name: str, scopes: Sequence[Scope], connection: Connection
) -> list[WorkloadKey] | None:
    """Ask for a built-in kind by name. None if only a survey can tell. Raises CallFailed."""
    reads = ClusterClient(connection.api)
    built_in = next((each for each in reads.kinds if is_kind(kind, each)), None)
    scope = next((each for each in scopes if each.policy.target is TargetKind.POD), None)
    if built_in is None or scope is None or scope.configuration.namespaces is not None:
        return None
    keys = list(islice(reads.namesakes(built_in, name), 2))
    if len(keys) != 1:
        return None if keys else []
    (candidate,) = connection.targets[TargetKind.POD].candidates(scope, keys[0])
    is_in_doubt = any(reason.code in _MAY_NOT_BE_SURVEYED for reason in candidate.reasons)
    return None if is_in_doubt else keys
