"""A real API server accepts what the hostile tenant of tests/years writes, and nothing wilder."""

from collections.abc import Iterator
from typing import Any

import msgspec
import pytest

from chaosd.api_client.resources import Resource, resource_of
from chaosd.sandbox.clock import ManualClock
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.objects import BUILTIN
from tests.contract.site import Answer, Caller
from tests.real.control_plane import running_control_plane
from tests.support import scenarios
from tests.years.hostile import (
    CUSTOM,
    KINDS,
    LARGE,
    SENT_AS,
    SMALL,
    TEMPLATES,
    Edit,
    Json,
    hostile_fields,
)
from tests.years.tenant import TENANT, UNSIMULATED, add_tenant, unsimulated_object
from tests.years.year import START


@pytest.fixture(scope="module")
def admin() -> Iterator[Caller]:
    """An API server without controllers, so that no object changes by itself."""
    with running_control_plane(controllers=False) as plane:
        caller = Caller(plane.kubeconfig)
        caller.ok("POST", "/api/v1/namespaces", {"metadata": {"name": TENANT}})
        account = {"metadata": {"name": "default"}, "automountServiceAccountToken": False}
        caller.ok("POST", f"/api/v1/namespaces/{TENANT}/serviceaccounts", account)
        yield caller
        caller.close()


def tenant_object(kind: str) -> tuple[Resource, Json]:
    """The tenant's object of a kind, without what only the sandbox takes."""
    clock = ManualClock(START)
    cluster = Cluster(clock.now)
    scenarios.node(cluster, "node-2")
    add_tenant(cluster)
    scenarios.pass_time(Controllers(cluster), clock, 60)
    if simulated := next((resource for resource in BUILTIN if resource.kind == kind), None):
        resource = resource_of(kind, simulated.group)
        item = cluster.all(simulated.id, TENANT)[0]
    else:
        resource = next(resource for resource in UNSIMULATED if resource.kind == kind)
        item = unsimulated_object(kind)
    item = msgspec.json.decode(msgspec.json.encode(item))
    for name in ("uid", "resourceVersion"):
        del item["metadata"][name]
    for name in ("clusterIP", "clusterIPs"):
        item.get("spec", {}).pop(name, None)
    if kind == "Job":
        item["spec"]["manualSelector"] = True
    for endpoint in item.get("endpoints") or ():
        endpoint["addresses"] = ["192.0.2.1"]
    return resource, item


def send(admin: Caller, method: str, path: str, item: Json) -> Answer:
    body = msgspec.json.encode(item).decode()
    for answered, sent in SENT_AS.items():
        for fraction in ("", ".000000"):
            body = body.replace(f"{answered}{fraction}Z", sent.format(fraction))
    return admin.call(method, path, body.encode(), dryRun="All")


def is_kept(wanted: Any, stored: Any) -> bool:
    """Whether the API server has kept a value. It may add defaults, and drop what is empty."""
    if isinstance(wanted, dict):
        return all(is_kept(part, (stored or {}).get(key)) for key, part in wanted.items())
    if isinstance(wanted, list | tuple):
        return len(stored or ()) >= len(wanted) and all(
            map(is_kept, wanted, stored or (), strict=False)
        )
    return bool(wanted == stored or not wanted)


def field_of(item: Any, edit: Edit) -> Any:
    for part in edit.field.path.split("."):
        item = ((item[0] if isinstance(item, list) else item) or {}).get(part)
    return item


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind not in CUSTOM])
def test_the_api_server_accepts_the_values_and_refuses_wilder_ones(
    admin: Caller, kind: str
) -> None:
    resource, item = tenant_object(kind)
    stored = admin.ok("POST", resource.path(TENANT), item)
    if kind == "Pod":
        stored["status"] = {**item["status"], "qosClass": stored["status"]["qosClass"]}
    item["metadata"]["name"] = "another"
    status_path = resource.path(TENANT, stored["metadata"]["name"], "status")
    surprises = []
    # A template is validated like a pod, so the largest values are sent only once.
    for field in hostile_fields(*(SMALL if kind in TEMPLATES else LARGE)):
        values = [*((True, value) for value in field.values), *((False, v) for v in field.refused)]
        for is_valid, value in values if kind in field.kinds else ():
            edit = Edit(field, value)
            is_status = field.path.startswith("status")
            edited = edit.apply(stored if is_status else item)
            where = ("PUT", status_path) if is_status else ("POST", resource.path(TENANT))
            answer = send(admin, *where, edited)
            if (answer.status < 300) != is_valid:
                surprises.append(
                    f"{edit}: {answer.status} {answer.json.get('message', '')[:400]!a}"
                )
            elif is_valid and not is_kept(field_of(edited, edit), field_of(answer.json, edit)):
                surprises.append(f"{edit}: stored as {ascii(field_of(answer.json, edit))[:200]}")
    assert not surprises, "\n".join(surprises)
