"""One tenant's objects spoil no scan for the others."""

import random
from typing import Any

from chaosd.api_client.api import Api
from chaosd.api_client.resources import ROLLOUTS
from chaosd.findings import Finding, Risks
from chaosd.k8s.meta import LONG_AGO, is_workload_key
from chaosd.k8s.pods import Pod
from chaosd.risks import objects
from chaosd.risks.cluster import workload_of
from chaosd.risks.night import Night
from chaosd.risks.night_scan import bounded
from chaosd.risks.scan import Reader
from tests.support import scenarios
from tests.support.clock import VirtualClock
from tests.support.lab import Lab
from tests.support.scripted import ScriptedTransport, reply


def test_a_custom_resource_of_the_wrong_shape_is_named_and_skipped() -> None:
    """The API server checks only what its definition asks for."""
    body = b"""{"metadata": {}, "items": [
      {"metadata": {"namespace": "a", "name": "odd", "creationTimestamp": "2026-01-01T00:00:00Z"},
       "spec": {"template": {"spec": {"volumes": [7]}}}},
      {"metadata": {"namespace": "b", "name": "web", "creationTimestamp": "2026-01-01T00:00:00Z"}}
    ]}"""
    reader = Reader(Api(ScriptedTransport([reply(200, body)]), VirtualClock().server))
    assert [item.name for item in reader.unique_items(ROLLOUTS, objects.Rollout)] == ["web"]
    (sentence,) = reader.coverage().unjudged
    assert sentence.startswith("a/Rollout/odd could not be read")


def test_huge_findings_leave_room_for_the_others() -> None:
    long = random.Random(1).randbytes(600_000).hex()
    words: dict[str, Any] = {"rule": "x", "owner": "x", "owner_from": "x", "why": "x"}
    huge = Finding(about="a/Pod/odd", what=long, change=({"path": long[::-1]},), **words)
    usual = Finding(about="b/Pod/web", what="one replica", change=({"replicas": 2},), **words)
    night = Night(LONG_AGO, Risks(worst=(bounded(huge), bounded(usual))))
    first, second = Night.read(night.encode()).found.worst
    assert (first.about, first.change, second) == (huge.about, (), usual)
    assert "too long" in first.check


def test_a_replica_set_named_only_by_a_hash_makes_a_valid_key() -> None:
    lab = Lab()
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "-abc", "uid": "1"}
    scenarios.pod(lab.cluster, "a", "odd", pod_labels={"pod-template-hash": "abc"})
    with lab.cluster.edit("pods", "a", "odd") as item:
        item["metadata"]["ownerReferences"] = [{**owner, "controller": True}]
    pod = lab.reads.pod("a", "odd")
    assert isinstance(pod, Pod)
    assert is_workload_key(str(workload_of(pod)))
