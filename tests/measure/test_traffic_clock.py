"""The clock of a metrics store, which may hide its newest samples."""

from contextlib import closing

import pytest

from chaosd.config.model import Prometheus
from chaosd.http import Client
from chaosd.measure.traffic.prometheus import Store
from tests.victims.etcd.stub import Stub, http


@pytest.mark.parametrize("lag", [0, 30], ids=["Prometheus", "VictoriaMetrics"])
def test_the_moment_is_by_the_servers_real_time(lag: int) -> None:
    data = {"resultType": "vector", "result": [{"metric": {}, "value": [5000, str(5000 - lag)]}]}
    with Stub(http({"status": "success", "data": data})) as stub, closing(Client()) as client:
        store = Store(client, Prometheus(url=stub.url), seconds_ago=100)
        assert store.has_targets
        assert store.lag == lag
    assert "time=4900.000" in stub.requests[-1].path
