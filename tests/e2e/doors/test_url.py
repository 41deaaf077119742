"""``chaosd try --url``, from outside the cluster, through a balancer that lags."""

import json
import sys
from pathlib import Path

import pytest

from chaosd.api_client.documents import LEDGER_NAME
from tests.e2e.cluster import PATIENCE
from tests.e2e.disturbance import Mismatch
from tests.e2e.doors.routes import Door, service_of
from tests.e2e.doors.stage import Stage
from tests.e2e.manifests import Json
from tests.e2e.truth.callers import Met
from tests.support.waiting import until

pytestmark = pytest.mark.full

# A URL with an address names no host, and HAProxy knows a Service by its port.
WEB = Door("web", kind="Service", lag=25)


def open_node_port(stage: Stage) -> str:
    """Return a URL at which this machine reaches HAProxy, once it answers."""
    cluster = stage.cluster
    cluster.apply(stage.shop, [service_of("haproxy", WEB.port, type="NodePort")])
    port = stage.kubectl("get", "service/haproxy", "-o", "jsonpath={.spec.ports[0].nodePort}")
    node = cluster.pods(stage.shop, "app=haproxy")[0]["status"]["hostIP"]
    stage.wait_until_routed(WEB, address=f"{node}:{port}")
    return f"http://{node}:{port}{WEB.path}"


def has_ledger(stage: Stage) -> bool:
    named = f"metadata.name={LEDGER_NAME}"
    return bool(stage.cluster.get("/api/v1/configmaps", fieldSelector=named)["items"])


def run_try(stage: Stage, url: str) -> tuple[int, Json, Met]:
    program = str(Path(sys.executable).with_name("chaosd"))
    context = stage.kubectl("config", "current-context").strip()
    flags = (f"--namespace={stage.shop}", f"--url={url}", f"--confirm={context}", "--output=json")
    with stage.visit(WEB) as seen:
        done = stage.cluster.run(program, "try", "deployment/web", *flags, check=False)
    met = seen[WEB]
    print(f"{done.stderr}{done.stdout}client: {len(met.failed_at)} of {met.requests} failed")
    return done.returncode, json.loads(done.stdout), met


def test_try_finds_the_lag_and_confirms_its_patch(play) -> None:
    def scene(stage):
        stage.deploy(WEB)
        url = open_node_port(stage)
        until(lambda: not has_ledger(stage), "the removal of every installed chaosd", PATIENCE)

        code, answer, met = run_try(stage, url)
        assert (code, answer["verdict"]["weaknesses"]) == (3, ["balancerLags"])
        assert len(met.failed_at) - met.explained >= 3

        (fix,) = answer["fixes"]
        stage.apply_patches({WEB: fix["remedy"]})
        code, answer, met = run_try(stage, url)
        assert not answer["fixes"]
        if met.failed_at:
            yield Mismatch(f"after the patch, requests failed: {met.errors}", met.disturbance)
        else:
            assert (code, answer["verdict"]["result"]) == (0, "survived")

    play(scene)
