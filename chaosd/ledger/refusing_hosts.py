"""The hosts that answered 403 or 429 at the front door. Pure.

More requests could get the cluster's address banned.
"""

from collections.abc import Collection, Mapping
from datetime import datetime, timedelta
from typing import Annotated

from msgspec import Meta, Struct

from chaosd.ledger.fair_bound import bound_fairly

MAX_REFUSING_HOSTS = 200
_LEAVE_ALONE_FOR = timedelta(days=7)


class HostRefusal(Struct, frozen=True):
    """When a host refused a request."""

    at: Annotated[datetime, Meta(tz=True)]


HostRefusals = Mapping[str, HostRefusal]
"""By ``namespace/host``. The namespace only keeps one tenant from pushing the others out."""


def with_refusal(
    refusals: HostRefusals, namespace: str, host: str, now: datetime
) -> dict[str, HostRefusal]:
    """Record that a host has just refused a request."""
    new = {f"{namespace}/{host}": HostRefusal(now)}
    return bound_fairly(_recent(refusals, now) | new, MAX_REFUSING_HOSTS)


def without_hosts(refusals: HostRefusals, hosts: Collection[str]) -> dict[str, HostRefusal]:
    """Forget what these hosts refused, in every namespace."""
    return {key: each for key, each in refusals.items() if key.partition("/")[2] not in hosts}


def hosts_to_leave_alone(refusals: HostRefusals, now: datetime) -> frozenset[str]:
    """The hosts that get no request now, for any namespace."""
    return frozenset(key.partition("/")[2] for key in _recent(refusals, now))


def _recent(refusals: HostRefusals, now: datetime) -> dict[str, HostRefusal]:
    return {key: each for key, each in refusals.items() if abs(now - each.at) < _LEAVE_ALONE_FOR}
