"""The outlook for declared etcd clusters."""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import cast

import pytest

from chaosd.config.model import Configuration, TargetKind
from chaosd.k8s.meta import WorkloadKey
from chaosd.loading.load import load_text
from chaosd.outputs.pages.outlook import outlook
from chaosd.reasons import Code, Reason
from chaosd.victims.etcd.advice import etcd_advice
from chaosd.victims.target import Candidate, Scope, Target

NOW = datetime(2026, 11, 23, 10, tzinfo=UTC)
HEAD = """
dryRun: false
seed: abc
windows: {allow: always}
limits: {concurrent: 3}
etcd:
  - name: main
    pods: {namespace: kube-system, labels: component=etcd, scheme: http}
  - {name: events, pods: {namespace: etcd, labels: app=etcd}}
"""
KILL = "{name: kill, target: etcd, action: kill, clusters: [main], schedule: {every: 1d}}"


def read(*policies: str, top: str = "") -> Configuration:
    loaded = load_text(f"{HEAD}{top}\npolicies: [{', '.join(policies)}]", {}, NOW)
    assert loaded.configuration is not None, loaded.problems
    return loaded.configuration


class Clusters:
    """A target whose candidates are given, and which is asked for nothing else."""

    def __init__(self, **refused: Code | None) -> None:
        self.refused = refused

    def candidates(self, scope: Scope, only: WorkloadKey | None) -> Iterator[Candidate]:
        """The clusters that the policy names."""
        del only
        for name in scope.policy.clusters:
            code = self.refused.get(name)
            reasons = (Reason(code),) if code else ()
            yield Candidate(f"Etcd/{name}", WorkloadKey("", "Etcd", name), reasons)


def said(*policies: str, **refused: Code | None) -> str:
    target = cast("Target", Clusters(**refused))
    return "\n".join(outlook(read(*policies), {TargetKind.ETCD: target}, NOW).says)


def test_each_cluster_gets_its_own_summary() -> None:
    """What is true of one cluster alone is not said of another."""
    lines = list(etcd_advice(read(KILL)))
    assert all(line.startswith("etcd main: ") for line in lines)
    assert "only members that are pods with a PersistentVolumeClaim" in "\n".join(lines)


def test_with_a_helper_every_member_can_be_killed() -> None:
    """Nothing is said to be out of reach."""
    helper = "helper: {namespace: helpers, image: a/b@sha256:%s}" % (64 * "a")
    assert "PersistentVolumeClaim" not in "\n".join(etcd_advice(read(KILL, top=helper)))


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ("endpoints: ['https://a:1'], nodes: none", "transfer leadership, but not be killed"),
        (
            "endpoints: ['http://a:1'], auth: {username: root, passwordFile: /password}",
            "the password of root is sent unencrypted",
        ),
    ],
)
def test_a_declaration_gets_warnings_for_its_surprises(keys: str, words: str) -> None:
    """They are said before anybody runs into them."""
    text = HEAD.replace("pods: {namespace: etcd, labels: app=etcd}", keys)
    loaded = load_text(f"{text}policies: [{KILL.replace('[main]', '[events]')}]", {}, NOW)
    assert loaded.configuration is not None, loaded.problems
    assert words in "\n".join(etcd_advice(loaded.configuration))


def test_no_declared_cluster_gives_no_output() -> None:
    """Whoever has no etcd here reads nothing of it."""
    assert list(etcd_advice(Configuration(windows=read().windows, policies=()))) == []


def test_the_outlook_of_a_policy_for_etcd() -> None:
    """It counts the clusters that it names."""
    both = KILL.replace("[main]", "[main, events]")
    words = said(both, events=Code.ETCD_UNHEALTHY)
    assert "kill: kills one etcd member every 1d, within PodDisruptionBudgets" in words
    assert "now: at most 1 of 2 etcd clusters; 1 is blocked by an unhealthy etcd member" in words
