"""Which of an owner's paths can give a pass, and which one chaosd suggests."""

from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.sandbox.scenarios import HTTP
from tests.daemon.asked import Asked
from tests.measure.front_door.routes import ingress, install, route
from tests.measure.kills import PROBED, WEB, web
from tests.support.tables import named_rows

_BACKENDS = [{"name": "web", "port": HTTP["containerPort"]}]


def find_best(*fills):
    return Asked(*fills).explain(WEB).policies[0].workloads[0].at_best


@named_rows(
    ("probe", "probed", "path", "outcome"),
    {
        "another page": ("readinessProbe", "/ready", "/orders", "survived"),
        "readiness": ("readinessProbe", "/ready", "/ready", "recovered"),
        "with a slash and a query": ("readinessProbe", "ready", "/ready/?a=1", "recovered"),
        "liveness": ("livenessProbe", "/live", "/live", "recovered"),
        "the root": ("readinessProbe", "/", "/", "recovered"),
        "the root, which no probe requests": ("readinessProbe", "/ready", "/", "survived"),
        "startup": ("startupProbe", "/started", "/started", "recovered"),
    },
)
def test_a_path_that_a_probe_requests_is_a_health_check(probe, probed, path, outcome):
    container = PROBED | {probe: {"httpGet": {"path": probed, "port": "http"}}}
    assert find_best(web(2, container, notes={CHECK_PATH: path})).outcome == outcome


@named_rows(
    ("source", "path"),
    {
        "an Ingress": (ingress(path="/orders"), "/orders"),
        "an HTTPRoute": (route(path="/orders", backendRefs=_BACKENDS), "/orders"),
        "the root": (ingress(path="/"), "/"),
        "another Service's": (ingress(path="/orders", service="api"), None),
        "the probe's": (ingress(path="/ready"), None),
        "a pattern": (ingress(path="/a/(.*)", type="ImplementationSpecific"), None),
    },
)
def test_the_suggested_path_is_from_a_route(source, path):
    best = find_best(web(2, PROBED), lambda cluster: install(cluster, source))
    assert best.command == (path and f"kubectl -n shop annotate deployment/web {CHECK_PATH}={path}")
