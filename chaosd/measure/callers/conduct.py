"""Decide what each caller of a frozen pod did, from the helper's summary. Pure."""

from collections.abc import Mapping, Sequence
from functools import partial
from ipaddress import ip_address

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.service_figures import in_seconds
from chaosd.k8s.pods import Pod
from chaosd.ledger.callers import MAX_CALLERS, Caller, Conduct, Protocol, RealCallers
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.measure.callers.ports import Ports
from chaosd.measure.callers.summary import HOST_NETWORK, Peer, Summary

_MIN_SENDS = 3
"""In so many reads a caller must have sent, to have kept sending."""
_READ_INTERVAL = 2.0
_MAX_GAP = 5.0
"""Seconds between two reads. With more, their times are too vague."""
_WORST_FIRST = tuple(Conduct)


class Identity(Struct, frozen=True):
    """The workload behind an address. The default is an unknown caller."""

    workload: str | None = None
    owner: str | None = None
    revision: Revision = UNKNOWN
    has_opted_in: bool = False
    has_stopped: bool = False
    """Whether its pod has restarted or begun to stop, which also closes connections."""


class Terms(Struct, frozen=True):
    """Callers must let go within ``limit_seconds``. The ``ports`` are None if unknown."""

    limit_seconds: float
    ports: Ports | None = None
    ended_at: float | None = None
    """When the frozen container ended, if it did."""
    workload: str = ""
    """The frozen pod's workload."""

    @property
    def were_freed(self) -> bool:
        return self.ended_at is not None and self.ended_at <= self.limit_seconds


def is_inside(address: str, victim: Pod) -> bool:
    """Whether a connection comes from one of the frozen pod's own containers."""
    has_loopback_ip = victim.status.pod_ip.startswith("127.")  # as all pods in the sandbox
    return address in victim.ips or (ip_address(address).is_loopback and not has_loopback_ip)


def without_insiders(summary: Summary, victim: Pod, limit: float) -> Summary:
    """Drop the kubelet's probes, and the pod's own containers unless they kept sending.

    A probe asks once and times out. Anything else from the node's address is a caller on the host's
    network. A sidecar has no other pod to turn to, so its open connection says nothing.
    """

    def is_insider(peer: Peer) -> bool:
        if peer.address == victim.status.host_ip:
            return peer.closed is not None and peer.closed <= limit and not peer.is_multiplexed
        return is_inside(peer.address, victim) and not _has_kept_sending(peer, limit)

    return replace(summary, peers=tuple(peer for peer in summary.peers if not is_insider(peer)))


def rank_addresses(summary: Summary, terms: Terms) -> dict[str, bool]:
    """Say of each address whether it may be stuck. Those that matter most come first."""
    callers = ((_judge_peer(peer, Identity(), summary, terms), peer) for peer in summary.peers)
    addresses: dict[str, bool] = {}
    for caller, peer in sorted(callers, key=lambda pair: _rank(pair[0], terms.limit_seconds)):
        addresses.setdefault(peer.address, caller.shows_harm(terms.limit_seconds))
    return addresses


def judge_callers(
    summary: Summary | None, terms: Terms, identities: Mapping[str, Identity]
) -> RealCallers:
    """Build the record of a freeze's callers. ``identities`` has the known ones, by address."""
    ports = terms.ports or Ports()
    serves_channels = any(protocol is not Protocol.HTTP for protocol in ports.judged.values())
    record = RealCallers(
        is_judged=None if terms.ports is None else serves_channels,
        limit=terms.limit_seconds,
        were_freed=terms.were_freed,
        has_channels=ports.has_channels,
        is_behind_proxy=ports.is_behind_proxy,
    )
    if summary is None:
        return replace(record, why="the helper did not report the pod's connections")
    by_workload: dict[str | None, list[Caller]] = {}
    for peer in summary.peers:
        caller = _judge_peer(peer, identities.get(peer.address, Identity()), summary, terms)
        by_workload.setdefault(caller.workload, []).append(caller)
    merged = (_merge(pods, terms.limit_seconds) for pods in by_workload.values())
    callers = sorted(merged, key=partial(_rank, limit=terms.limit_seconds))
    return replace(
        record,
        seen=tuple(callers[:MAX_CALLERS]),
        more=len(callers[MAX_CALLERS:]),
        why=_why_incomplete(summary, terms),
    )


def _judge_peer(peer: Peer, identity: Identity, summary: Summary, terms: Terms) -> Caller:
    protocol = terms.ports.judged.get(peer.port) if terms.ports else None
    could_stay = peer.is_multiplexed if protocol is Protocol.HTTP else protocol is not None
    is_sibling = identity.workload == terms.workload
    return Caller(
        _conduct_of(peer, identity, summary, terms.limit_seconds),
        identity.workload,
        identity.owner,
        identity.revision.release,
        identity.has_opted_in,
        is_judged=could_stay and not (is_sibling or terms.were_freed),
        port=peer.port,
        first=peer.first_sent,
        last=max(peer.first_sent, peer.last_sent or 0.0),
        closed=peer.closed,
        queued_until=peer.queued_until,
        protocol=protocol,
        is_multiplexed=peer.is_multiplexed,
        template_hash=identity.revision.template_hash,
    )


def _conduct_of(peer: Peer, identity: Identity, summary: Summary, limit: float) -> Conduct:
    # A read shows what happened at any time since the one before.
    lag = summary.longest_gap if summary.longest_gap > _MAX_GAP else 0.0
    if _has_kept_sending(peer, limit + lag):
        return Conduct.KEPT_SENDING
    if peer.closed is None:
        return Conduct.WAITED if _reaches(summary, limit) else Conduct.UNCLEAR
    if peer.closed > limit:
        return Conduct.WAITED if peer.closed - lag > limit else Conduct.UNCLEAR
    # An unknown one may be a probe, or a pod that is gone.
    return Conduct.LET_GO if identity.workload and not identity.has_stopped else Conduct.UNCLEAR


def _has_kept_sending(peer: Peer, limit: float) -> bool:
    return peer.sends >= _MIN_SENDS and (peer.last_sent or 0.0) > limit


def _reaches(summary: Summary, limit: float) -> bool:
    return summary.until >= limit - _READ_INTERVAL


def _merge(callers: Sequence[Caller], limit: float) -> Caller:
    """Merge the pods of one calling workload. The pod that behaved worst decides."""
    worst = min(callers, key=partial(_rank, limit=limit))
    queued = (caller.queued_until for caller in callers if caller.port == worst.port)
    worst = replace(worst, queued_until=max(filter(None, queued), default=None))
    if len({caller.release for caller in callers}) > 1:  # a pod that is stopping has none
        return replace(worst, release="", template_hash="")
    return worst


def _rank(caller: Caller, limit: float) -> tuple[object, ...]:
    """Order callers so that a full record loses neither harm, nor a caller that has opted in."""
    return (
        not (caller.is_stuck and caller.has_opted_in),
        not caller.is_at_fault,
        not caller.shows_harm(limit),
        not caller.is_judged,
        not (caller.is_stuck or caller.workload),
        not caller.has_channel,
        not (caller.has_channel or caller.is_multiplexed),
        _WORST_FIRST.index(caller.conduct),
        not caller.has_opted_in,
        caller.closed is not None,
        -(caller.closed or caller.last),
        caller.workload or "",
    )


def _why_incomplete(summary: Summary, terms: Terms) -> str | None:
    if summary.problem == HOST_NETWORK:
        return "the connections of a pod on the host's network aren't read"
    if summary.problem:
        return "the helper could not read the pod's connections"
    if not (_reaches(summary, terms.limit_seconds) or terms.were_freed):
        read = f"the pod's connections were read for {in_seconds(summary.until)}"
        return f"{read}, and callers have {terms.limit_seconds:g} s to let go"
    if summary.longest_gap > _MAX_GAP:
        return "the helper's reads of the pod's connections had gaps"
    closed = summary.left_out_closed
    if summary.left_out and (closed is None or closed > terms.limit_seconds):
        return "the pod had too many waiting callers to report"
    return None
