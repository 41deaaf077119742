"""Helper pods that no intent owns. The leader and ``chaosd halt`` both stop them.

The leader searches at once, and then every 30 seconds: while a live policy uses helpers, after the
loss of a ledger, and while no configuration is valid. It ends their freezes and cuts, and deletes
those that haven't acted. A halt does the same before it confirms. If the person who halts may not
list helpers, it confirms anyway, unless the ledger was lost.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Protocol, runtime_checkable

from chaosd.config.model import Helper, TargetKind
from chaosd.ledger.store import LedgerStore, LedgerUnusable
from chaosd.victims.helper_owners import HelperOwners


@runtime_checkable
class StrayEnder(Protocol):
    """A Target that can find helper pods without the ledger."""

    def end_strays(
        self, settings: Helper | None, read_owners: Callable[[], HelperOwners], now: datetime
    ) -> Sequence[str]:
        """Stop the helpers that no intent owns. Returns what may still act."""


def end_stray_helpers(
    targets: Mapping[TargetKind, object], store: LedgerStore, settings: Helper | None, now: datetime
) -> Sequence[str]:
    """Thaw and delete stray helpers. Returns those that may still act. Raises CallFailed.

    Without ``settings``, all namespaces are searched.
    """
    target = targets.get(TargetKind.POD)
    if not isinstance(target, StrayEnder):
        return ()
    return target.end_strays(settings, partial(read_helper_owners, store), now)


def read_helper_owners(store: LedgerStore) -> HelperOwners:
    """The intents that account for helper pods; none if the ledger is unusable."""
    with suppress(LedgerUnusable):
        return HelperOwners.of(store.read().ledger)
    return HelperOwners()
