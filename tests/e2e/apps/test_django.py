"""Real Django refuses other hosts, and redirects to HTTPS. ``-rP`` shows each result."""

import pytest

from tests.e2e.manifests import Json, Workload
from tests.e2e.release import Release

pytestmark = pytest.mark.full

COUNTS = Workload(
    "counts", ("redis-server", "--port", "8080", "--protected-mode", "no"), 1, "tcp", cpu="50m"
)
MENU = Workload(
    "menu", ("gunicorn", "-b", ":8080", "--threads", "8", "menu"), pre_stop=8, cpu="200m"
)
HEADERS = [
    {"name": "Host", "value": "menu.invalid"},
    {"name": "X-Forwarded-Proto", "value": "https"},
]
OMIT_HEADERS = """
from http.client import HTTPConnection
for host in ("menu.invalid", "other.invalid"):
    connection = HTTPConnection("127.0.0.1", 8080)
    connection.request("GET", "/", headers={"Host": host})
    connection.getresponse()
"""


def deploy(chaosd: Release, workload: Workload) -> None:
    cluster = chaosd.cluster
    manifests = workload.manifests(cluster.extra_image("apps"), cluster.steady_affinity)
    (container,) = manifests[0]["spec"]["template"]["spec"]["containers"]
    if request := container["readinessProbe"].get("httpGet"):
        request["httpHeaders"] = HEADERS
    cluster.apply(chaosd.shop, manifests)
    cluster.ready_pods(chaosd.shop, f"app={workload.name}", workload.replicas)


def ask_counts(chaosd: Release, command: str) -> set[str]:
    client = ("exec", "deployment/counts", "--", "redis-cli", "-p", "8080")
    return set(chaosd.cluster.kubectl("-n", chaosd.shop, *client, command, "seen").split())


def evict(chaosd: Release) -> Json:
    """Return the verdict of the first eviction that a busy machine didn't spoil."""
    attempt = ("attempt", "evict", "--target", MENU.key(chaosd.shop), "--verdict")
    for _ in range(3):
        chaosd.cluster.ready_pods(chaosd.shop, "app=menu", MENU.replicas)
        verdict = chaosd.ask(*attempt, check=False)["verdict"]
        print(verdict["account"], verdict["measuredBy"])
        if verdict["result"] != "unmeasured":
            break
    return verdict


def test_django_survives_by_requests_and_refuses_none(chaosd: Release) -> None:
    chaosd.install(chaosd.live(chaosd.policy("evict")))
    deploy(chaosd, COUNTS)
    deploy(chaosd, MENU)
    menu = ("-n", chaosd.shop, "deployment/menu")
    chaosd.cluster.kubectl("exec", *menu, "--", "python", "-c", OMIT_HEADERS)
    assert {"301", "400", "django.security.DisallowedHost"} <= ask_counts(chaosd, "hkeys")
    ask_counts(chaosd, "del")

    by_probe = evict(chaosd)
    chaosd.cluster.kubectl("annotate", *menu, "chaosd.io/check-path=/today")
    by_path = evict(chaosd)

    assert ask_counts(chaosd, "hkeys") == {"200"}
    assert (by_probe["result"], by_path["result"]) == ("recovered", "survived")
    assert "requests for the health check's path" in by_probe["measuredBy"]
    assert "test requests for the path in chaosd.io/check-path" in by_path["measuredBy"]
