"""The page of a standby while the leader kills, also after it has lost the API server."""

import json

import pytest

from tests.daemon.reading import Page
from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import Json, Workload
from tests.e2e.release import Release
from tests.support.waiting import until

_READ = """
import sys, urllib.request as http
request = http.Request("http://127.0.0.1:8081" + sys.argv[1], headers={"Accept": "text/html"})
print(http.urlopen(request).read().decode())
"""
# As `ip route add unreachable`, which the image lacks: SIOCADDRT with RTF_UP, RTF_HOST, RTF_REJECT.
_REJECT_API_SERVER = """
import fcntl, os, socket, struct
def address(text):
    return struct.pack("H2x4s8x", socket.AF_INET, socket.inet_aton(text))
server = address(os.environ["KUBERNETES_SERVICE_HOST"])
route = struct.pack("L16s16s16sH70x", 0, server, b"", address("255.255.255.255"), 0x205)
fcntl.ioctl(socket.socket(), 0x890B, route)
"""


def read(chaosd: Release, pod: str, path: str) -> str:
    """From inside the pod: the status page listens only on its loopback."""
    return chaosd.kubectl("exec", pod, "--container=chaosd", "--", "python", "-c", _READ, path)


def list_victims(chaosd: Release, pod: str) -> list[str]:
    kills = json.loads(read(chaosd, pod, "/api/v1/kills?result=killed"))["kills"]
    return [kill["victim"] for kill in kills]


def cut_off_api_server(chaosd: Release, pod: Json) -> None:
    """Add a route in the pod's own network namespace. It ends with the pod."""
    assert not pod["spec"].get("hostNetwork")
    as_root = {"runAsUser": 0, "runAsNonRoot": False, "capabilities": {"add": ["NET_ADMIN"]}}
    container = {
        "name": "cut",
        "image": chaosd.cluster.image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["python", "-c", _REJECT_API_SERVER],
        "securityContext": as_root,
    }
    name, patch = pod["metadata"]["name"], {"spec": {"ephemeralContainers": [container]}}
    chaosd.kubectl(
        "patch", "pod", name, "--subresource=ephemeralcontainers", "-p", json.dumps(patch)
    )
    exit_code = "{.status.ephemeralContainerStatuses[0].state.terminated.exitCode}"
    ended = until(
        lambda: chaosd.kubectl("get", "pod", name, f"--output=jsonpath={exit_code}"),
        "the route",
        PATIENCE,
    )
    assert ended == "0", chaosd.kubectl("logs", name, "--container=cut")


@pytest.mark.full
def test_a_standby_never_denies_the_leaders_kills(cluster: Cluster, chaosd: Release) -> None:
    cluster.deploy(chaosd.shop, Workload("web"))
    policy = chaosd.policy("evict", schedule={"every": "20s"})
    chaosd.install(chaosd.live(policy), "--set=replicaCount=2")
    holder = chaosd.leader()
    pods = {pod["metadata"]["name"]: pod for pod in chaosd.pods()}
    (leader,) = (name for name in pods if holder.startswith(name))
    (standby,) = pods.keys() - {leader}

    victim = until(lambda: list_victims(chaosd, standby), "a kill on the standby", PATIENCE)[0]
    words = Page(read(chaosd, standby, "/")).words
    assert "another process" in words
    assert victim in words
    assert "None until" not in words
    assert "chaosd hit" in read(chaosd, standby, f"/why?target={chaosd.shop}/web&at=1h").lower()

    cut_off_api_server(chaosd, pods[standby])
    unknown = "Unknown whether anything can be killed now"
    until(lambda: unknown in read(chaosd, standby, "/"), "the standby to notice", PATIENCE)
    before = len(list_victims(chaosd, leader))
    until(lambda: len(list_victims(chaosd, leader)) > before, "another kill", PATIENCE)
    words = " ".join(Page(read(chaosd, standby, path)).words for path in ("/", "/policies/evict"))
    assert unknown in words
    denials = ("Nothing can be killed", "can't kill", "None until", "Nothing is under way")
    assert [denial for denial in denials if denial in words] == []
    assert json.loads(read(chaosd, standby, "/api/v1/status"))["canKill"] is None
    assert chaosd.leader() == holder
