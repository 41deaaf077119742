"""A freeze of gRPC behind a proxy, whose record of callers is missing."""

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.history.old_records import upgrade_kill
from chaosd.ledger.proxied import HitContainer, HitRole, Proxied, Reach
from chaosd.ledger.shown import Shown
from tests.evidence.kills import WEB, kill
from tests.evidence.stuck import GRPC
from tests.support.tables import named_rows


@named_rows(
    ("role", "has_withstood"),
    {"stored by 0.2.0": (None, True), "new": (HitRole.APPLICATION, False)},
)
def test_only_the_test_of_an_earlier_release_stands(role, has_withstood):
    check = replace(GRPC, proxied=Proxied(Reach.SHOWN, "envoy"))
    shown = Shown(checks={WEB: check}, container=HitContainer("app", "app", role))
    assessed = assess(upgrade_kill(kill(1, action=Action.FREEZE, shown=shown))).workloads[WEB]
    assert (assessed.outcome, assessed.has_withstood) == ("recovered", has_withstood)
