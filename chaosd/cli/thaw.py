"""The part of ``chaosd undo`` that lists and ends freezes and cuts."""

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime
from functools import partial

from msgspec import Struct

from chaosd.actions import facts_of
from chaosd.calls import CallFailed
from chaosd.cli.output import describe_error
from chaosd.cli.session import Session, identify_user
from chaosd.config.model import Helper
from chaosd.k8s.pods import INTENT_LABEL, Pod
from chaosd.kill.halt import put_back
from chaosd.kill.stray_helpers import read_helper_owners
from chaosd.ledger.ledger import Ledger
from chaosd.text import clipped, local, one_line
from chaosd.victims.pod.freeze_helpers import VICTIM, argument, read_helpers
from chaosd.victims.pod.strays import end_stray_cut, find_stray_cuts
from chaosd.victims.pod.thaw import find_strays, frozen_by, thaw_stray


class FrozenPod(Struct, frozen=True, rename="camel"):
    """A pod that may be frozen, or cut off from a ``dependency``."""

    pod: str
    """As ``namespace/name``."""
    node: str
    intent: str
    helper_namespace: str
    until: datetime | None = None
    """When the freeze should be over; None for a stray one, which the ledger doesn't know."""
    dependency: str | None = None
    """The entry in the owner's annotation or, for a stray cut, its addresses."""

    @property
    def fault(self) -> str:
        """What it may be."""
        return f"cut off from {self.dependency}" if self.dependency else "frozen"

    def is_named(self, names: Collection[str]) -> bool:
        """Whether one of ``names`` means this pod."""
        return any(name in names for name in self.names)

    @property
    def names(self) -> tuple[str, ...]:
        """What a person may call it."""
        name = self.pod.partition("/")[2]
        return (self.intent, self.pod, name, f"pod/{name}")

    def describe(self, zone: str) -> str:
        until = (
            f"until {local(self.until, zone)}" if self.until else "by a helper that has no intent"
        )
        end = "end" if self.dependency else "thaw"
        return (
            f"pod {self.pod} may be {self.fault} {until}. To {end} it now: chaosd undo {self.pod}"
        )


def find_frozen(session: Session, ledger: Ledger) -> Sequence[FrozenPod]:
    """List the pods that may be frozen or cut off, by the ledger and by the helper pods."""
    frozen = [
        FrozenPod(
            intent.victim.path,
            intent.victim.node,
            intent.id,
            intent.helper.namespace,
            intent.fault.until,
            intent.dependency,
        )
        for intent in ledger.intents.values()
        if intent.owes_thaw and intent.fault and intent.helper
    ]
    return (*frozen, *_find_strays(session))


def _find_strays(session: Session) -> Sequence[FrozenPod]:
    """Without a valid configuration, all namespaces are searched for helper pods."""
    configuration = session.valid_configuration
    settings = configuration.helper if configuration else None
    if configuration and settings is None:
        return ()
    namespace = settings.namespace if settings else None
    read_owners = partial(read_helper_owners, session.store)
    try:
        freezes = find_strays(session.reads, namespace, read_owners)
        cuts = find_stray_cuts(session.reads, namespace, read_owners, session.clock.now())
    except CallFailed as error:
        # Helper pods can only be listed where a policy freezes or cuts.
        policies = configuration.policies if configuration else ()
        if any(facts_of(policy.action).lasts for policy in policies):
            what = "pods that a lost ledger left frozen or cut off"
            session.note_once(f"can't check for {what}: {describe_error(error)}")
        return ()
    frozen_pods = (
        FrozenPod(one_line(frozen.pod), frozen.node, helpers.intent_id, helpers.pods[0].namespace)
        for helpers in freezes
        if (frozen := frozen_by(helpers)) and not helpers.has_ended
    )
    return [*frozen_pods, *map(_cut_off_by, cuts)]


def _cut_off_by(helper: Pod) -> FrozenPod:
    """What the helper of a cut says of its victim."""
    return FrozenPod(
        one_line(helper.annotations.get(VICTIM, helper.name)),
        helper.node,
        helper.labels.get(INTENT_LABEL, ""),
        helper.namespace,
        dependency=clipped(argument(helper, "--peers") or "") or "a dependency",
    )


def thaw_now(session: Session, frozen: Sequence[FrozenPod]) -> Mapping[str, str]:
    """Take these freezes towards their end. Returns why, by intent, for those not proven over."""
    if not frozen:
        return {}
    configuration = session.valid_configuration
    settings = configuration.helper if configuration else None
    obstacles = {}
    for stray in (entry for entry in frozen if entry.until is None):
        if why := _end_stray(session, stray, settings):
            obstacles[stray.intent] = why
    if intent_ids := [entry.intent for entry in frozen if entry.until is not None]:
        targets = session.connection.targets
        who = identify_user()
        obstacles |= put_back(session.store, session.clock, targets, who, intent_ids, configuration)
    return obstacles


def _end_stray(session: Session, stray: FrozenPod, settings: Helper | None) -> str | None:
    """End a fault that the ledger doesn't know. Returns why its end isn't proven yet."""
    now = session.clock.now()
    if stray.dependency:
        return end_stray_cut(session.reads, stray.helper_namespace, stray.intent, now)
    helpers = read_helpers(session.reads, stray.helper_namespace, stray.intent)
    # The leader removes the helper pods of a stray only after it has seen their proof.
    return thaw_stray(session.reads, helpers, settings, now) if helpers.pods else None


def describe_thawed(session: Session, entry: FrozenPod) -> str:
    """Describe how a freeze has ended."""
    intent = session.store.newest().ledger.find(entry.intent) if entry.until else None
    detail = intent.fault.detail if intent and intent.fault else None
    return detail or f"pod {entry.pod} is not {entry.fault} any more"


def describe_still_frozen(entry: FrozenPod, obstacle: str) -> str:
    """Describe a freeze whose end isn't proven, with the command that ends it for certain."""
    namespace, _, name = entry.pod.partition("/")
    advice = f"To replace the pod: kubectl delete pod -n {namespace} {name} --grace-period=1"
    if entry.dependency:
        advice = "The kernel ends the cut when its hold is over."
    state = f"pod {entry.pod} may still be {entry.fault} (intent {entry.intent})"
    return f"{state}: {obstacle}. {advice}"
