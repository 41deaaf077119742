"""Whole evictions of a server without a proxy, which keeps its connections open. Real sockets."""

from threading import Event

import pytest

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.weakness_table import FAILS_KEPT_CONNECTIONS
from chaosd.sandbox.listener import Listener
from chaosd.sandbox.pods import STOP
from chaosd.sandbox.server import HttpPods
from tests.evidence.outputs import texts_of
from tests.measure.kills import EVICT, PATH, PRE_STOP, PROBED, WEB, Kills, web
from tests.measure.servers import CLOSING, OK
from tests.support.waiting import until

UNAVAILABLE = OK.replace(b"200 OK", b"503 Service Unavailable")
AFTER_SIGTERM = {"fails": UNAVAILABLE, "closes": CLOSING, "hangs-up": b"", "serves": OK}
STOP_SECONDS = 8


class KeepAlivePods(HttpPods):
    """At SIGTERM a server closes its port. Its image says what open connections then get."""

    def __init__(self, *args):
        super().__init__(*args)
        self._stopping = {}

    def ready(self, pod):
        address, uid = self._server_address(pod), pod["metadata"]["uid"]
        if address and uid not in self._stopping:
            stopping = self._stopping[uid] = Event()
            last_words = AFTER_SIGTERM[pod["spec"]["containers"][0]["image"]]

            def serve(connection):
                while request := connection.recv(4096):
                    answer = last_words if stopping.is_set() else OK
                    connection.sendall(answer)
                    if answer in (b"", CLOSING) or b"Connection: close" in request:
                        return

            self._listeners[address] = Listener(address, serve)
            self._proxy.update_ports()
        return super().ready(pod)

    def kill(self, pod):
        if stopping := self._stopping.get(pod["metadata"]["uid"]):
            stopping.set()
        super().kill(pod)


def serving(tmp_path, image):
    fill = web(2, PROBED | PRE_STOP | {"image": image}, {STOP: str(STOP_SECONDS)}, PATH)
    return Kills(tmp_path, fill, f"{EVICT}, spareFailed: false", KeepAlivePods)


def evict(kills):
    """Return the first kill with a clear result. A busy machine may spoil a measurement."""
    for _ in range(4):
        kills.next()
        until(lambda: all(intent.closed_at for intent in kills.site.intents()))
        intent = max(kills.site.intents(), key=lambda intent: intent.reserved_at)
        if assess_intent(intent).workloads[WEB].outcome != "unmeasured":
            break
    return intent


@pytest.mark.realtime
@pytest.mark.timeout(180)
def test_503s_on_kept_connections_fail_until_the_server_closes_them(tmp_path):
    kills = serving(tmp_path, "fails")
    cluster = kills.site.cluster
    with kills.site, kills.daemon:
        broken = evict(kills)
        old = set(cluster.keys("pods"))
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            deployment["spec"]["template"]["spec"]["containers"][0]["image"] = "closes"
        until(lambda: old.isdisjoint(key for key in cluster.keys("pods") if key[0] == "shop"))
        fixed = evict(kills)
    assessed = [assess_intent(intent).workloads[WEB] for intent in (fixed, broken)]
    assert [each.outcome for each in assessed] == ["survived", "failed"]
    assert not broken.shown.checks[WEB].failed
    progress = Progress(assessed, assessed[0].revision)
    assert [fix.code for fix in progress.fixed] == [FAILS_KEPT_CONNECTIONS]
    said = texts_of(broken)["pipeline"]
    assert "(status 503)" in said
    assert "Connection: close" in said


@pytest.mark.realtime
@pytest.mark.parametrize("image", ["hangs-up", "serves"])
def test_an_idle_close_passes_and_chaosd_leaves_a_server_that_waits_for_it(tmp_path, image):
    kills = serving(tmp_path, image)
    with kills.site, kills.daemon:
        intent = evict(kills)
    assert assess_intent(intent).workloads[WEB].outcome == "survived"
    # Five a second, for the 4 s of its sleep and not for the seconds after that.
    assert 0 < intent.shown.kept.tries < 5 * STOP_SECONDS
