"""Find the owners' keys that have no effect: misspelt, misplaced, or with a bad value.

The values of a pause, of windows, of actions, of a cut and of a witness are judged where they are
used, and have their own reasons.
"""

from collections.abc import Container
from functools import lru_cache
from itertools import pairwise

from msgspec import Struct

from chaosd import duration
from chaosd.k8s import owner_keys as keys
from chaosd.k8s.meta import Object, Texts
from chaosd.k8s.owner_keys import PREFIX, TABLE, Effect, Place, Written
from chaosd.k8s.owner_values import PATH_RULE, is_path, parse_local_service_port, parse_switch
from chaosd.text import clipped

MAX_LOOKALIKES = 100
"""Keys in one place that are compared with the table. An object can have tens of thousands."""
_MAX_TYPOS = 2
_MAX_KEY_LENGTH = max(map(len, TABLE)) + _MAX_TYPOS
_PREFIX_LETTERS = frozenset(PREFIX)
_PREFIX_PAIRS = frozenset(pairwise(PREFIX))
_PLACES = tuple(Place)
_NOUNS = ("annotation", "label", "pod annotation", "pod label")


class OwnerError(Struct, frozen=True):
    """What is wrong with one label or annotation, and whether that ``spares`` the workload.

    ``key`` is the table's key that was meant; None if that is unknown.
    """

    key: str | None
    text: str
    spares: bool = False


def errors_of(obj: Object, others: Container[str] = ()) -> list[OwnerError]:
    """The errors on a workload, a pod or a namespace. ``others`` are keys known to be no typos."""
    return find_errors(keys.written_on(obj), obj.metadata.namespace, others)


def is_plain(written: Written) -> bool:
    """Whether nothing but the opt-in label looks like a key of owners, as on most workloads."""
    for place in _PLACES:
        for name in written[place] or ():
            if _is_lookalike(name) and not (name == keys.ENABLED and place in keys.LABELS):
                return False
    return True


def label_typos(labels: Texts, others: Container[str] = ()) -> list[OwnerError]:
    """The misspelt keys among the labels of any object, such as a node."""
    unknown = {name: labels[name] for name in filter(_is_lookalike, labels) if name not in TABLE}
    return find_errors((None, unknown, None, None), "", others) if unknown else []


def find_errors(written: Written, namespace: str, others: Container[str] = ()) -> list[OwnerError]:
    """The errors in what is written on an object in ``namespace``, or on a namespace for ""."""
    errors = []
    for place in _PLACES:
        if not (texts := written[place]):
            continue
        for count, name in enumerate(filter(_is_lookalike, texts), 1):
            if count > MAX_LOOKALIKES:
                text = f"over {MAX_LOOKALIKES} {_NOUNS[place]}s look like chaosd's: remove some"
                errors.append(OwnerError(None, text, spares=True))
                break
            if name in TABLE:
                error = _known_key_error(written, namespace, place, name, texts[name])
            else:
                error = None if name in others else _unknown_key_error(place, name, texts[name])
            if error:
                errors.append(error)
    return errors


def _known_key_error(
    written: Written, namespace: str, place: Place, key: str, text: str
) -> OwnerError | None:
    row = TABLE[key]
    value = keys.trimmed(key, text)
    effective = keys.read_written(written, key)
    spares = _restricts(key, value)
    problem = None
    if not (namespace or row.is_for_namespaces):
        problem = "belongs on a workload"
    elif place not in row.places:
        # Charts copy their common annotations to every place. Windows as a label are closed.
        if value != effective and key != keys.WINDOWS:
            problem = f"is in the wrong place: make it {_describe_place(key)}"
    elif value == effective:
        problem = _value_problem(key, value, namespace)
    elif not row.is_cumulative:
        problem = f"is overridden by {_quoted(effective or '')}"
        spares = False
    if problem is None:
        return None
    return OwnerError(key, f"the {_NOUNS[place]} {key}={_quoted(value)} {problem}", spares)


def _quoted(value: str) -> str:
    """Show white space and odd characters, since they may be the error."""
    return clipped(ascii(value[:40]), 40)


def _describe_place(key: str) -> str:
    place, *others = TABLE[key].places
    if place is Place.ANNOTATION:
        return "an annotation" if others else "an annotation of the workload itself"
    return f"a {_NOUNS[place]}"


def _restricts(key: str, value: str) -> bool:
    """Whether the owner may have wanted less than chaosd does without this key."""
    is_yes = key in (keys.ENABLED, keys.SHUTDOWN_PROBE) and value == "true"
    return TABLE[key].effect is Effect.RESTRICTS and not is_yes


def _value_problem(key: str, value: str, namespace: str) -> str | None:
    match key:
        case keys.ALLOW_OUTAGE | keys.ALLOW_DATA_LOSS if value not in ("true", "false"):
            return 'must be exactly "true"'
        case keys.SHUTDOWN_PROBE if parse_switch(value) is None:
            return 'must be "true" or "false"'
        case keys.CHECK_PATH | keys.SLOW_PATH if not is_path(value):
            return f"must {PATH_RULE}"
        case keys.CHECK_SERVICE if not parse_local_service_port(value, namespace):
            return "must be SERVICE:PORT in its own namespace, such as web:http"
        case keys.MEAN_TIME | keys.MIN_GAP:
            return _duration_problem(value)
    return None


@lru_cache(maxsize=256)
def _duration_problem(value: str) -> str | None:
    if len(value) > keys.MAX_LENGTH:
        return f"is {keys.TOO_LONG}"
    try:
        duration.parse(value)
    except ValueError as error:
        return f"is invalid: {clipped(str(error), 120)}"
    return None


def _unknown_key_error(place: Place, name: str, value: str) -> OwnerError | None:
    subject = f"the {_NOUNS[place]} {clipped(name)}"
    if key := _find_meant_key(name):
        return OwnerError(key, f"{subject} looks like a typo of {key}", _restricts(key, value))
    return OwnerError(None, f"{subject} is unknown to chaosd") if name.startswith(PREFIX) else None


# A cluster has few distinct keys, and a survey meets each of them on thousands of workloads.
@lru_cache(maxsize=2048)
def _is_lookalike(name: str) -> bool:
    """Rule out most keys cheaply: a typo costs the prefix at most one letter, and three pairs."""
    if len(name) > _MAX_KEY_LENGTH or name in keys.OWN_KEYS:
        return False
    start = name[: len(PREFIX) + _MAX_TYPOS].lower()
    return (
        len(_PREFIX_LETTERS.difference(start)) <= _MAX_TYPOS
        and len(_PREFIX_PAIRS.difference(pairwise(start))) <= 3 * _MAX_TYPOS
    )


@lru_cache(maxsize=1024)
def _find_meant_key(name: str) -> str | None:
    typed = name.lower().replace("_", "-")
    return next((key for key in TABLE if _is_within(typed, key, _MAX_TYPOS)), None)


def _is_within(typed: str, key: str, typos: int) -> bool:
    """Whether at most so many letters were added, dropped, replaced, or swapped with the next."""
    if typed == key:
        return True
    if not typos or abs(len(typed) - len(key)) > typos or len(set(typed) ^ set(key)) > 2 * typos:
        return False
    while typed[:1] == key[:1]:
        typed, key = typed[1:], key[1:]
    swapped = typed[1:2] + typed[:1] + typed[2:]
    repairs = ((typed[1:], key), (typed, key[1:]), (typed[1:], key[1:]), (swapped, key))
    return any(_is_within(rest, wanted, typos - 1) for rest, wanted in repairs)
