"""No value in a tenant's routes leads to anything that the platform team hasn't listed."""

import pytest

from chaosd.measure.front_door.door import NotChecked
from tests.measure.front_door import routes
from tests.measure.front_door.routes import ADDRESS, HOST, LISTED, install, search
from tests.years.hostile import edits_of
from tests.years.hostile_routes import ROUTE_FIELDS

SETUPS = {
    "Ingress": [routes.ingress()],
    "HTTPRoute": [routes.route(), routes.gateway()],
    "Gateway": [routes.gateway(), routes.route()],
    "Service": [routes.balancer(ip=ADDRESS, ipMode="Proxy")],
}


@pytest.mark.parametrize("kind", SETUPS)
def test_each_value_gives_a_listed_door_or_a_short_reason(kind):
    scene = routes.shop(*SETUPS[kind])
    api = scene.process().connection.api
    assert search(api).door.address == ADDRESS
    for edit in edits_of(field for field in ROUTE_FIELDS if kind in field.kinds):
        install(scene.cluster, edit.apply(SETUPS[kind][0]))
        found = search(api)
        if isinstance(found, NotChecked):
            assert found.why.isprintable(), edit
            assert len(found.why) < 400, edit
        elif found:
            door = found.door
            assert (door.address, door.path) == (ADDRESS, "/api/up"), edit
            assert door.host in (HOST, ADDRESS), edit
            assert all(port.number in LISTED.ports for port in door.ports), edit
