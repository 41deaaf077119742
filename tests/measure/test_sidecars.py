"""A server that sleeps before it stops still needs its sidecars."""

import msgspec
import pytest
import yaml

from chaosd.evidence.fixes.patches import patch_settings
from chaosd.ledger.bounds import MAX_TEXT_BYTES
from chaosd.measure.service.containers import Patchable, ServingPod
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.sleep_fix import suggest_pod_sleep
from tests.measure.kills import PROBED, Kills, web
from tests.measure.pods import META
from tests.support import scenarios
from tests.support.tables import named_rows

HOOK = {"lifecycle": {"preStop": {"exec": {"command": ["flush"]}}}}
PROXY = {"name": "sql-proxy", "image": "proxy"}


def sleeping(seconds):
    return {"lifecycle": {"preStop": {"sleep": {"seconds": seconds}}}}


def advice(server, *sidecars):
    native = [{"name": "native", "restartPolicy": "Always"}]
    spec = {"containers": [*sidecars, {"name": "app", **server}], "initContainers": native}
    pod = msgspec.convert({"metadata": {**META, "name": "web"}, "spec": spec}, ServingPod)
    written = Patchable(tuple(each.name for each in pod.spec.containers if each.name != "injected"))
    return suggest_pod_sleep(pod, pod.spec.containers[-1], Serving(container="app"), written)


def sleeps(patch):
    containers = yaml.safe_load(patch)["spec"]["template"]["spec"]["containers"]
    return {each["name"]: each["lifecycle"]["preStop"]["sleep"]["seconds"] for each in containers}


@named_rows(
    ("server", "sidecar", "expected"),
    {
        "no hooks": ({}, {}, (10, 10)),
        "only the server slept": (sleeping(1), {}, (11, 11)),
        "the sidecar outlived it": ({}, sleeping(15), (10, 25)),
    },
)
def test_no_sidecar_stops_before_the_server(server, sidecar, expected):
    patch = advice(server, PROXY | sidecar)
    assert sleeps(patch) == dict(zip(("app", "sql-proxy"), expected, strict=True))
    assert "native" not in patch
    assert list(sleeps(patch)) == ["sql-proxy", "app"]


@pytest.mark.parametrize("sidecar", [{"name": "injected"}, {"name": "istio-proxy"}, PROXY | HOOK])
def test_what_a_patch_cannot_change_is_named(sidecar):
    warning = f"Also keep {sidecar['name']} running for at least"
    assert sleeps(advice({}, sidecar)) == {"app": 10}
    settings = " ".join(patch_settings(advice(sleeping(20), sidecar)))
    assert f"{warning} 30 s." in settings.replace(" # ", " ")
    assert f"{warning} as long." in advice(HOOK, sidecar)


def test_an_injected_server_gets_no_patch():
    assert advice({"name": "injected"}, PROXY).startswith("Make the preStop hook of container")


def test_the_patch_for_many_sidecars_can_be_stored():
    probed = {"livenessProbe": {"tcpSocket": {"port": 80}}}
    patch = advice(probed, *({"name": f"c{number:062}", **probed} for number in range(500)))
    assert len(sleeps(patch)) == 5
    assert "491" in patch
    assert len(patch) < MAX_TEXT_BYTES


@pytest.mark.realtime
def test_a_real_kill_tells_written_from_injected_sidecars_and_sees_the_balancer(tmp_path):
    def fill(cluster):
        web(2, PROBED)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            deployment["spec"]["template"]["spec"]["containers"].append(PROXY)
        with cluster.edit("services", "shop", "web") as service:
            service["spec"]["type"] = "LoadBalancer"
        scenarios.settle(cluster)

    kills = Kills(tmp_path, fill)
    cluster = kills.site.cluster
    with kills.site, kills.daemon:
        for _ in range(5):  # a busy machine may spoil a measurement
            for namespace, name in cluster.keys("pods"):
                with cluster.edit("pods", namespace, name) as pod:
                    pod["spec"]["containers"][2:] = [{"name": "vault-agent", "image": "agent"}]
            shown = kills.next()
            patches = {weakness.code: weakness.remedy for weakness in shown.weaknesses}
            if "dropsConnections" in patches:
                break
    assert sleeps(patches["dropsConnections"]) == {"main": 10, "sql-proxy": 10}
    assert "# Also keep vault-agent" in patches["dropsConnections"]
    assert [check.has_balancer for check in shown.checks.values()] == [True]
