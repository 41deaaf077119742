from collections.abc import Iterator

import pytest

from tests.witness.servers import Servers, running_servers


@pytest.fixture
def servers() -> Iterator[Servers]:
    with running_servers() as started:
        yield started
