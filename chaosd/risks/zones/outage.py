"""Places the replacements for the pods of a failed zone, by kube-scheduler's filters.

The zone's nodes are still there, tainted as unreachable. Their evicted pods stay Terminating,
because no kubelet confirms their end. Spread constraints don't count such pods; affinity and
anti-affinity do.

By default, the pods are evicted after five minutes. The filters include a spread's ``maxSkew``,
``minDomains``, ``matchLabelKeys``, ``nodeAffinityPolicy`` and ``nodeTaintsPolicy``.
"""

from array import array
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import cache
from typing import NamedTuple

from chaosd.k8s.scheduling import NodeSet
from chaosd.risks.zones.demands import Demands, Needs, Spread, Term
from chaosd.risks.zones.layout import Group, Layout, Replica, unlisted_amount
from chaosd.risks.zones.tallies import Presence, Skew

type Tally = Presence | Skew
_MAX_RECOUNTED_GROUPS = 8
"""A tally of more groups is kept for the next workload, so that the cost stays linear."""


class Cause(StrEnum):
    """Why a pod doesn't come back."""

    STATEFUL_SET = "statefulSet"
    DAEMON_SET = "daemonSet"
    NO_CONTROLLER = "noController"
    TOLERATION = "toleration"
    NODE_SELECTOR = "nodeSelector"
    TAINTS = "taints"
    VOLUME = "volume"
    VOLUME_IN_USE = "volumeInUse"
    AFFINITY = "affinity"
    ANTI_AFFINITY = "antiAffinity"
    SPREAD = "spread"
    CAPACITY = "capacity"


class Obstacle(NamedTuple):
    """The filter that left no node, and the topology key or claim that it is about."""

    cause: Cause
    subject: str | None = None


class Stuck(NamedTuple):
    """The pods of a group whose replacements stay Pending, and why the first one does."""

    replicas: list[Replica]
    obstacle: Obstacle


class _Filter(NamedTuple):
    obstacle: Obstacle
    allowed: Callable[[], NodeSet]


def _always(nodes: NodeSet) -> Callable[[], NodeSet]:
    return lambda: nodes


class Outage:
    """The failure of one zone. ``changed`` has other demands for some groups, to try a fix."""

    def __init__(self, layout: Layout, zone: str, changed: Mapping[Group, Demands]) -> None:
        self._layout = layout
        self._nodes = layout.nodes
        self._zone = zone
        self._changed = changed
        self._alive = layout.nodes.all & ~layout.nodes.zones[zone]
        self._free = {resource: dict(free) for resource, free in layout.nodes.free.items()}
        self._too_full: dict[Needs, NodeSet] = defaultdict(int)
        self._last_node = 0
        self._placed: dict[Group, array[int]] = defaultdict(lambda: array("I"))
        self._kept: dict[Hashable, Tally] = {}
        self._kept_by_group: dict[Group, list[Tally]] = defaultdict(list)
        self._current: list[Tally] = []
        self._counts_others: set[Group] = set()
        self._domain_counts: dict[tuple[str, NodeSet], int] = {}

    def replace_pods(self) -> dict[Group, Stuck]:
        """Place all replacements, the largest first. Returns those that find no node."""
        zone_of = self._nodes.zone_of
        groups = [group for groups in self._layout.workloads.values() for group in groups]
        groups.sort(key=lambda group: dict(group.demands.needs).get("memory", 0), reverse=True)
        stuck = {}
        for group in groups:
            lost = [replica for replica in group.replicas if zone_of[replica.node] == self._zone]
            if lost and group.is_replaced and (left := self._place_all(group, lost)):
                stuck[group] = left
        while self._retry(stuck):
            pass
        return stuck

    def _retry(self, stuck: dict[Group, Stuck]) -> bool:
        """Try those again that other replacements can help. Returns whether one was placed."""
        has_placed = False
        for group, before in list(stuck.items()):
            if group in self._counts_others:
                left = self._place_all(group, before.replicas)
                has_placed |= left is None or len(left.replicas) < len(before.replicas)
                if left is None:
                    del stuck[group]
                else:
                    stuck[group] = left
        return has_placed

    def _place_all(self, group: Group, replicas: Sequence[Replica]) -> Stuck | None:
        demands = self._changed.get(group, group.demands)
        self._current = []
        filters = list(self._filters(group, demands))
        if demands.affinity:
            self._counts_others.add(group)
        failures = [
            (replica, obstacle)
            for replica in replicas
            if (obstacle := self._place(group, replica, filters))
        ]
        return Stuck([replica for replica, _ in failures], failures[0][1]) if failures else None

    def _place(self, group: Group, replica: Replica, filters: list[_Filter]) -> Obstacle | None:
        nodes = self._alive
        for volume in replica.volumes:
            nodes &= volume.nodes
            if not nodes:
                return Obstacle(Cause.VOLUME, volume.claim)
        for obstacle, allowed in filters:
            nodes &= allowed()
            if not nodes:
                return obstacle
        for volume in replica.volumes:
            if volume.is_exclusive:
                return Obstacle(Cause.VOLUME_IN_USE, volume.claim)
        node = self._take_room(nodes, group.demands.needs)
        if node is None:
            return Obstacle(Cause.CAPACITY)
        self._placed[group].append(node)
        for tally in (*self._current, *self._kept_by_group.get(group, ())):
            tally.add(node)
        return None

    def _take_room(self, nodes: NodeSet, needs: Needs) -> int | None:
        """Reserve resources on one of the nodes. They take turns, as the scheduler spreads load."""
        nodes &= ~self._too_full[needs]
        while nodes:
            earlier = nodes & ((1 << self._last_node) - 1)
            node = self._last_node = (earlier or nodes).bit_length() - 1
            left = [
                (name, self._free[name].get(node, unlisted_amount(name)) - amount)
                for name, amount in needs
            ]
            if all(amount >= 0 for _, amount in left):
                for name, amount in left:
                    self._free[name][node] = amount
                return node
            self._too_full[needs] |= 1 << node
            nodes ^= 1 << node
        return None

    def _filters(self, group: Group, demands: Demands) -> Iterator[_Filter]:
        selected = self._nodes.selected(demands.node_selector, demands.node_affinity)
        controller = self._layout.controllers.get(group.workload)
        if controller is not None and controller.node_name is not None:
            selected &= self._nodes.named([controller.node_name])
        yield _Filter(Obstacle(Cause.NODE_SELECTOR), _always(selected))
        tolerated = self._nodes.tolerated(demands.tolerations)
        yield _Filter(Obstacle(Cause.TAINTS), _always(tolerated))
        if demands.accepts_unreachable_node:
            # The empty nodes of the failed zone score best, so the replacement goes back there.
            yield _Filter(Obstacle(Cause.TOLERATION), _always(0))
        if demands.affinity:
            yield from self._affinity_filters(group, demands.affinity)
        for term in demands.anti_affinity:
            yield self._anti_affinity_filter(group, term, None)
        for term, holders in self._layout.repelling(group):
            # A term that only keeps a group's own pods apart has its filter above.
            if holders != [group] or term not in demands.anti_affinity:
                yield self._anti_affinity_filter(group, term, holders)
        labelled = self._nodes.all
        for key in demands.spread_keys:
            labelled &= self._nodes.with_label(key)
            yield _Filter(Obstacle(Cause.SPREAD, key), _always(labelled))
        for spread in demands.spreads:
            eligible = labelled & selected if spread.honors_affinity else labelled
            if spread.honors_taints:
                eligible &= tolerated & self._alive
            yield self._spread_filter(group, spread, eligible)

    def _affinity_filters(self, group: Group, wanted: Iterable[Term]) -> Iterator[_Filter]:
        """A pod counts only if it matches all terms. The first of its kind may go anywhere."""
        terms = group.demands.affinity

        @cache  # or each term would be compared with all others
        def partners() -> list[Group]:
            matches = (self._layout.matching(each.namespaces, each.selector) for each in terms)
            return list(set.intersection(*map(set, matches)))

        def filter_of(term: Term) -> _Filter:
            near = self._presence((terms, term), group, term.key, partners)
            may_be_first = not near.nodes and group in partners()
            anywhere = self._nodes.with_label(term.key) if may_be_first else 0
            return _Filter(Obstacle(Cause.AFFINITY, term.key), lambda: near.nodes or anywhere)

        return map(filter_of, wanted)

    def _anti_affinity_filter(
        self, group: Group, term: Term, holders: list[Group] | None
    ) -> _Filter:
        """Keep away from the ``holders`` of a term, or without any, from the pods it matches."""
        near = self._presence(
            (term, holders is None),
            group,
            term.key,
            lambda: holders or self._layout.matching(term.namespaces, term.selector),
        )
        return _Filter(Obstacle(Cause.ANTI_AFFINITY, term.key), lambda: ~near.nodes)

    def _presence(
        self, identity: Hashable, group: Group, key: str, find: Callable[[], list[Group]]
    ) -> Tally:
        if identity in self._kept:
            return self._kept[identity]
        groups = find()
        tally = Presence(self._nodes, key, self._occupied(groups, with_terminating=True))
        return self._track(identity, tally, groups, group)

    def _spread_filter(self, group: Group, spread: Spread, eligible: NodeSet) -> _Filter:
        namespace = group.workload.namespace
        room = spread.max_skew - spread.selector.matches(group.labels)
        identity = (namespace, spread, eligible, room)
        if identity in self._kept:
            self._counts_others.add(group)
            tally = self._kept[identity]
        else:
            groups = self._layout.matching((namespace,), spread.selector)
            if groups != [group]:
                self._counts_others.add(group)
            occupied = self._occupied(groups, with_terminating=False)
            domains = self._count_domains(spread.key, eligible)
            tally = Skew(
                self._nodes, spread, occupied, eligible=eligible, domains=domains, room=room
            )
            self._track(identity, tally, groups, group)
        return _Filter(Obstacle(Cause.SPREAD, spread.key), lambda: ~tally.nodes)

    def _count_domains(self, key: str, eligible: NodeSet) -> int:
        if (key, eligible) not in self._domain_counts:
            domains = self._nodes.domains(key).values()
            self._domain_counts[key, eligible] = sum(bool(nodes & eligible) for nodes in domains)
        return self._domain_counts[key, eligible]

    def _track(
        self, identity: Hashable, tally: Tally, groups: list[Group], placing: Group
    ) -> Tally:
        """Have a tally of ``groups`` count their replacements."""
        if len(groups) > _MAX_RECOUNTED_GROUPS:
            self._kept[identity] = tally
            for group in groups:
                self._kept_by_group[group].append(tally)
        elif placing in groups:
            self._current.append(tally)
        return tally

    def _occupied(self, groups: list[Group], *, with_terminating: bool) -> Iterator[int]:
        """The node of each pod of these groups."""
        zone_of = self._nodes.zone_of
        for group in groups:
            counts_all = with_terminating or group.demands.stays_on_unreachable_node
            for replica in group.replicas:
                if counts_all or zone_of[replica.node] != self._zone:
                    yield replica.node
            yield from self._placed.get(group, ())
