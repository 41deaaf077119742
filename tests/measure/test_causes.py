"""A check stores its cause beside its reason, so that no sentence decides anything."""

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.ledger.bounds import bound_shown
from chaosd.ledger.shown import CheckCause, Method, Served, ServiceCheck, Shown
from chaosd.measure.freeze.time_in_service import FrozenContainer, Hold, evaluate_freeze
from chaosd.measure.results import with_grace
from chaosd.measure.service.containers import Container
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.measure.why import NOT_OPTED_IN, blame_service
from tests.support.tables import named_rows

WEB = Serving("web", 8080, "main")
KEY = "shop/Deployment/web"
BY_PATH = Route(Method.PATH, request=Request("/", "web", strict=True))
HEADLESS = Route.unused(blame_service("web", "has no cluster IP"))


def answered(status: int) -> Observed:
    times = [number / 2 for number in range(-10, 130)]
    error = f"status {status}" if status >= 400 else ""
    return Observed(
        [KillTimes(0, 0.1)],
        tries=[Sample(at, error, status=status) for at in times],
        snapshots=[EndpointSnapshot(at, serving_pods=2) for at in times],
        recovered_at=15,
    )


@named_rows(
    ("route", "status", "cause"),
    {
        "all is well": (BY_PATH, 200, None),
        "not opted in": (Route.unused(NOT_OPTED_IN), 200, CheckCause.NOT_OPTED_IN),
        "headless": (HEADLESS, 200, CheckCause.UNSUITABLE_SERVICE),
        "the owner's path is missing": (BY_PATH, 404, CheckCause.OWNERS_PATH),
        "the owner's path redirects": (BY_PATH, 302, CheckCause.OWNERS_PATH),
        "the probe's path redirects": (replace(BY_PATH, method=Method.PROBE_PATH), 302, None),
        "the server fails": (BY_PATH, 500, None),
    },
)
def test_evictions_and_freezes_store_the_cause(
    route: Route, status: int, cause: CheckCause | None
) -> None:
    observed = answered(status)
    assert check_service(WEB, route, observed, 3).cause is cause
    frozen = FrozenContainer(Container("sidecar"), WEB, route, 3, is_serving=False)
    assert evaluate_freeze(frozen, Hold(0, 60, 60, 30), observed)[0].cause is cause


def test_a_new_reason_drops_the_cause_of_the_old_one() -> None:
    assert check_service(WEB, HEADLESS, replace(answered(200), recovered_at=None), 3).cause is None
    failed = ServiceCheck(Served.NO).with_why(*NOT_OPTED_IN)
    assert with_grace(failed, replace(WEB, grace_seconds=30), 1).cause is None


@pytest.mark.parametrize("cause", [*CheckCause, CheckCause("ofALaterRelease")])
def test_a_cause_outlasts_its_clipped_reason(cause: CheckCause) -> None:
    stored = msgspec.json.encode(Shown(checks={KEY: ServiceCheck(why="x" * 99, cause=cause)}))
    bounded = bound_shown(msgspec.json.decode(stored, type=Shown), KEY, most=5)
    assert bounded.checks[KEY] == ServiceCheck(why="xx...", cause=cause)
