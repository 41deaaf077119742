"""A feature is built once, whichever threads ask for it."""

from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import pytest

from chaosd.on_demand import OnDemand


def test_threads_that_ask_at_once_get_the_same_object():
    feature = OnDemand(lambda: [object() for _ in range(200_000)])
    together = Barrier(4)

    def ask(_: int) -> object:
        together.wait()
        return feature()

    assert not feature.is_loaded
    with ThreadPoolExecutor(4) as pool:
        assert {id(built) for built in [*pool.map(ask, range(4))]} == {id(feature())}


def test_a_build_that_failed_is_tried_again():
    errors = [OSError("too many open files")]

    def build() -> str:
        if errors:
            raise errors.pop()
        return "built"

    feature = OnDemand(build)
    with pytest.raises(OSError, match="open files"):
        feature()
    assert not feature.is_loaded
    assert feature() == "built"
