"""Label selectors, as text and as objects. The official client has no parser for them.

https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#label-selectors
"""

import re
from collections.abc import Mapping
from itertools import pairwise
from typing import Any, Literal, cast, override

from msgspec import Struct

from chaosd.k8s.meta import Texts

MAX_SENT_SELECTOR = 2000
"""Characters. A selector can have a megabyte, and proxies refuse a URL of more than 8 KiB."""
_NAME = re.compile(r"[A-Za-z0-9](?:[-A-Za-z0-9_.]*[A-Za-z0-9])?")
_EXPECTED = (
    "expected at most 63 letters, digits, '-', '_' and '.', with a letter or digit first and last"
)
_DNS_LABEL = r"[a-z0-9](?:[-a-z0-9]*[a-z0-9])?"
_SUBDOMAIN = re.compile(rf"{_DNS_LABEL}(?:\.{_DNS_LABEL})*")
_OPERATORS = {
    "In": "{} in ({})",
    "NotIn": "{} notin ({})",
    "Exists": "{}",
    "DoesNotExist": "!{}",
}
_LIST_OR_COMMA = re.compile(r"\([^()]*+\)|,")
_WORD = r"[^\s=!<>(),]+"
_CONDITION = re.compile(
    rf"""! \s* (?P<absent> {_WORD})
      | (?P<key> {_WORD}) (?:
            \s* (?P<compares> ==? | !=) \s* (?P<value> {_WORD})?
          | \s* (?P<order> [<>]) \s* (?P<bound> {_WORD})
          | \s+ (?P<among> in | notin) \s* \( (?P<values> [^()]*) \)
        )?""",
    re.VERBOSE,
)


def key_problem(key: str) -> str | None:
    """What is wrong with a label or annotation key, or None."""
    prefix, slash, name = key.rpartition("/")
    if slash and (len(prefix) > 253 or not _SUBDOMAIN.fullmatch(prefix)):
        return (
            f"{key!r} is not a valid label key: the part before / must be a DNS name"
            " in lower case of at most 253 characters, like example.com"
        )
    if len(name) > 63 or not _NAME.fullmatch(name):
        return f"{key!r} is not a valid label key: {_EXPECTED}"
    return None


def value_problem(value: str) -> str | None:
    """What is wrong with a label value, or None; an empty one is legal."""
    if value and (len(value) > 63 or not _NAME.fullmatch(value)):
        return f"{value!r} is not a valid label value: {_EXPECTED}"
    return None


class Requirement(Struct, frozen=True):
    """One condition on one label."""

    key: str
    values: tuple[str, ...] = ()
    """The label must have one of these sorted values. Without any, it only has to exist."""
    negated: bool = False
    """Inverts the condition. A missing label meets every negated one."""
    order: Literal[">", "<"] | None = None
    """If set, the label must be an integer above or below the only value."""

    def matches(self, labels: Texts) -> bool:
        """Whether ``labels`` meet this condition."""
        value = labels.get(self.key)
        if value is None:
            return self.negated
        if self.order:
            number = label_number(value)
            bound = int(self.values[0])
            return number is not None and (number > bound if self.order == ">" else number < bound)
        return (not self.values or value in self.values) is not self.negated

    @override
    def __str__(self) -> str:
        if self.order:
            return f"{self.key}{self.order}{self.values[0]}"
        if not self.values:
            return f"!{self.key}" if self.negated else self.key
        if len(self.values) == 1:
            return f"{self.key}{'!=' if self.negated else '='}{self.values[0]}"
        return f"{self.key} {'notin' if self.negated else 'in'} ({','.join(self.values)})"


class Selector(Struct, frozen=True):
    """Conditions that must all hold. Without any it is false as a bool, and matches everything.

    ``text`` is in canonical form and can be sent to the API server as ``labelSelector``.
    """

    text: str = ""
    requirements: tuple[Requirement, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.requirements)

    @classmethod
    def parse(cls, text: str) -> Selector:
        """Read ``a=b,c!=d,e in (x,y),f notin (z),g,!h,i>1``. Raises ValueError with what was
        expected, and at which character (counted from 1)."""
        requirements = []
        position = 1
        for part in _split_conditions(text) if text.strip() else ():
            try:
                requirements.append(_parse_requirement(part.strip()))
            except ValueError as error:
                position += len(part) - len(part.lstrip())
                raise ValueError(f"at character {position}: {error}") from None
            position += len(part) + 1
        return cls(",".join(map(str, requirements)), tuple(requirements))

    def matches(self, labels: Texts) -> bool:
        """Whether ``labels`` meet every condition."""
        # A plain loop: a generator costs more than the requirements that it asks.
        for requirement in self.requirements:  # noqa: SIM110
            if not requirement.matches(labels):
                return False
        return True


def from_label_selector(selector: Mapping[str, object] | None) -> Selector | None:
    """Read a LabelSelector object (``matchLabels``, ``matchExpressions``).

    An absent selector selects nothing, and gives None. An empty one selects everything. Raises
    ValueError for one that breaks Kubernetes' rules.
    """
    if selector is None:
        return None
    try:
        labels: Any = selector.get("matchLabels") or {}
        expressions: Any = selector.get("matchExpressions") or ()
        conditions = ["=".join(label) for label in sorted(labels.items())]
        for expression in expressions:
            values = ",".join(expression.get("values") or ())
            conditions.append(_OPERATORS[expression["operator"]].format(expression["key"], values))
    except AttributeError, KeyError, TypeError:
        wanted = "a map matchLabels and a list matchExpressions, of texts: quote numbers"
        raise ValueError(f"expected {wanted}, true and false") from None
    if expressions:
        return Selector.parse(",".join(conditions))
    # Nearly all selectors have only labels, and those need no parser.
    requirements = tuple(_label_requirement(*label) for label in sorted(labels.items()))
    return Selector(",".join(conditions), requirements)


def _label_requirement(key: str, value: str) -> Requirement:
    if problem := key_problem(key) or value_problem(value):
        raise ValueError(problem)
    return Requirement(key, (value,))


def _split_conditions(text: str) -> list[str]:
    """Split at the commas outside of parentheses, in linear time: a selector can be very long."""
    commas = [match.start() for match in _LIST_OR_COMMA.finditer(text) if match[0] == ","]
    return [text[start + 1 : end] for start, end in pairwise([-1, *commas, len(text)])]


def _parse_requirement(text: str) -> Requirement:
    """One condition; ValueError says what is wrong with it."""
    match = _CONDITION.fullmatch(text)
    if match is None:
        forms = "a=b, a!=b, a in (b,c), a notin (b,c), a>1, a or !a"
        raise ValueError(f"expected a condition like {forms}")
    key: str = match["absent"] or match["key"]
    values: tuple[str, ...] = ()
    if match["compares"]:
        values = (match["value"] or "",)
    elif match["order"]:
        values = (match["bound"],)
        if label_number(match["bound"]) is None:
            raise ValueError(f"expected a whole number after {match['order']}")
    elif match["among"]:  # nothing between commas is the empty value
        values = tuple(sorted({value.strip() for value in match["values"].split(",")}))
    if problems := [*filter(None, (key_problem(key), *map(value_problem, values)))]:
        raise ValueError("; ".join(problems))
    negated = match["absent"] or match["compares"] == "!=" or match["among"] == "notin"
    order = cast('Literal[">", "<"] | None', match["order"])
    return Requirement(key, values, bool(negated), order)


def label_number(text: str) -> int | None:
    """The number in a label value, if it fits 64 bits: Kubernetes compares no others."""
    if not re.fullmatch(r"[0-9]{1,63}", text):
        return None
    return int(text) if int(text) < 2**63 else None
