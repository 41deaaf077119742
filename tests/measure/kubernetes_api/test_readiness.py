"""An API server that loses readiness while it stalls is no coincidence, and no cascade."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.cascades import Cascades
from chaosd.evidence.wording.account import details_of, tell_intent
from chaosd.ledger.shown import Bystanders, Hurt
from tests.evidence.outputs import record_of, texts_of
from tests.measure.aftermath import measure_aftermath
from tests.measure.kubernetes_api.stacked import Stacked, with_api_stall
from tests.support.scenes.scene import START

SERVER = Hurt("kube-system/Pod/kube-apiserver-cp-1", unready=1, calm=86_400)
CART = Hurt("shop/Deployment/cart", unready=1, calm=86_400)


def hurting(*hurt, seconds=4.0, at=START):
    """A kill of etcd that stalled the API server on cp-1."""
    intent = with_api_stall(at, seconds)
    bystanders = Bystanders(watched=5, hurt=hurt, seconds=35)
    return replace(intent, shown=replace(intent.shown, bystanders=bystanders))


def test_no_output_calls_the_server_beside_the_killed_member_a_coincidence():
    plane = Stacked()
    plane.scene.run(90)
    measure_aftermath(plane.leader)
    plane.stall(5, "cp-0")
    plane.after(3, lambda: plane.set_ready("cp-0", is_ready=False))
    plane.after(6, lambda: plane.set_ready("cp-0", is_ready=True))
    intent = plane.kill()
    explained = (
        "The API server on cp-0 lost readiness. That is expected, because it stalled with the etcd"
        " member on its node."
    )
    account = tell_intent(intent)
    assert account.warnings == (explained,)
    assert account.next_step.startswith("Not tested:")
    (event,) = plane.scene.events("ChaosOthersHurt")
    texts = texts_of(intent) | {"others": event["message"]}
    texts["details"] = " ".join(details_of(record_of(intent)))
    assert all(explained in texts[name] for name in ("others", "details", "page"))
    assert [name for name, text in texts.items() if "chance" in text or "coincidence" in text] == []


def test_other_workloads_may_still_have_failed_by_chance():
    assert tell_intent(hurting(SERVER, CART)).warnings == (
        "The API server on cp-1 lost readiness. That is expected, because it stalled for 4.0 s.",
        "At the same time, maybe by chance: shop/Deployment/cart lost readiness.",
    )


@pytest.mark.parametrize(
    ("hurt", "seconds"),
    [
        (SERVER, 1.0),
        (replace(SERVER, restarts=1), 4.0),
        (replace(SERVER, workload="kube-system/Pod/kube-apiserver-cp-2"), 4.0),
        (replace(SERVER, workload="shop/Pod/kube-apiserver-cp-1"), 4.0),
    ],
)
def test_a_stall_explains_nothing_else(hurt, seconds):
    (warning,) = tell_intent(hurting(hurt, seconds=seconds)).warnings
    assert warning.startswith(f"At the same time, maybe by chance: {hurt.workload}")


def test_repeated_kills_find_no_weakness_in_a_stalled_server():
    cascades = Cascades()
    for day in range(3):
        cascades.note(record_of(hurting(SERVER, CART, at=START + timedelta(days=day))))
    assert (list(cascades.weaknesses()), cascades.coincidences()) == ([CART.workload], {})
