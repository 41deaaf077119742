"""Kubernetes quantities, such as ``500m`` and ``2Gi``.

The official client can parse them too, but importing it takes 34 MiB.
"""

import math
import re
from decimal import Decimal
from functools import lru_cache

from msgspec import Struct

from chaosd.k8s.meta import Record


class Resources(Struct, frozen=True):
    """What a pod requests or a node can give: CPU in thousandths, memory in bytes, pods."""

    cpu: int = 0
    memory: int = 0
    pods: int = 0


class Quantities(Record, frozen=True):
    """Amounts of resources as the API writes them (``100m``, ``2Gi``); "" for none."""

    cpu: str = ""
    memory: str = ""
    pods: str = ""


_QUANTITY = re.compile(
    r"([+-]?(?:\d++\.?\d*+|\.\d++))(?:[eE]([+-]?\d+)|([numkMGTPE])|([KMGTPE])i)?", re.ASCII
)
_DECIMAL = {unit: power for power, unit in enumerate("num kMGTPE", start=-3) if unit != " "}


@lru_cache(maxsize=4096)
def amount(text: str, scale: int = 1) -> int:
    """Parse a quantity and multiply it by ``scale``, rounding up as the scheduler does.

    An empty text is 0. Raises ValueError.
    https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/
    """
    if not text:
        return 0
    match = _QUANTITY.fullmatch(text)
    if match is None:
        raise ValueError(f"can't read the quantity {text!r}")
    digits, exponent, decimal, binary = match.groups()
    number = Decimal(digits) * scale
    if binary:
        return math.ceil(number * (1 << 10 * ("KMGTPE".index(binary) + 1)))
    # The API server takes 1e999999. No node has more than 1e100 of anything, either.
    power = max(-100, min(int(exponent or 0), 100))
    return math.ceil(number.scaleb(power + 3 * _DECIMAL.get(decimal or "", 0)))
