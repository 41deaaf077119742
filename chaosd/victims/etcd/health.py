"""Judge an etcd cluster's health, and the loss of members, by what its members answer. Pure.

The guard, recovery, metrics and status all use this one result.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime
from typing import override

from msgspec import Struct, field
from msgspec.structs import replace

from chaosd.config.model import ETCD, MemberRole
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.reasons import Code, Reason, Reasons, is_only_unchecked
from chaosd.victims.draw import rank

MAX_LAG = 1_000
"""By how many applied log entries a member may be behind its leader."""
_MIN_VOTERS = 3
LEADER = "leader"
FOLLOWER = "follower"
LEARNER = "learner"
MEMBER = "Member"
"""The kind of a victim that keeps running: a leader that transfers leadership."""
_CHECK_MEMBERS = "Check `etcdctl member list`, and add any missing member again"


class Place(Struct, frozen=True):
    """Where a declared member is reached and, if known, where it runs."""

    endpoint: str = ""
    pod: str = ""
    """As ``namespace/name``."""
    node: str = ""
    leaving: bool = False
    """Whether its pod is being deleted."""


class Header(Struct, frozen=True):
    """The member that answered, and its cluster."""

    member_id: int
    cluster_id: int = 0


class Status(Struct, frozen=True, rename="camel"):
    """A member's own status. ``leader`` is the ID of its leader, or 0 for none."""

    header: Header
    leader: int = 0
    raft_applied_index: int = 0
    is_learner: bool = False
    version: str = ""
    db_size: int = 0
    db_size_in_use: int = 0


class Listed(Struct, frozen=True, rename="camel"):
    """An entry in etcd's member list."""

    id: int = field(name="ID")
    name: str = ""
    is_learner: bool = False
    peer_urls: tuple[str, ...] = field(default=(), name="peerURLs")
    client_urls: tuple[str, ...] = field(default=(), name="clientURLs")


class Alarm(Struct, frozen=True):
    """An alarm that a member raised. A kind that the gateway has no name for is a number."""

    member_id: int = field(default=0, name="memberID")
    alarm: str | int = "NONE"


class MemberReply(Struct, frozen=True):
    """Everything that one member answered."""

    status: Status
    error: str = ""
    """Why it served no linearizable read; empty if it did."""
    listed: tuple[Listed, ...] = ()
    """The members that it knows. A learner refuses to list them."""
    alarms: tuple[Alarm, ...] = ()
    """The alarms of the entire cluster."""
    place: Place = Place()
    """Where it was asked."""

    @property
    def id(self) -> int:
        return self.status.header.member_id


class Member(Struct, frozen=True, rename="camel", kw_only=True):
    """One member. If it doesn't answer, it has no sizes or version."""

    name: str
    """Empty if another member has the same name."""
    id: str
    role: str = FOLLOWER
    """Leader, follower or learner."""
    healthy: bool = True
    error: str | None = None
    """Why it is not healthy."""
    lag: int | None = None
    """How many applied entries it is behind the leader; None if unknown."""
    endpoint: str = ""
    pod: str | None = None
    """As ``namespace/name``; None if unknown."""
    node: str | None = None
    """None if unknown."""
    version: str = ""
    size: int = 0
    """The size of its database in bytes."""
    in_use: int = 0
    """How many of those bytes are in use."""
    alarms: tuple[str, ...] = ()
    peer_urls: tuple[str, ...] = ()
    client_urls: tuple[str, ...] = ()
    """What it advertises to clients. The ``endpoint`` may be another port, which serves HTTP."""

    @property
    def key(self) -> str:
        """A name that is unique in its cluster."""
        return self.name or self.id

    @override
    def __str__(self) -> str:
        return f"{self.name or '(unnamed)'} ({self.id})"


class ClusterHealth(Struct, frozen=True, rename="camel", kw_only=True):
    """One cluster as it was ``at`` that time."""

    cluster: str
    at: datetime
    voters: int = 0
    healthy: int = 0
    quorum: int = 0
    """How many voters must be healthy for it to work."""
    margin: int = 0
    """How many voters it could lose now and still work, by number alone."""
    leader: str | None = None
    against: Reasons = ()
    """Every reason why none of its members may be taken down now."""
    members: tuple[Member, ...] = ()
    known: bool = True
    """False if no member answered. The numbers then mean nothing."""
    answered_at: datetime | None = None
    """When a member last answered."""
    under_way: tuple[str, ...] = ()
    """The open actions on it, from the ledger. Only the status fills this in."""

    @property
    def leading(self) -> Member | None:
        """The member that all healthy voters take for the leader; None when they don't agree."""
        return next((member for member in self.members if member.role == LEADER), None)

    @property
    def has_unchecked(self) -> bool:
        """Whether its members or its backup can only be checked from chaosd's pod."""
        return any(reason.code is Code.NOT_CHECKED_HERE for reason in self.against)

    @property
    def is_undecided(self) -> bool:
        """Whether it passed all checks but those that only chaosd's pod can run."""
        return is_only_unchecked(self.against)

    def loss_reasons(self, lost: Collection[Member]) -> Reasons:
        """A reason if losing these members together would cost the quorum."""
        voters = [member for member in lost if member.role != LEARNER]
        left = self.healthy - sum(member.healthy for member in voters)
        if not voters or left >= self.quorum:
            return ()
        detail = f"{left} of {self.voters} voters would be left healthy, and its quorum is"
        return (self.reason(Code.ETCD_QUORUM, f"{detail} {self.quorum}"),)

    def reason(self, code: Code, detail: str) -> Reason:
        """A reason that names the cluster."""
        return Reason(code, f"etcd {self.cluster}: {detail}")


def read_health(
    name: str, at: datetime, answers: Sequence[tuple[Place, MemberReply | str]]
) -> ClusterHealth:
    """Combine the answers of the declared members. A string says why one didn't answer.

    The cluster's members are those in the member lists, not those that were declared.
    """
    replies = dict[int, MemberReply]()
    silent = list[tuple[Place, str]]()
    for place, answer in answers:
        if isinstance(answer, str):
            message = answer if answer.startswith(place.endpoint) else f"{place.endpoint}: {answer}"
            silent.append((place, message))
        else:
            error = answer.error or ("its pod is being deleted" if place.leaving else "")
            replies[answer.id] = replace(answer, error=error, place=place)
    listed: dict[int, Listed] = {}
    for reply in replies.values():
        for entry in reply.listed:
            listed.setdefault(entry.id, entry)
    problems = []
    if not listed:
        problems = [(Code.ETCD_UNREADABLE, message) for _, message in silent]
    elif len(answers) > len(listed):
        problems.append((Code.ETCD_UNREADABLE, _describe_surplus(answers, listed)))
    # Silent members can't be told apart, so each gets the errors of all of them.
    why = "; ".join(message for _, message in silent) or "no declared endpoint answers as it"
    places = iter([place for place, _ in silent])
    for member_id in [member_id for member_id in listed if member_id not in replies]:
        status = Status(Header(member_id))
        replies[member_id] = MemberReply(status, why, place=next(places, Place()))
    members = _build_members(listed.values(), replies)
    if members:
        problems += [
            *_voter_problems(members),
            *_disagreements(listed, replies),
            *_alarms(members, replies),
        ]
    return _summarize(name, at, members, problems)


def _describe_surplus(
    answers: Sequence[tuple[Place, MemberReply | str]], listed: Collection[int]
) -> str:
    """Say why more pods or endpoints are declared than the cluster has members."""
    ids = {place: reply.id for place, reply in answers if isinstance(reply, MemberReply)}
    members = {place.pod or place.endpoint for place, id_ in ids.items() if id_ in listed}
    others = [place for place, _ in answers if (place.pod or place.endpoint) not in members]
    silent = [place for place in others if place not in ids]
    # While a member is down, it may be any of those that don't answer.
    members_down = len(set(listed) - set(ids.values()))
    strangers = [place for place in others if place in ids or not members_down]
    if strangers:
        return _describe_strangers(strangers)
    if len(silent) > members_down:
        names = ", ".join(place.pod or place.endpoint for place in silent)
        return f"not all of {names} are members, and none of them answers. {_CHECK_MEMBERS}"
    counts = f"{len(answers)} are declared, and its members list {len(listed)}"
    return f"{counts}: declare each with its own address"


def _describe_strangers(places: Sequence[Place]) -> str:
    """Name the places that are surely no members."""
    names = ", ".join(place.pod or place.endpoint for place in places)
    if not all(place.pod for place in places):
        return f"no member answers at {names}: add the member again, or remove that endpoint"
    subject = f"pod {names} isn't a member" if len(places) == 1 else f"pods {names} aren't members"
    return f"the {subject} (removed from the cluster, or never added). {_CHECK_MEMBERS}"


def _summarize(
    name: str, at: datetime, members: Sequence[Member], problems: Sequence[tuple[Code, str]]
) -> ClusterHealth:
    """Count the voters, and turn the ``problems`` into reasons."""
    voters = [member for member in members if member.role != LEARNER]
    healthy = [member for member in voters if member.healthy]
    quorum = len(voters) // 2 + 1
    health = ClusterHealth(
        cluster=name,
        at=at,
        voters=len(voters),
        healthy=len(healthy),
        quorum=quorum,
        margin=len(healthy) - quorum,
        leader=next((member.key for member in voters if member.role == LEADER), None),
        members=tuple(members),
        known=bool(members),
        answered_at=at if members else None,
    )
    against = [health.reason(code, detail) for code, detail in problems]
    return replace(health, against=(*against, *health.loss_reasons(healthy[:1])))


def _build_members(listed: Collection[Listed], replies: dict[int, MemberReply]) -> list[Member]:
    voters = [replies[entry.id] for entry in listed if not entry.is_learner]
    leaders = {reply.status.leader for reply in voters if not reply.error}
    leader = next((reply for reply in voters if leaders == {reply.id}), None)
    names = Counter(entry.name for entry in listed)
    raised = {alarm for reply in replies.values() for alarm in reply.alarms}
    return [
        Member(
            name=entry.name if names[entry.name] == 1 else "",
            id=f"{entry.id:x}",
            role=_role(entry, is_leader=reply is leader),
            healthy=not reply.error,
            error=reply.error or None,
            lag=_lag(leader, reply),
            endpoint=reply.place.endpoint,
            pod=reply.place.pod or None,
            node=reply.place.node or None,
            peer_urls=entry.peer_urls,
            client_urls=entry.client_urls,
            version=reply.status.version,
            size=reply.status.db_size,
            in_use=reply.status.db_size_in_use,
            alarms=tuple(
                sorted(str(alarm.alarm) for alarm in raised if alarm.member_id == entry.id)
            ),
        )
        for entry in listed
        for reply in [replies[entry.id]]
    ]


def _role(entry: Listed, *, is_leader: bool) -> str:
    if entry.is_learner:
        return LEARNER
    return LEADER if is_leader else FOLLOWER


def _lag(leader: MemberReply | None, reply: MemberReply) -> int | None:
    if leader is None or reply.error:
        return None
    return max(0, leader.status.raft_applied_index - reply.status.raft_applied_index)


def _voter_problems(members: Sequence[Member]) -> Iterator[tuple[Code, str]]:
    """All voters must be healthy and caught up, and there must be enough to lose one."""
    voters = [member for member in members if member.role != LEARNER]
    if len(voters) < _MIN_VOTERS:
        detail = f"{len(voters)} voters; with fewer than {_MIN_VOTERS}, losing one loses quorum"
        yield Code.ETCD_FEW_VOTERS, detail
    if unhealthy := [f"{member}: {member.error}" for member in voters if member.error]:
        healthy = f"{len(voters) - len(unhealthy)} of {len(voters)} voters healthy"
        yield Code.ETCD_UNHEALTHY, f"{healthy}, not {'; '.join(unhealthy)}"
    if behind := [
        f"{voter} by {voter.lag} entries" for voter in voters if (voter.lag or 0) > MAX_LAG
    ]:
        detail = f"{', '.join(behind)} behind the leader; {MAX_LAG} is the most allowed"
        yield Code.ETCD_LAG, detail


def _disagreements(
    listed: dict[int, Listed], replies: dict[int, MemberReply]
) -> Iterator[tuple[Code, str]]:
    """One cluster ID, one member list, one leader: among all that are healthy."""
    healthy = [reply for reply in replies.values() if not reply.error]
    clusters = sorted({f"{reply.status.header.cluster_id:x}" for reply in healthy})
    if len(clusters) > 1:
        detail = f"its members say that they are in {len(clusters)} clusters: {', '.join(clusters)}"
        yield Code.ETCD_DISAGREES, detail
    voters = [reply for reply in healthy if reply.id in listed and not listed[reply.id].is_learner]
    lists = {frozenset((entry.id, entry.is_learner) for entry in reply.listed) for reply in voters}
    if len(lists) > 1:
        yield Code.ETCD_DISAGREES, f"its members give {len(lists)} different member lists"
    leaders = sorted({reply.status.leader for reply in voters})
    if not leaders:
        yield Code.ETCD_NO_LEADER, "no member names a leader"
    elif 0 in leaders:
        who = ", ".join(f"{reply.id:x}" for reply in voters if not reply.status.leader)
        yield Code.ETCD_NO_LEADER, f"no leader is known to {who}"
    elif len(leaders) > 1:
        named = ", ".join(f"{leader:x}" for leader in leaders)
        yield Code.ETCD_DISAGREES, f"its members name {len(leaders)} leaders: {named}"
    elif leaders[0] not in listed or listed[leaders[0]].is_learner:
        yield Code.ETCD_NO_LEADER, f"its leader {leaders[0]:x} is not a listed voter"


def _alarms(
    members: Sequence[Member], replies: dict[int, MemberReply]
) -> Iterator[tuple[Code, str]]:
    """The raised alarms, including those of members that were removed."""
    names = {member.id: str(member) for member in members}
    raised = {(f"{a.member_id:x}", a.alarm) for reply in replies.values() for a in reply.alarms}
    if alarms := sorted(f"{alarm} on {names.get(id_, id_)}" for id_, alarm in raised):
        yield Code.ETCD_ALARM, f"alarm {', '.join(alarms)}"


def with_open_intents(health: ClusterHealth, intents: Iterable[Intent]) -> ClusterHealth:
    """The cluster with those of the open ``intents`` that hold its lock."""
    holders = (intent for intent in intents if f"{ETCD}/{health.cluster}" in intent.locks)
    return replace(health, under_way=tuple(map(_describe, holders)))


def _describe(intent: Intent) -> str:
    state = "has not recovered yet" if intent.verdict is Verdict.NOT_RECOVERED else "under way"
    return f"{state}: {intent.action} by policy {intent.policy}, victim {intent.victim.path}"


def role_reasons(role: MemberRole, cluster: ClusterHealth, member: Member) -> Reasons:
    """Why ``member`` doesn't have that role at this moment. A learner is never chosen."""
    leadership = f"{cluster.leader} leads" if cluster.leader else "there is no leader"
    detail = ""
    if member.role == LEARNER:
        detail = f"{member} is a learner, which has no vote"
    elif role == "leader" and member.role != LEADER:
        detail = f"only the leader is chosen, and {leadership}"
    elif role == "follower" and (member.role == LEADER or not cluster.leader):
        detail = f"only followers are chosen, and {leadership}"
    return (Reason(Code.ETCD_ROLE, detail),) if detail else ()


def choose_next_leader(cluster: ClusterHealth, intent_id: str) -> Member | None:
    """Choose the next leader: the healthy follower with the least lag, ties broken by a draw.

    None if no follower has caught up.
    """
    followers = (
        member
        for member in cluster.members
        if member.role == FOLLOWER and member.lag is not None and member.lag <= MAX_LAG
    )
    return min(
        followers,
        key=lambda member: (member.lag or 0, rank("", intent_id, member.id)),
        default=None,
    )
