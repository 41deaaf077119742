"""The port that users call is the one that an Ingress or an HTTPRoute names."""

import pytest

from chaosd.api_client.resources import PODS
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Subject
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.pod_as_written import read_pod_as_written
from tests.measure.front_door.routes import ingress, install, route
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

PORTS = {"admin": 9090, "shop": 8080, "api": 8081}
NGINX = "nginx.ingress.kubernetes.io"


def chosen(*routes, path=None, denied=None):
    """Only the probe, which is at the admin port, shows a protocol."""

    def fill(cluster):
        container = {
            "ports": [{"name": name, "containerPort": port} for name, port in PORTS.items()],
            "readinessProbe": {"httpGet": {"port": "admin", "path": "/ready"}},
        }
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, container=container)
        scenarios.service(cluster, "shop", "web")
        with cluster.edit("services", "shop", "web") as service:
            service["spec"]["ports"] = [
                {"name": name, "port": port - 8000, "targetPort": port}
                for name, port in PORTS.items()
            ]
        scenarios.settle(cluster)
        install(cluster, *routes)

    scene = Scene(configured(policy()), fill)
    api = scene.process().start().connection.api
    if denied:
        scene.sandbox.api.access.deny(Denial(resource=denied))
    name = next(api.pages(PODS, "shop", Pod))[0].name
    subject = Subject(WorkloadKey("shop", "Deployment", "web"), name, 2, path=path)
    pod = read_pod_as_written(api, "shop", name)
    served = Destination(api, subject, pod, connects=False).serving
    return served.shown_port, served.protocol, served.routed_path


def to_shop(path="/cart", **notes):
    return ingress(
        path=path,
        port="shop",
        notes={f"{NGINX}/{k.replace('_', '-')}": v for k, v in notes.items()},
    )


ADMIN = ("admin", "http", None)


@named_rows(
    ("routes", "expected"),
    {
        "no route": ((), ADMIN),
        "an Ingress": ((to_shop(),), ("shop", "http", "/cart")),
        "an HTTPRoute": (
            (route(path="/v1", backendRefs=[{"name": "web", "port": 81}]),),
            ("api", "http", "/v1"),
        ),
        "both ports": ((ingress("shop/admin", port="admin"), to_shop()), ("shop", "http", "/cart")),
        "another Service": ((ingress(port="shop", service="other"),), ADMIN),
        "a rewrite": ((to_shop(rewrite_target="/"),), ("shop", "http", None)),
        "a path for a shell": ((to_shop("/$(id)"),), ("shop", "http", None)),
        "TLS": ((to_shop(backend_protocol="HTTPS"),), ("shop", "https", "/cart")),
        "FastCGI": ((to_shop(backend_protocol="FCGI"),), ADMIN),
        "passthrough": ((to_shop(ssl_passthrough="true"),), ADMIN),
    },
)
def test_a_route_chooses_the_port(routes, expected):
    assert chosen(*routes) == expected


@pytest.mark.parametrize(("path", "port"), [(None, "shop"), ("/v10", "shop"), ("/v1/a?b", "api")])
def test_the_owners_path_goes_where_its_route_leads(path, port):
    assert chosen(to_shop("/"), ingress("shop/api", "/v1", port="api"), path=path)[0] == port


@pytest.mark.parametrize(("denied", "port"), [("ingresses", "admin"), ("httproutes", "shop")])
def test_it_goes_on_without_routes_that_it_may_not_read(denied, port):
    assert chosen(to_shop(), route("shop/other"), denied=denied)[0] == port
