"""Reading, deleting and evicting pods of a simulated cluster."""

from typing import Any

import msgspec
import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Conflict, NotFound, TooManyRequests
from chaosd.k8s.meta import Owner, WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.ledger.ledger import Victim
from tests.support import scenarios
from tests.support.clock import VirtualClock
from tests.support.lab import Lab
from tests.support.scripted import ScriptedTransport, reply


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 2)
        scenarios.stateful_set(cluster, "shop", "db", 2)
        cron_job = scenarios.cron_job(cluster, "shop", "nightly")
        scenarios.job(cluster, "shop", "nightly-1", cron_job=cron_job)
        scenarios.pdb(cluster, "shop", "web", min_available=2)
    return lab


def some_pod(lab: Lab, labels: str = "app=web") -> Pod:
    return next(pod for page in lab.reads.pods("shop", labels) for pod in page)


def victim(pod: Pod, **changes: Any) -> Victim:
    result = Victim(pod.namespace, pod.name, pod.uid, pod.resource_version, pod.node)
    return msgspec.structs.replace(result, **changes)


def test_an_owned_object_is_not_found_as_a_workload(lab: Lab) -> None:
    """Asked for by name, a CronJob's Job is no workload either."""
    assert lab.reads.workload(WorkloadKey("shop", "Job", "nightly-1")) is None


@pytest.mark.parametrize(
    ("kind", "plural"),
    [
        ("Rollout", "rollouts"),
        ("Redis", "redises"),
        ("Sandbox", "sandboxes"),
        ("Proxy", "proxies"),
        ("Gateway", "gateways"),
    ],
)
def test_a_custom_kind_that_is_not_served_may_say_no(kind: str, plural: str) -> None:
    """Its path follows the convention. Where that is wrong, its pods are spared, and it is said."""
    transport = ScriptedTransport([reply(404, b"404 page not found")])
    reads = ClusterClient(Api(transport, VirtualClock().server))
    [reason] = reads.custom("shop", Owner(kind, "a", "u", "example.com/v1")).against
    assert transport.sent[0].path == f"/apis/example.com/v1/namespaces/shop/{plural}/a"
    assert reason.detail == (
        f"can't read the owner to check for an opt-out: the API server has no {plural}.example.com"
    )


def test_a_deletion_names_the_pods_uid_and_version(lab: Lab) -> None:
    """UID and resourceVersion are preconditions, and the grace period is the one asked for."""
    pod = some_pod(lab)
    for wrong in (victim(pod, uid="another"), victim(pod, resource_version="1")):
        with pytest.raises(Conflict):
            lab.reads.delete_pod(wrong, None, 5.0)
    assert lab.sandbox.journal.removals == []
    lab.reads.delete_pod(victim(pod), 7, 5.0)
    [removal] = lab.sandbox.journal.removals
    assert (removal.uid, removal.by) == (pod.uid, "delete")
    stored = lab.cluster.get("pods", "shop", pod.name) or {}
    assert stored["metadata"]["deletionGracePeriodSeconds"] == 7


def test_an_eviction_asks_the_budget(lab: Lab) -> None:
    """A pod that a budget holds stays; another goes, with its own grace period."""
    with pytest.raises(TooManyRequests) as refused:
        lab.reads.evict(victim(some_pod(lab)), None, 5.0)
    assert "needs 2 healthy pods and has 2 currently" in refused.value.causes[0]
    free = some_pod(lab, "app=db")
    with pytest.raises(Conflict):
        lab.reads.evict(victim(free, uid="another"), None, 5.0)
    with pytest.raises(NotFound):
        lab.reads.evict(victim(free, name="nobody"), None, 5.0)
    lab.requests()
    lab.reads.evict(victim(free), None, 5.5)
    [removal] = lab.sandbox.journal.removals
    assert (removal.uid, removal.by) == (free.uid, "eviction")
    [request] = lab.requests()
    assert (request.path, request.query) == (
        f"/api/v1/namespaces/shop/pods/{free.name}/eviction",
        "timeout=5s",
    )
    stored = lab.cluster.get("pods", "shop", free.name) or {}
    assert stored["metadata"]["deletionGracePeriodSeconds"] == 30


def test_deep_nesting_fails_no_list_and_hides_nothing() -> None:
    """The API server repeats a spec's nesting in managedFields, which is part of the metadata."""
    nested = b'{"f:}":' * 30_000 + b"[]" + b"}" * 30_000
    note = '\\"' + "[" * 200
    item = (
        b'{"metadata":{"managedFields":[{"fieldsV1":%b}],"annotations":{"note":%b},"name":"a",'
        b'"creationTimestamp":"0000-01-01T00:00:00Z"},"spec":{"values":%b,"replicas":3}}'
    ) % (nested, msgspec.json.encode(note), nested)
    page = b'{"metadata":{},"items":[%b,%b]}' % (item, item)
    transport = ScriptedTransport([reply(200, page), reply(200, item)])
    reads = ClusterClient(Api(transport, VirtualClock().server))
    [pods] = reads.pod_metadata(None, "")
    assert [pod.annotations for pod in pods] == [{"note": note}] * 2
    assert reads.custom("shop", Owner("Store", "a", "u", "example.com/v1")).desired == 3
