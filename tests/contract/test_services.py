"""Services, and the EndpointSlices that their controller writes."""

from ipaddress import ip_address

from tests.contract.manifests import Json, deployment
from tests.contract.site import MERGE, Place
from tests.support.waiting import until


def service(**spec: object) -> Json:
    ports = [{"name": "http", "port": 80}]
    spec = {"selector": {"app": "web"}, "ports": ports, **spec}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec}


def slices(place: Place) -> list[Json]:
    path = f"/apis/discovery.k8s.io/v1/namespaces/{place.name}/endpointslices"
    listed = place.admin.ok("GET", path, labelSelector="kubernetes.io/service-name=web")
    return [*listed["items"]]


def test_a_service_gets_an_address_that_never_changes(place: Place) -> None:
    """And its ports get their defaults."""
    spec = place.make("services", service())["spec"]
    assert spec["clusterIPs"] == [str(ip_address(spec["clusterIP"]))]
    assert spec["type"] == "ClusterIP"
    assert spec["ports"] == [{"name": "http", "protocol": "TCP", "port": 80, "targetPort": 80}]
    change = {"spec": {"clusterIP": str(ip_address(spec["clusterIP"]) + 1)}}
    answer = place.admin.call("PATCH", place.path("services", "web"), change, kind=MERGE)
    assert answer.refusal[:2] == (422, "Invalid")


def test_an_address_outside_the_range_is_refused(place: Place) -> None:
    answer = place.admin.call("POST", place.path("services"), service(clusterIP="192.0.2.1"))
    assert answer.refusal[:2] == (422, "Invalid")
    assert "failed to allocate IP 192.0.2.1" in answer.refusal[2]


def test_a_service_without_pods_has_an_empty_slice(place: Place) -> None:
    """Its endpoints and ports are null, not empty lists. A label says that it is headless."""
    place.make("services", service(clusterIP="None"))
    [part] = until(lambda: slices(place))
    assert (part["endpoints"], part["ports"]) == (None, None)
    assert part["metadata"]["name"].startswith("web-")
    assert "service.kubernetes.io/headless" in part["metadata"]["labels"]


def test_an_endpoint_names_its_pod_and_the_number_of_a_named_port(place: Place) -> None:
    ports = [{"name": "web", "containerPort": 8080}]
    containers = [{"name": "main", "image": "registry.example/web:1", "ports": ports}]
    place.workload("deployments", deployment("web", 1, containers=containers))
    place.make("services", service(ports=[{"name": "http", "port": 80, "targetPort": "web"}]))
    [part] = until(lambda: [part for part in slices(place) if part["endpoints"]])
    assert part["ports"] == [{"name": "http", "protocol": "TCP", "port": 8080}]
    [endpoint] = part["endpoints"]
    pod = place.pod()
    assert endpoint["addresses"] == [pod["status"]["podIP"]]
    assert endpoint["nodeName"] == pod["spec"]["nodeName"]
    assert endpoint["conditions"] == {"ready": True, "serving": True, "terminating": False}
    named = {key: pod["metadata"][key] for key in ("namespace", "name", "uid")}
    assert endpoint["targetRef"] == {"kind": "Pod", **named}
