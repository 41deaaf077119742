"""Answer "was it chaosd?" for a typed name. A name that leaves a doubt gets no clear no."""

from collections.abc import Iterator, Sequence, Set
from datetime import datetime

from msgspec.structs import replace

from chaosd.config.model import COMPONENTS, Configuration, pod_of_url
from chaosd.daemon.names import Names
from chaosd.daemon.near_names import MAX_NEAR, NearNames
from chaosd.daemon.wiring import Connection
from chaosd.history.answer import NEVER_WATCHED, Answer, Place, Question, look_up
from chaosd.k8s.meta import API_GROUPS, CONTROL_PLANE, SYSTEM_NAMESPACE, plural_of
from chaosd.k8s.names import CLUSTER_SCOPED, describe_unknown_kind
from chaosd.ledger.ledger import Ledger
from chaosd.text import listed


def was_it_chaosd(
    target: str,
    question: Question,
    connection: Connection,
    configuration: Configuration | None,
    ledger: Ledger,
    now: datetime,
) -> Answer:
    """Look up what chaosd did to ``target``, from which ``question`` was read.

    Raises CallFailed.
    """
    zone = configuration.windows.zone if configuration else "UTC"

    def ask(place: Place) -> Answer:
        return look_up(replace(question, place=place), connection.history, ledger, now, zone)

    names = Names(connection, configuration, ledger)
    place = names.place(target)
    anywhere = _find_name_without_namespace(place, names)
    answer = ask(anywhere or place)
    if answer.has_kills:
        return answer
    near_names = NearNames(connection.api, names, configuration)
    near: tuple[str, ...] = ()
    if anywhere and (namesakes := sorted(near_names.find_named(anywhere), key=str)):
        if len(namesakes) == 1:
            (place,) = namesakes
            answer = ask(place)
        else:
            place, near = anywhere, tuple(map(str, namesakes[:MAX_NEAR]))
    doubts = [*_describe_doubts(place, names)]
    other = _find_other_meaning(place, names)
    if other and other != anywhere and (other_answer := ask(other)).has_kills:
        if _is_printed_as(other, place):
            return other_answer
        near = (_name_match(other, other_answer),)
        did = "hit" if other_answer.by_chaosd else "may have harmed"
        doubts.append(f"chaosd {did} {near[0]}: did you mean that?")
    is_known = near_names.is_known(place)
    if not (is_known or near):
        near = near_names.find_near(place)
        doubts += _describe_unknown(near, near_names.forbidden, has_doubts=bool(doubts))
    elif not near and (workload := near_names.read_workload_of(place)):
        # The records name no new pod, no ReplicaSet or Job, and no pod that fell with a victim.
        owner = Place(workload.namespace, workload.kind, workload.name)
        if ask(owner).count:
            near = (str(workload),)
            doubts.append(f"a kill may have replaced or harmed it: ask about {workload}")
    for namespace in _list_member_namespaces(place, configuration):
        if not near and (beside := ask(Place(namespace))).count:
            near = (_name_match(Place(namespace), beside),)
            doubts.append(f"a kill may have hit one of its members: ask about {near[0]}")
    jobs = [] if doubts or answer.unsure else _find_jobs(place, near_names)
    doubts += (doubt for job in jobs for doubt in ask(job).unsure)
    # A doubt about the name matters more than any about the records.
    return replace(answer, unsure=(*doubts, *answer.unsure), known=is_known, near=near)


def _describe_unknown(near: Sequence[str], forbidden: Set[str], *, has_doubts: bool) -> list[str]:
    """Say what an unknown name may mean. ``forbidden`` are the kinds that couldn't be searched."""
    hints = [f"did you mean {' or '.join(near)}?"] if near else []
    if forbidden:
        kinds = listed(sorted(map(plural_of, forbidden)))
        hints.append(f"it may exist all the same: chaosd lacks permission to list {kinds}")
    return hints if hints or has_doubts else ["is the name right? No kill of it is on record"]


def _find_name_without_namespace(place: Place, names: Names) -> Place | None:
    """What to look for in all namespaces, and among the nodes; None for a full name."""
    if place.name:
        return None if place.namespace or place.kind in CLUSTER_SCOPED else place
    # A single word is parsed as a namespace, which comes first if there is one.
    is_name = place.namespace and not names.is_namespace(place.namespace)
    return Place(name=place.namespace) if is_name else None


def _find_jobs(place: Place, near_names: NearNames) -> list[Place]:
    """The Jobs and CronJobs that a name without a kind can mean, also as one of their pods."""
    if place.kind or not place.name:
        return []
    meant = near_names.find_named(place)
    if owner := near_names.read_workload_of(place):
        meant.add(Place(owner.namespace, owner.kind, owner.name))
    return sorted((it for it in meant if it.kind in NEVER_WATCHED), key=str)


def _list_member_namespaces(place: Place, configuration: Configuration | None) -> Iterator[str]:
    """Where an etcd cluster has pods. Policies for pods or nodes record those by their workload."""
    for cluster in configuration.etcd if configuration else ():
        if place.name and place.has(cluster.key):
            pods = filter(None, map(pod_of_url, cluster.endpoints))
            yield from sorted({pod.partition("/")[0] for pod in pods})
            yield from (cluster.pods.namespace,) if cluster.pods else ()


def _name_match(place: Place, answer: Answer) -> str:
    """Name a workload that is or has this place, and that the answer is about."""
    kills = answer.kills
    workloads = (name for kill in kills for name in (*kill.workloads, *kill.affected))
    match = next(filter(place.has, (*answer.earlier, *workloads)), None)
    return match or (kills[0].workload if kills else str(place))


def _is_printed_as(meant: Place, typed: Place) -> bool:
    """Whether one of chaosd's outputs has this spelling."""
    # Dashboards print etcd/main, also beside a namespace called etcd. An Event's kind has no group.
    return meant.kind in CLUSTER_SCOPED or ("." in meant.kind and not typed.namespace)


def _describe_doubts(place: Place, names: Names) -> Iterator[str]:
    if place.namespace and names.read_existence(place.namespace) is False:
        is_kind = not place.name and names.find_kind(place.namespace)
        advice = "`chaosd history` lists all kills" if is_kind else "is the name right?"
        yield f"there is no namespace {place.namespace} now: {advice}"
    if place.kind and names.find_kind(place.kind) is None:
        yield describe_unknown_kind(place.kind)


def _find_other_meaning(place: Place, names: Names) -> Place | None:
    """What else a person may mean by this place."""
    if place.kind in CLUSTER_SCOPED and place.namespace:
        return replace(place, namespace="")
    if place.kind in API_GROUPS:
        return _find_custom_namesake(place, names)
    if place.kind and names.find_kind(place.kind) is None:
        return replace(place, kind="")
    if place.kind or not place.namespace:
        return None
    if place.namespace == SYSTEM_NAMESPACE and place.name in COMPONENTS:
        return Place(kind=CONTROL_PLANE, name=place.name)
    if not place.name or not names.is_namespace(place.namespace):
        return Place(name=place.name or place.namespace)
    kind = names.find_kind(place.namespace)
    return Place(kind=kind, name=place.name) if kind else None


def _find_custom_namesake(place: Place, names: Names) -> Place | None:
    """The same kind in another API group, or the Rollout that may run a Deployment's pods."""
    for key in sorted(key for key in names.recorded if key.name == place.name):
        is_rollout = (place.kind, key.kind) == ("Deployment", "Rollout")
        is_here = place.namespace in ("", key.namespace)
        if is_here and (is_rollout or key.kind.startswith(f"{place.kind}.")):
            return replace(place, kind=key.kind)
    return None
