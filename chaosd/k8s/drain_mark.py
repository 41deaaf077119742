"""What a drain records on its node, so that the node is returned even if the ledger is lost."""

from datetime import datetime
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from chaosd.k8s.owner_keys import MAX_LENGTH

DRAIN_MARK = "chaosd.io/drained-by"
"""The node's annotation. It is set and removed in the same request as the taint."""
_Name = Annotated[str, Meta(pattern=r"\A[a-z0-9-]{1,63}\Z")]
_YEARS = range(2000, 3000)  # a time outside of them may overflow in another zone


class DrainMark(Struct, frozen=True, rename="camel", omit_defaults=True):
    """Whose taint a node has, and from when it is safe to remove."""

    namespace: _Name
    """The installation. A namespace has one ledger and one leader, and outlives both."""
    intent: _Name
    """The value of the taint."""
    keep_until: Annotated[datetime, Meta(tz=True)] | None = None
    """Until when its machine may still go down; None for a mere drain."""

    @classmethod
    def parse(cls, text: str) -> DrainMark | None:
        """Read the annotation's value; None if chaosd can't have written it."""
        if len(text) > MAX_LENGTH:
            return None
        try:
            mark = _MARKS.decode(text)
        except ValueError, RecursionError:
            return None
        return mark if mark.keep_until is None or mark.keep_until.year in _YEARS else None

    def text(self) -> str:
        """The annotation's value."""
        return msgspec.json.encode(self).decode()


# Created on import: msgspec may crash if two threads decode a type for the first time at once.
_MARKS = msgspec.json.Decoder(DrainMark)
