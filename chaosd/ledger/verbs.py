"""The words for an action in messages, such as "evicts" and "evicted"."""

import re

from msgspec import Struct

from chaosd.actions import facts_of
from chaosd.config.model import Action
from chaosd.ledger.ledger import Intent


class Verb(Struct, frozen=True):
    """The forms of an action's verb, such as "drain", "drains" and "drained"."""

    do: str
    does: str
    did: str
    label: str
    """Stands alone, as in a timeline."""
    in_reason: str
    """Follows "Chaos" in an Event's reason, which is a released name."""
    passive: str = "{victim} {was} {did}"

    @property
    def past(self) -> str:
        """The form that follows a subject. It differs from ``did`` only in "froze"."""
        return self.did.replace("frozen", "froze")


_IRREGULAR = {
    **{word: word for word in ("cut", "hit", "put", "reset", "set", "shut", "split")},
    "freeze": "frozen",
    "hang": "hung",
    "hold": "held",
    "sleep": "slept",
}
"""The forms that follow "was" and "would have"."""
_WORD_START = re.compile(r"(?<=[a-z])(?=[A-Z])|[-_ ]")
_CONSONANT_Y = re.compile(r"[^aeiou]y$")
_ONE_SHORT_SYLLABLE = re.compile(r"(?:un|re)?(?:[^aeiou]+|qu)[aeiou][^aeiouwxy]")


def verb(action: Action) -> Verb:
    """Return the verb forms of an action. Evicting a pod is called killing it.

    If a plug-in's action has several words, such as ``scaleDown``, the first one is the verb.
    """
    word, *rest = _WORD_START.sub(" ", facts_of(action).verb).lower().split(" ")
    do, does, did = (" ".join((form, *rest)) for form in (word, _present(word), _past(word)))
    in_reason = did.title().replace(" ", "")
    if action == Action.MOVE_LEADER:  # no single plain word says this
        do, does, did = (f"{form} the leadership from" for form in ("move", "moves", "moved"))
        passive = "the leadership was moved from {victim}"
        return Verb(do, does, did, "Leadership moved", in_reason, passive)
    return Verb(do, does, did, did.capitalize(), in_reason)


def _present(word: str) -> str:
    if _CONSONANT_Y.search(word):
        return f"{word[:-1]}ies"
    return word + ("es" if word.endswith(("s", "sh", "ch", "x", "z", "o")) else "s")


def _past(word: str) -> str:
    if word in _IRREGULAR:
        return _IRREGULAR[word]
    if _CONSONANT_Y.search(word):
        return f"{word[:-1]}ied"
    if _ONE_SHORT_SYLLABLE.fullmatch(word):
        return f"{word}{word[-1]}ed"
    return word + ("d" if word.endswith("e") else "ed")


def describe_victim(intent: Intent) -> str:
    """Describe the victim, and its workload unless the victim is the workload itself."""
    victim = intent.victim
    if intent.is_partial_drain:
        return f"part of {victim}"
    alone = intent.workload == str(victim.key)
    if intent.role:
        role = "the leader" if intent.role.is_leader else "a follower"
        return f"{victim}, {role} of {intent.workload}"
    name = str(victim) if alone else f"{victim} of {intent.workload}"
    return name + from_dependency(intent.dependency)


def from_dependency(dependency: str | None) -> str:
    """What follows the victim in "cut pod x from dns". Nothing follows it after other verbs."""
    return f" from {dependency}" if dependency else ""
