"""Loading etcd clusters and their policies."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from jsonschema import Draft202012Validator

from chaosd.config.model import (
    Action,
    BudgetMode,
    Configuration,
    EtcdCluster,
    EtcdPods,
    TargetKind,
    TlsFiles,
)
from chaosd.k8s.selector import Selector
from chaosd.loading.load import load_text
from chaosd.loading.schema import json_schema
from tests.support.tables import named_rows

NOW = datetime(2026, 11, 21, 12, tzinfo=UTC)
SCHEMA = Draft202012Validator(json_schema())
WHOLE = """
prometheus: {url: "https://prometheus.monitoring:9090/prom/"}
etcd:
  - name: main
    endpoints: ["https://10.0.0.1:2379", "https://[fd00::1]:2379", "https://ETCD-3.example.com:2379/"]
    tls: {ca: /tls/ca.crt, cert: /tls/tls.crt, key: /tls/tls.key, serverName: etcd.example.com}
  - name: events
    pods: {namespace: etcd, labels: "app=etcd,role!=proxy", port: 2381, scheme: http}
policies:
  - name: kill
    target: etcd
    action: kill
    clusters: [events, main]
    member: leader
    schedule: {every: 1d}
    gracePeriodSeconds: 5
    pdb: bypass
  - {name: move, target: etcd, action: moveLeader, clusters: [main], schedule: {every: 1d}}
"""


def loaded(text: str, **environ: str) -> Configuration:
    result = load_text(text, environ, NOW)
    assert result.configuration is not None, result.problems
    return result.configuration


def test_every_key_of_a_cluster_is_mapped() -> None:
    """Declarations arrive in the core's words, URLs written in one way."""
    assert loaded(WHOLE).etcd == (
        EtcdCluster(
            name="main",
            endpoints=(
                "https://10.0.0.1:2379",
                "https://[fd00::1]:2379",
                "https://etcd-3.example.com:2379",
            ),
            tls=TlsFiles("/tls/ca.crt", "/tls/tls.crt", "/tls/tls.key", "etcd.example.com"),
        ),
        EtcdCluster(
            name="events",
            pods=EtcdPods("etcd", Selector.parse("app=etcd,role!=proxy"), 2381, "http"),
        ),
    )


def test_every_key_of_a_policy_is_mapped() -> None:
    """A policy names clusters and a role, and has ten minutes."""
    result = loaded(WHOLE)
    kill, move = result.policies

    assert (kill.target, kill.action) == (TargetKind.ETCD, Action.KILL)
    assert (kill.clusters, kill.member) == (("events", "main"), "leader")
    assert (kill.pdb, kill.grace_period_seconds) == (BudgetMode.BYPASS, 5)
    assert (kill.deadline, kill.hold) == (timedelta(minutes=10), timedelta(0))
    assert kill.spare_failed
    assert (move.action, move.clusters, move.member) == (
        Action.MOVE_LEADER,
        ("main",),
        "any",
    )


def test_omitted_keys_get_their_defaults() -> None:
    """The defaults of the models are those of the core."""
    (cluster,) = loaded(
        "{etcd: [{name: a, pods: {namespace: b, labels: c=d}, tls: {}}], policies: []}"
    ).etcd

    assert cluster == EtcdCluster(
        name="a", pods=EtcdPods("b", Selector.parse("c=d")), tls=TlsFiles()
    )


def test_a_declared_cluster_is_no_target() -> None:
    """Whoever declares a cluster opts nothing in: policies for pods name none."""
    text = "{etcd: [{name: a, endpoints: [http://h:1]}], policies: [{name: p, target: pod, action:"
    (policy,) = loaded(text + " evict, schedule: {every: 1h}}]}").policies

    assert (policy.clusters, policy.member) == ((), "any")


def test_clusters_from_the_environment() -> None:
    """The list can be set by a variable, as a whole; its errors are said there."""
    item = json.dumps([{"name": "main", "endpoints": ["http://127.0.0.1:2379"]}])
    result = loaded("policies: []", CHAOSD_ETCD=item)
    assert result.etcd == (EtcdCluster("main", ("http://127.0.0.1:2379",)),)

    problems = load_text("policies: []", {"CHAOSD_ETCD": "[{name: main}]"}, NOW).problems
    assert [problem.path for problem in problems] == ["CHAOSD_ETCD[0]"]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("http://127.0.0.1:1", "http://127.0.0.1:1"),
        ("https://ETCD-0.example.:2379/", "https://etcd-0.example.:2379"),
        ("https://[FD00:0::1]:02379", "https://[fd00::1]:2379"),
    ],
)
def test_endpoints_are_normalized(text: str, expected: str) -> None:
    """The same place is the same text, so that two of them can be told apart."""
    (cluster,) = loaded(f"{{etcd: [{{name: a, endpoints: ['{text}']}}], policies: []}}").etcd

    assert cluster.endpoints == (expected,)


@named_rows(
    "cluster",
    {
        "neither endpoints nor pods": {"name": "a"},
        "endpoints and pods": {
            "name": "a",
            "endpoints": ["https://a:1"],
            "pods": {"namespace": "a", "labels": "b"},
        },
        "no scheme": {"name": "a", "endpoints": ["a:1"]},
        "endpoint with a path": {"name": "a", "endpoints": ["https://a:1/path"]},
        "pods without labels": {"name": "a", "pods": {"namespace": "a"}},
        "port zero": {"name": "a", "pods": {"namespace": "a", "labels": "b", "port": 0}},
        "cert without a key": {"name": "a", "endpoints": ["https://a:1"], "tls": {"cert": "/a"}},
        "relative CA path": {"name": "a", "endpoints": ["https://a:1"], "tls": {"ca": "a"}},
    },
)
def test_the_schema_refuses_what_the_loader_refuses(cluster: dict[str, Any]) -> None:
    """An editor shows what loading would refuse."""
    whole = {"etcd": [cluster], "policies": []}

    assert load_text(json.dumps(whole), {}, NOW).problems
    assert not SCHEMA.is_valid(whole)
