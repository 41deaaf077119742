"""The value of a policy's ``take``: how many pods of one workload go down together."""

import re
from dataclasses import dataclass
from typing import Annotated, override

from chaosd.config import types

MAX_PODS = 100
"""The most pods that one attempt takes. More could not be down together, and fill the ledger."""
_ALL = "all"
_PERCENT = "^([1-9][0-9]?|100)%$"


@dataclass(frozen=True, slots=True)
class Take:
    """A number of pods, or a percentage of a workload's replicas."""

    amount: int
    is_percent: bool = False

    @property
    def is_all(self) -> bool:
        """Whether it means every pod, however many there are."""
        return self.is_percent and self.amount == 100

    def of(self, replicas: int) -> int:
        """How many pods that is. A percentage is rounded down, but is at least one pod."""
        return max(1, replicas * self.amount // 100) if self.is_percent else self.amount

    @override
    def __str__(self) -> str:
        if self.is_all:
            return _ALL
        return f"{self.amount}%" if self.is_percent else str(self.amount)


def _parse(value: object) -> Take | None:
    """Parse ``2``, ``50%`` or ``all``. ``1`` is what every policy does, so it is None."""
    if value == _ALL:
        return Take(100, is_percent=True)
    if isinstance(value, str) and re.fullmatch(_PERCENT, value):
        return Take(int(value.removesuffix("%")), is_percent=True)
    if type(value) is int and 1 <= value <= MAX_PODS:
        return Take(value) if value > 1 else None
    choices = f"a number from 1 to {MAX_PODS}, a percentage such as 50%, or all"
    raise ValueError(f"expected {choices}, {types.describe_value(value)}")


_SCHEMA = {
    "anyOf": [
        {"const": _ALL},
        {"type": "integer", "minimum": 1, "maximum": MAX_PODS},
        {"type": "string", "pattern": _PERCENT},
    ]
}
Pods = Annotated[Take, types.Value("number or percentage", _parse, _SCHEMA)]
