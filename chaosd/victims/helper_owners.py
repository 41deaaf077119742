"""Which helper pods the ledger accounts for. All others are strays. Pure."""

from msgspec import Struct

from chaosd.k8s.pods import INTENT_LABEL, Pod
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import Ledger

_PROVEN_BY_HELPER = (Thaw.HELD, Thaw.EARLY, Thaw.SECOND_HELPER, Thaw.UNSEEN)


class HelperOwners(Struct, frozen=True):
    """The ids of the intents that may have a helper ``at_work``, or are proven to be ``thawed``."""

    at_work: frozenset[str] = frozenset()
    thawed: frozenset[str] = frozenset()

    @classmethod
    def of(cls, ledger: Ledger) -> HelperOwners:
        intents = ledger.intents.values()
        return cls(
            frozenset(intent.id for intent in intents if intent.owes_thaw or intent.unsettled),
            frozenset(
                intent.id
                for intent in ledger.all_intents()
                if intent.freeze and intent.freeze.thaw in _PROVEN_BY_HELPER
            ),
        )

    def is_stray(self, pod: Pod) -> bool:
        """A terminating helper can outlast the pod that proved its thaw, and needs no other."""
        intent_id = pod.labels.get(INTENT_LABEL)
        return intent_id not in self.at_work and not (pod.deleting and intent_id in self.thawed)
