"""What a kill on a real control plane is blamed for, and what is unrelated trouble."""

from functools import partial
from pathlib import Path

from chaosd.ledger.ledger import Intent, Verdict
from tests.contract.manifests import OPT_IN, deployment, stateful_set
from tests.contract.site import Site
from tests.real.control_plane import ControlPlane
from tests.real.deployed import Deployed, live, policy
from tests.real.scene import ends
from tests.real.shop import FILE, Shop
from tests.support.waiting import until


def judged(place: Shop | Deployed, name: str) -> list[Intent]:
    """Kills in a workload that have a verdict, the first one first."""
    intents = place.ledger().all_intents()
    known = [item for item in intents if item.workload.endswith(f"/{name}") and item.verdict]
    return sorted(known, key=lambda item: item.reserved_at)


def test_a_bad_release_right_after_a_kill(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """Its image doesn't exist. The rollout is named as the reason, and chaosd goes on elsewhere."""
    shop = Shop(real, control_plane, tmp_path, FILE.replace("deadline: 60s", "deadline: 15s"))
    kubectl = partial(shop.kubectl, "--namespace", shop.place.name)
    # The release comes before the workload has recovered, and takes a pod away.
    strategy = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    shop.place.patch("deployments", "web", {"spec": {"minReadySeconds": 8, "strategy": strategy}})
    with shop.daemon() as daemon:
        until(
            lambda: [eviction for eviction in shop.evictions() if eviction[0].startswith("web")],
            daemon,
        )
        kubectl("set", "image", "deployment/web", "main=registry.example/missing:1")
        (kill,) = until(partial(judged, shop, "web"), daemon)
        assert kill.verdict is Verdict.INCONCLUSIVE
        assert kill.seen == "its spec was changed after the kill, as by a rollout"
        until(lambda: any(db.reserved_at > kill.recover_by for db in judged(shop, "db")), daemon)
        ledger = shop.ledger()
        assert (ledger.halt, ledger.paused) == (None, {})
        assert Verdict.NOT_RECOVERED not in {intent.verdict for intent in ledger.all_intents()}
        ends(shop, daemon)


def test_a_quota_that_keeps_the_replacement_out(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """Of a StatefulSet only Events say so, and chaosd has the permission to read them."""
    place = real.namespace()
    place.workload("statefulsets", stateful_set("db", 2, labels=OPT_IN))
    place.make("resourcequotas", {"metadata": {"name": "small"}, "spec": {"hard": {"pods": "1"}}})
    chaosd = Deployed(real, control_plane, tmp_path, live(policy(place.name, deadline="10s")))
    with chaosd.daemon() as daemon:
        (kill,) = until(partial(judged, chaosd, "db"), daemon)
        assert kill.verdict is Verdict.NOT_RECOVERED
        assert "refused its new pod: exceeded quota: small" in kill.seen
    assert chaosd.denied() == []


def test_a_quota_that_keeps_the_replacement_of_a_deployment_out(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    """Its controller copies the refusal into a condition."""
    place = real.namespace()
    place.workload("deployments", deployment("web", 2, labels=OPT_IN))
    place.make("resourcequotas", {"metadata": {"name": "small"}, "spec": {"hard": {"pods": "1"}}})
    chaosd = Deployed(real, control_plane, tmp_path, live(policy(place.name, deadline="10s")))
    with chaosd.daemon() as daemon:
        (kill,) = until(partial(judged, chaosd, "web"), daemon)
        assert kill.verdict is Verdict.NOT_RECOVERED
        assert "refused its new pod: exceeded quota: small" in kill.seen
