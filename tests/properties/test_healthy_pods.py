"""Caution isn't bought with silence: common healthy pods get the best result that they can."""

import pytest
from msgspec.structs import replace

from tests.properties.cases import READY_PATH, Burst, Caller, Case, Name, Pod, name_honestly
from tests.properties.product import run
from tests.properties.properties import Trial, find_violations

ACTIONS = ("evict", "crash", "freeze")
SURVIVES = ("survived",) * 3
WITHSTANDS = ("withstood",) * 3
RECOVERS = ("recovered",) * 3
UNASKED = ("recovered", "recovered", "not measured")
"""Without a request, nothing shows a freeze."""
NGINX = Pod(("app", "proxy"), proxy="nginx", proxy_probe="own")
ENVOY = Pod(("app", "helper", "proxy"), "https", proxy="envoy", proxy_probe="tcp")
EXPORTER = {"helper_port": "TCP", "helper_probe": "tcp"}
SHAPES = {
    "HTTP": (Pod(), WITHSTANDS),
    "with its owner's path": (Pod(check_path="/orders"), SURVIVES),
    "with its probe's path": (Pod(check_path=READY_PATH), WITHSTANDS),
    "behind nginx, with a path": (replace(NGINX, check_path="/orders"), SURVIVES),
    "gRPC": (Pod(protocol="grpc"), WITHSTANDS),
    "with an exporter": (Pod(("app", "helper"), **EXPORTER), WITHSTANDS),
    "unready while it stops": (Pod(fails_readiness_in_stop=True), WITHSTANDS),
    "behind Envoy": (replace(ENVOY, **EXPORTER), WITHSTANDS),
    "behind nginx": (NGINX, WITHSTANDS),
    "behind nginx, which denies its path": (replace(NGINX, proxy_route="denies"), RECOVERS),
    "behind nginx, probed at its metrics": (replace(NGINX, probe="side"), RECOVERS),
    "FastCGI": (replace(NGINX, parts=("proxy", "app"), probe="exec"), RECOVERS),
    "behind HAProxy": (
        replace(NGINX, parts=("proxy", "app"), proxy="haproxy", probe=None),
        RECOVERS,
    ),
    "no Service": (Pod(has_service=False, probe=None), RECOVERS),
    "a worker with a health port": (Pod(runs_jobs=True), RECOVERS),
    "unknown protocol": (Pod(protocol="tcp"), UNASKED),
}


def judge(action: str, pod: Pod, **names: Name) -> str:
    callers = (Caller("opted in", "lets go"),) * (action == "freeze")
    result = run(Case(action, pod, name_honestly(pod) | names, in_traffic=Burst(), callers=callers))
    assert not [*find_violations(Trial(result))], result.cost
    return result.claim


@pytest.mark.parametrize("shape", SHAPES)
def test_a_healthy_pod_gets_its_best_result(shape: str) -> None:
    pod, words = SHAPES[shape]
    assert tuple(judge(action, pod) for action in ACTIONS) == words


def test_a_web_server_can_be_the_application() -> None:
    nginx = Name("nginx", "nginx", "http")
    assert tuple(judge(action, Pod(), app=nginx) for action in ACTIONS) == WITHSTANDS
