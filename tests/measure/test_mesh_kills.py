"""Complete kills in the sandbox, of pods behind a stand-in for a mesh's native sidecar."""

from functools import partial
from pathlib import Path
from typing import Any

import pytest

from chaosd.evidence.next_steps import Step
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, READY_TOO_EARLY
from chaosd.evidence.wording.account import Account, Word, tell_intent
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import Shown
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import LISTEN_AFTER
from chaosd.sandbox.scenarios import HTTP
from tests.measure.kills import CRASH, EVICT, FREEZE, PATH, PRE_STOP, PROBED, WEB, Kills, codes, web
from tests.measure.proxies import ENVOY, LINKERD, NO_ROUTE, STRICT_MTLS, Answer, proxied_pods
from tests.support.marks import linux_only
from tests.support.tables import named_rows

pytestmark = [pytest.mark.realtime, linux_only]
DIALECTS = {"linkerd-proxy": LINKERD, "istio-proxy": ENVOY}
GRPC = {"readinessProbe": {"grpc": {"port": HTTP["containerPort"]}}}


def meshed(
    folder: Path,
    sidecar: str,
    container: dict[str, Any],
    keys: str = EVICT,
    *,
    answer: Answer | None = None,
    **annotations: Any,
) -> Kills:
    def fill(cluster: Cluster) -> None:
        web(2, container, **annotations)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            native = {"name": sidecar, "image": "proxy", "restartPolicy": "Always"}
            deployment["spec"]["template"]["spec"]["initContainers"] = [native]

    kubelet = proxied_pods(DIALECTS[sidecar], answer)
    return Kills(folder, fill, f"{keys}, serviceCheck: requests", kubelet)


def tell(kills: Kills, *, needs_pods: bool = False) -> tuple[Account, Shown]:
    """Kill until a busy machine hasn't spoiled the measurement.

    ``needs_pods``: a gap in the requests to the old or the new pod spoils it too.
    """

    def is_spoiled(shown: Shown) -> bool:
        has_gap = bool(shown.blind) or READY_TOO_EARLY in shown.unknown
        return shown.checks[WEB].was_slow or (needs_pods and has_gap)

    with kills.site, kills.daemon:
        results = (kills.next() for _ in range(4))
        shown = next(shown for shown in results if not is_spoiled(shown))
        killed = partial(kills.site.intents, result="killed")  # a stalled attempt sends nothing
        kills.site.until(lambda: all(intent.verdict for intent in killed()))
        account = tell_intent(max(killed(), key=lambda intent: intent.reserved_at))
        return account, shown


EACH_MESH = pytest.mark.parametrize("sidecar", DIALECTS)
EACH_PROTOCOL = pytest.mark.parametrize("probe", [PROBED, GRPC], ids=["HTTP", "gRPC"])


@EACH_MESH
@EACH_PROTOCOL
def test_a_healthy_pod_withstands_without_an_annotation(tmp_path, sidecar, probe):
    account, shown = tell(meshed(tmp_path, sidecar, probe | PRE_STOP))
    assert (account.word, codes(shown)) == (Word.RECOVERED, set())
    assert "not a pass yet: chaosd tested only its health check" in account.next_step
    assert {DROPS_CONNECTIONS, READY_TOO_EARLY} <= shown.passed.keys()  # which confirms a fix
    assert "chaosd called from outside the mesh" in account.cost


@EACH_MESH
@EACH_PROTOCOL
def test_a_dead_application_fails_although_its_proxy_answers(tmp_path, sidecar, probe):
    account, shown = tell(
        meshed(tmp_path, sidecar, probe | PRE_STOP, pods={LISTEN_AFTER: "8"}), needs_pods=True
    )
    assert (account.word, codes(shown)) == (Word.NOT_SURVIVED, {READY_TOO_EARLY}), shown
    assert "callers inside may see fewer failures" in account.cost


@EACH_PROTOCOL
def test_a_proxy_without_a_route_passes_nothing(tmp_path, probe):
    account, shown = tell(meshed(tmp_path, "istio-proxy", probe | PRE_STOP, answer=NO_ROUTE))
    assert account.word == Word.RECOVERED
    assert DROPS_CONNECTIONS not in shown.passed


@EACH_PROTOCOL
@named_rows(
    ("sidecar", "answer"),
    {
        "Linkerd": ("linkerd-proxy", LINKERD.denied),
        "Istio": ("istio-proxy", ENVOY.denied),
        "strict mTLS": ("istio-proxy", STRICT_MTLS),
    },
)
def test_a_denial_is_no_pass_and_no_failure(tmp_path, sidecar, answer, probe):
    account, shown = tell(meshed(tmp_path, sidecar, probe | PRE_STOP, answer=answer))
    assert (account.word, codes(shown)) == (Word.RECOVERED, set())
    assert Step.ADMIT_TO_MESH.text() in account.next_step.lower()


def test_a_denied_freeze_gets_the_same_step(tmp_path):
    keys = FREEZE.replace("hold: 24s", "hold: 15s")
    quick = {"readinessProbe": GRPC["readinessProbe"] | {"periodSeconds": 1}}
    account, _ = tell(meshed(tmp_path, "istio-proxy", quick, keys, answer=ENVOY.denied))
    assert account.word == Word.NOT_MEASURED
    assert Step.ADMIT_TO_MESH.text() in account.next_step


def test_a_denial_of_the_owners_path_is_not_blamed_on_the_cpu(tmp_path):
    account, _ = tell(meshed(tmp_path, "linkerd-proxy", PROBED, answer=LINKERD.denied, notes=PATH))
    assert "answers 403" in account.cost
    assert Step.FIX_PATH.text() in account.next_step


@EACH_PROTOCOL
def test_a_frozen_application_that_stays_ready_fails(tmp_path, probe):
    account, _ = tell(meshed(tmp_path, "linkerd-proxy", probe, FREEZE))
    assert account.word == Word.NOT_SURVIVED


def test_a_crash_shows_that_the_request_can_fail(tmp_path):
    _, shown = tell(meshed(tmp_path, "istio-proxy", PROBED, CRASH))
    proxied = shown.checks[WEB].proxied
    assert proxied
    assert proxied.reach is Reach.SHOWN
