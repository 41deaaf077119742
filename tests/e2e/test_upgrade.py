"""``helm upgrade`` from the last release, in the middle of its work, beside a hostile tenant."""

import json
import os

import pytest

from chaosd.ledger.store import decode
from tests.e2e.cluster import PATIENCE, nodes_of, restarts
from tests.e2e.manifests import Workload, first_pod_on
from tests.e2e.tenant import OWNER_KIND, OWNERS, VICTIM, Tenant
from tests.support.releases import check_out
from tests.support.waiting import until

WEB = Workload("web")
API = Workload("api")
REASON = "the team is away"
SMALL_LEDGER = 32 * 1024
"""Bytes. Any one of the tenant's texts that was copied whole would take most of that, or more."""


@pytest.fixture
def tenant(cluster, chaosd):
    """Ask for it before the spare node: its pods need a calm minute, which can pass meanwhile."""
    tenant = Tenant(cluster, f"{chaosd.shop}-tenant")
    try:
        tenant.move_in()
        yield tenant
    finally:
        tenant.move_out()


def configuration_of(chaosd, tenant):
    evict = chaosd.policy("evict")
    evict["select"]["names"] = "^api$"
    scheduled = chaosd.policy("evict", schedule={"every": "3s"}, deadline="5s")
    scheduled["select"]["namespaces"] = [tenant.namespace]
    return {
        "dryRun": False,
        "windows": {"allow": "always"},
        "limits": {"perHour": 100, "perDay": 100, "concurrent": 30},
        "pauseAfterOutage": "1s",
        "policies": [
            {**evict, "name": "once", "limits": {"perDay": 1}},
            {**evict, "name": "paused"},
            {**scheduled, "name": "scheduled", "limits": {"perDay": 1}},
            chaosd.policy("drain", deadline="45m", hold="15m"),
        ],
    }


def image_id(pod):
    """What the kubelet really runs. Two images can have the same version, or one image two tags."""
    (status,) = pod["status"]["containerStatuses"]
    assert status["imageID"]
    return status["imageID"]


def refusal_of(chaosd, policy):
    answer = chaosd.ask("attempt", policy, check=False)
    assert answer["intent"] is None
    return json.dumps(answer["reasons"])


def read_page(chaosd, address):
    """From inside the pod: the status page listens only on its loopback."""
    program = f"import urllib.request as r; print(r.urlopen('http://{address}').read().decode())"
    return chaosd.kubectl("exec", "deployment/chaosd", "--", "python", "-c", program)


def read_ledger(cluster, chaosd):
    ledger = cluster.get(f"/api/v1/namespaces/{chaosd.namespace}/configmaps/chaosd-ledger")
    return ledger["data"]["ledger.json"]


def wait_for_bystanders(cluster, chaosd, kill):
    """The workloads that the ledger names as hurt by a kill."""

    def read():
        shown = decode(read_ledger(cluster, chaosd)).find(kill).shown
        return shown.bystanders

    return [hurt.workload for hurt in until(read, "the bystanders", PATIENCE).hurt]


def assert_that_every_output_answers(chaosd, victim):
    assert victim in chaosd.run("status").stdout
    assert victim in [kill["workload"] for kill in chaosd.kills()]
    assert victim in [row["workload"] for row in chaosd.ask("report", check=False)["workloads"]]
    assert VICTIM.name in read_page(chaosd, "127.0.0.1:8081/workloads")
    assert 'policy="scheduled"' in read_page(chaosd, "127.0.0.1:8080/metrics")


@pytest.mark.parametrize("release", os.environ.get("E2E_RELEASES", "").split())
def test_work_continues_after_an_upgrade(release, cluster, chaosd, tenant, spare_node, tmp_path):
    old_chart = check_out(release, tmp_path, "deploy/chart") / "deploy/chart"
    old_image = f"--set-string=image.tag={release}"
    chaosd.install(configuration_of(chaosd, tenant), old_image, chart=str(old_chart))
    cluster.deploy(chaosd.shop, API)
    cluster.deploy(chaosd.shop, WEB, first_pod_on(spare_node, WEB))
    kill = chaosd.ask("attempt", "once")["intent"]
    chaosd.wait_for_log("verdict reported", intent=kill)
    # Of one policy: a halt of all would end the drain.
    chaosd.run("halt", "--policy=paused", f"--reason={REASON}")
    drain = chaosd.ask("attempt", "drain")["intent"]
    until(lambda: spare_node not in nodes_of(cluster, chaosd.shop), "the eviction", PATIENCE)
    assert cluster.is_drained(spare_node)
    (old_pod,) = chaosd.pods()
    assert old_pod["spec"]["containers"][0]["image"].endswith(f":{release}")

    new_image = f"--set-string=image.tag={cluster.image.rpartition(':')[2]}"
    chaosd.upgrade(None, new_image)
    chaosd.wait_for_rollout()

    (pod,) = chaosd.pods()
    assert pod["spec"]["containers"][0]["image"] == cluster.image
    assert image_id(pod) != image_id(old_pod)
    assert "limitPerDay" in refusal_of(chaosd, "once")
    assert REASON in refusal_of(chaosd, "paused")
    assert cluster.is_drained(spare_node)
    assert drain in [row["intent"] for row in chaosd.ask("status")["openIntents"]]

    tenant.opt_in()
    (hostile,) = chaosd.wait_for_log("result reported", policy="scheduled", result="killed")

    chaosd.run("undo", spare_node)
    assert not cluster.is_drained(spare_node)
    assert chaosd.wait_for_verdict(drain)["verdict"] == "recovered"
    assert {row["id"]: row.get("verdict") for row in chaosd.kills()}[kill] == "recovered"

    hurt = wait_for_bystanders(cluster, chaosd, hostile["intent"])
    assert tenant.unready_bystanders() == set(OWNERS)
    assert f"{tenant.namespace}/{OWNER_KIND}/plain" in hurt
    assert len(read_ledger(cluster, chaosd)) < SMALL_LEDGER
    assert_that_every_output_answers(chaosd, VICTIM.key(tenant.namespace))

    pods = cluster.pod_uids(chaosd.shop, API)
    chaosd.run("resume", "--policy=paused")
    assert chaosd.ask("attempt", "paused")["result"] == "killed"
    assert len(pods - cluster.pod_uids(chaosd.shop, API)) == 1
    assert chaosd.ask("halt")["acknowledged"]
    assert [restarts(pod) for pod in chaosd.pods()] == [0]
