"""Imitates the freeze helper's summary of who sent to a frozen pod."""

from chaosd.sandbox.annotations import PREFIX, seconds_of
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.freezes import Freeze
from chaosd.sandbox.objects import Json, annotations_of, field, key_of

CALLS = f"{PREFIX}calls"
"""``[NAMESPACE/]APP,...``: it keeps a busy connection to the first port of those apps' pods."""
KEEPALIVE = f"{PREFIX}keepalive-seconds"
"""After how long it closes its connection to a frozen pod. By default, it never does."""
REDIALS = f"{PREFIX}redials"
"""If "true", it then connects to the frozen pod again, and waits there until the thaw."""
_READ_SECONDS = 2
_MAX_PEERS = 28


def summarize_sockets(cluster: Cluster, freeze: Freeze, held: float) -> Json:
    """Build the summary of a freeze that lasted ``held`` seconds."""
    until = held // _READ_SECONDS * _READ_SECONDS
    victim = cluster.get("pods", *freeze.pod)
    ports = victim["spec"]["containers"][0].get("ports") if victim else None
    peers = []
    if victim and ports and until:
        callers = (pod for pod in cluster.all("pods") if _calls(pod, victim))
        peers = [_peer(pod, ports[0]["containerPort"], until) for pod in callers]
    return {
        "reads": int(until / _READ_SECONDS) + 1,
        "until": until,
        "longestGap": _READ_SECONDS,
        "leftOut": len(peers[_MAX_PEERS:]),
        "peers": peers[:_MAX_PEERS],
    }


def _calls(pod: Json, victim: Json) -> bool:
    names = (name.strip().rpartition("/") for name in annotations_of(pod).get(CALLS, "").split(","))
    called = ((namespace or key_of(pod)[0], app) for namespace, _, app in names)
    target = (key_of(victim)[0], field(victim, "metadata.labels.app"))
    return target in called and bool(field(pod, "status.podIP"))


def _peer(pod: Json, port: int, until: float) -> Json:
    keepalive = seconds_of(pod, KEEPALIVE)
    closed = {"closed": keepalive} if keepalive and keepalive <= until else {}
    last = closed.get("closed", until)
    return {
        "address": pod["status"]["podIP"],
        "port": port,
        "sends": int(last / _READ_SECONDS),
        "firstSent": min(last, _READ_SECONDS),
        "lastSent": last,
        **closed,
        **({"queuedUntil": until} if annotations_of(pod).get(REDIALS) == "true" else {}),
    }
