"""Every row of the tables of programs and meshes reaches the code that should read it."""

from collections import Counter

import msgspec
import pytest

from chaosd.k8s.mesh import MESHES, Mesh
from chaosd.k8s.pods import Container
from chaosd.k8s.programs import PROGRAMS, Role, Trait, names_with
from chaosd.k8s.roles import role_of
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.pod_shape import shape_of
from chaosd.measure.shutdown.sleep_fix import suggest_mesh_delay
from chaosd.risks.objects import Deployment, Service
from chaosd.risks.traits import doubt_about_second_pod

METADATA = {"name": "shop", "creationTimestamp": "2026-01-01T00:00:00Z"}
ROLES = {name: row.role for row in PROGRAMS for name in row.all_names}


def pod_behind(name: str, port: int) -> ServingPod:
    containers = [
        {"name": name, "ports": [{"containerPort": port}]},
        {"name": "shop", "ports": [{"containerPort": 3000}]},
    ]
    return msgspec.convert({"metadata": METADATA, "spec": {"containers": containers}}, ServingPod)


def doubt_about(image: str, port: int, *beside: str, name: str = "shop") -> str | None:
    container = {"name": "main", "image": image, "ports": [{"containerPort": port}]}
    others = [{"name": other, "image": f"team/{other}:1"} for other in beside]
    spec = {"template": {"spec": {"containers": [container, *others]}}}
    workload = msgspec.convert({"metadata": METADATA | {"name": name}, "spec": spec}, Deployment)
    service = msgspec.convert({"metadata": METADATA, "spec": {"ports": [{"port": port}]}}, Service)
    return doubt_about_second_pod(workload, service, is_autoscaled=False)


def test_no_name_is_in_two_rows() -> None:
    counts = Counter(name for row in PROGRAMS for name in row.all_names)
    assert [name for name, count in counts.items() if count > 1] == []


def test_no_row_hides_the_role_of_another() -> None:
    assert {name: role_of(Container(name)) for name in ROLES} == ROLES
    assert {name: role_of(Container("main", image=f"team/{name}:1")) for name in ROLES} == ROLES


def test_a_whole_name_says_nothing_as_part_of_a_longer_one() -> None:
    for name in (name for row in PROGRAMS for name in row.whole_names.split()):
        assert role_of(Container(f"{name}-search")) is Role.UNKNOWN, name


def test_each_proxy_and_web_server_is_seen_in_front_of_an_application() -> None:
    for name in (name for name, role in ROLES.items() if role.may_forward):
        shape = shape_of(pod_behind(name, 80), 80)
        assert (shape.front, shape.application) == (name, "shop")


def test_a_proxy_at_the_port_of_a_store_is_no_store() -> None:
    assert doubt_about("shop", 6379) == "port 6379 is usually that of a data store"
    for name in {"traefik", "stunnel", "nutcracker"} | names_with(Trait.KEEPS_NO_DATA):
        assert doubt_about(name, 6379) is None, name


@pytest.mark.parametrize("proxy", ["stunnel", "ghostunnel", "traefik", "caddy", "envoy", "nginx"])
def test_a_proxy_does_not_hide_a_store_in_its_own_pod(proxy: str) -> None:
    assert doubt_about(proxy, 6379, "sessions") == "port 6379 is usually that of a data store"
    by_name = doubt_about(proxy, 443, "sessions", name="shop-db")
    assert by_name == "the name shop-db suggests a data store"
    assert doubt_about(proxy, 443, "sessions") is None


@pytest.mark.parametrize("server", ["caddy", "httpd", "nginx"])
def test_a_web_server_alone_may_be_what_its_name_says(server: str) -> None:
    assert "may be an emulator" in doubt_about(f"s3-emulator-{server}", 80)
    assert doubt_about(server, 80) is None


def test_a_proxy_with_only_sidecars_forwards_to_a_store_elsewhere() -> None:
    assert doubt_about("stunnel", 6379, "fluent-bit", "istio-proxy", name="shop-db") is None


@pytest.mark.parametrize(
    "trait", [Trait.STORE, Trait.KEEPS_STATE, Trait.MAY_POLL, Trait.GENERATES_LOAD]
)
def test_a_second_pod_of_some_programs_is_no_replica(trait: Trait) -> None:
    for name in names_with(trait):
        assert name in (doubt_about(name, 8080) or "")


@pytest.mark.parametrize("mesh", [row for row in MESHES if row.sidecar], ids=lambda row: row.name)
def test_the_sidecar_of_each_mesh_is_recognized(mesh: Mesh) -> None:
    assert mesh.sidecar
    shape = shape_of(pod_behind(mesh.sidecar, 15000), 3000)
    assert (shape.application, shape.front, shape.mesh) == ("shop", None, mesh.sidecar)
    assert ("17" in (suggest_mesh_delay(mesh.sidecar, 17) or "")) == bool(mesh.exit_delay)
