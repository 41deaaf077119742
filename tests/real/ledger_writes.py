"""Tell from the body of a request what it writes to the ledger."""

import json
from collections.abc import Callable

from chaosd.ledger import store
from chaosd.ledger.ledger import Ledger
from tests.real.shop import Shop


def reserves(shop: Shop, ids: list[str]) -> Callable[[bytes], bool]:
    """Whether a swap of the ledger writes an intent down that is not there; adds its id."""

    def asked(body: bytes) -> bool:
        now = shop.ledger()
        ids.extend(item.id for item in _swapped(body).unsettled() if now.find(item.id) is None)
        return bool(ids)

    return asked


def settles(shop: Shop) -> Callable[[bytes], bool]:
    """Whether a swap of the ledger writes an outcome down that is not there."""

    def asked(body: bytes) -> bool:
        open_ = {item.id for item in _swapped(body).unsettled()}
        return any(item.id not in open_ for item in shop.ledger().unsettled())

    return asked


def _swapped(body: bytes) -> Ledger:
    return store.decode(json.loads(body)["data"]["ledger.json"])
