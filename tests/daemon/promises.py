"""Checks the promises against the cluster's journal and the ledger."""

from collections import Counter
from collections.abc import Sequence
from datetime import datetime

from chaosd.config.model import Configuration
from chaosd.kill.limits import DAY, HOUR
from chaosd.ledger import store
from chaosd.ledger.ledger import Intent, Ledger, Result
from chaosd.schedule.windows import strikeable_until
from tests.support.sandbox import Removal
from tests.support.scenes.cluster_side import NAMESPACE, Sandbox

type Struck = tuple[Removal, Intent | None]


def read_ledger(sandbox: Sandbox) -> Ledger:
    """The ledger as it lies in the cluster."""
    item = sandbox.cluster.get("configmaps", NAMESPACE, "chaosd-ledger")
    assert item is not None, "there is no ledger"
    return store.decode(item["data"]["ledger.json"])


def broken_promises(
    sandbox: Sandbox,
    configuration: Configuration,
    halted: Sequence[tuple[datetime, datetime | None]] = (),
    opted_in: frozenset[str] = frozenset(),
) -> list[str]:
    """Every promise that was broken, in words.

    ``halted`` are the spans from a halt's acknowledgement to its end; ``opted_in`` the prefixes of
    the names of pods that may be victims (``namespace/name``).
    """
    ledger = read_ledger(sandbox)
    intents = {intent.id: intent for intent in ledger.all_intents()}
    removals = [removal for removal, _ in sandbox.journal.struck]
    struck = [(removal, intents.get(key)) for removal, key in sandbox.journal.struck]
    result = _only_opted_in(removals, opted_in)
    result += _once_each(struck)
    result += _in_windows(struck, configuration)
    result += _in_limits(removals, configuration)
    result += _not_while_halted(removals, halted)
    result += _evictions_only(struck)
    result += _told_truly(struck, list(intents.values()))
    return result


def _only_opted_in(removals: Sequence[Removal], opted_in: frozenset[str]) -> list[str]:
    return [
        f"promise 1: {r.namespace}/{r.name} has not opted in"
        for r in removals
        if not any(f"{r.namespace}/{r.name}".startswith(prefix) for prefix in opted_in)
    ]


def _once_each(struck: Sequence[Struck]) -> list[str]:
    result = [
        f"promise 9: {removal.namespace}/{removal.name} was not written down before"
        for removal, intent in struck
        if intent is None
    ]
    acted = Counter(intent.action_id for _, intent in struck if intent)
    result += [f"promise 2: {action} struck {n} times" for action, n in acted.items() if n > 1]
    return result


def _in_windows(struck: Sequence[Struck], configuration: Configuration) -> list[str]:
    result = []
    for removal, intent in struck:
        policy = configuration.policy(intent.policy) if intent else None
        if policy and not strikeable_until(policy.windows, policy.deadline, removal.at):
            result.append(f"promise 3: {removal.name} at {removal.at} outside the window")
    return result


def _in_limits(removals: Sequence[Removal], configuration: Configuration) -> list[str]:
    result = []
    limits = configuration.limits
    for index, removal in enumerate(removals):
        before = removals[: index + 1]
        for span, limit in ((HOUR, limits.per_hour), (DAY, limits.per_day)):
            n = sum(removal.at - span < other.at <= removal.at for other in before)
            if limit is not None and n > limit:
                result.append(f"promise 4: {n} kills within {span} at {removal.at}")
    return result


def _not_while_halted(
    removals: Sequence[Removal], halted: Sequence[tuple[datetime, datetime | None]]
) -> list[str]:
    return [
        f"promise 7: {removal.name} at {removal.at} after a halt was acknowledged at {start}"
        for removal in removals
        for start, end in halted
        if removal.at >= start and (end is None or removal.at < end)
    ]


def _evictions_only(struck: Sequence[Struck]) -> list[str]:
    return [
        f"promise 5: {removal.name} was deleted, not evicted"
        for removal, intent in struck
        if intent and intent.pdb == "respect" and removal.by != "eviction"
    ]


def _told_truly(struck: Sequence[Struck], intents: Sequence[Intent]) -> list[str]:
    really = {intent.id for _, intent in struck if intent}
    result = []
    for intent in intents:
        if intent.unsettled:
            result.append(f"promise 9: intent {intent.id} was never settled")
        if intent.result is Result.KILLED and intent.id not in really:
            result.append(f"promise 9: intent {intent.id} says killed, and nothing was removed")
        if intent.result in (Result.REFUSED, Result.FAILED) and intent.id in really:
            result.append(f"promise 9: intent {intent.id} says {intent.result}, and it was removed")
    return result
