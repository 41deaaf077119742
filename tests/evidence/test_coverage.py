"""What a measurement can't see, and the step that would check it."""

import pytest
from msgspec.structs import replace

from chaosd.evidence.checks.table import build_checks
from chaosd.evidence.weakness_table import CLOSES_WITHOUT_GOAWAY, CUTS_REQUESTS
from chaosd.history.old_records import upgrade_shown
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness

WEB = "shop/Deployment/web"
PATH = ServiceCheck(Served.YES, "web", Method.PATH, tries=100)
ENDPOINTS = replace(PATH, method=Method.ENDPOINTS, tries=0)


def said(check: ServiceCheck, shown: Shown | None = None, kind: str = "evict") -> str:
    shown = upgrade_shown(replace(shown or Shown(), checks={WEB: check}))
    checks = build_checks(WEB, FailureKind(kind), shown, is_own=True, keeps_data=False)
    return checks[0].coverage.sentences


def test_all_blind_spots_are_named_and_only_one_step() -> None:
    check = replace(PATH, method=Method.CONNECTIONS, port="http", unchecked=("grpc",))
    assert said(check) == (
        "Checked by test connections to the Service on port http; responses, requests in flight and"
        " port grpc not checked. To check responses, name a path for HTTP test requests in the"
        " workload's annotation"
        " chaosd.io/check-path."
    )


def test_the_step_for_a_port_can_be_pasted() -> None:
    check = replace(PATH, port="http", unchecked=("grpc", "8443"))
    assert said(check, kind="crash").endswith(
        "ports grpc, 8443 not checked. To check ports grpc, 8443, set the annotation"
        " chaosd.io/check-service to web:grpc, and that port's appProtocol, if it speaks HTTP or"
        " gRPC."
    )


@pytest.mark.parametrize(
    "shown",
    [Shown(passed={CUTS_REQUESTS: "it finished"}), Shown((Weakness(CUTS_REQUESTS, "it cut one"),))],
)
def test_a_slow_request_leaves_no_blind_spot(shown: Shown) -> None:
    assert said(PATH, shown) == "Checked by test requests for the path in chaosd.io/check-path."


@pytest.mark.parametrize(
    ("shown", "ending"),
    [
        (
            Shown(),
            (
                "name a slow path (one that takes seconds) in the workload's annotation"
                " chaosd.io/slow-path."
            ),
        ),
        (Shown(unknown={CUTS_REQUESTS: "it answers 404"}), "fix this first: it answers 404."),
        (Shown(passed={CLOSES_WITHOUT_GOAWAY: "it sent one"}), "requests in flight not checked."),
    ],
)
def test_the_step_for_requests_in_flight_is_one_that_is_left(shown: Shown, ending: str) -> None:
    assert said(PATH, shown).endswith(ending)


@pytest.mark.parametrize(
    ("why", "step"),
    [
        ("not all of its pods have opted in", "with the label chaosd.io/enabled=true"),
        (
            "no port of Service web says that it speaks HTTP or gRPC",
            "or else run a witness (your own test client)",
        ),
        ("Service web has no cluster IP", "chaosd.io/check-service"),
        ("connections prove nothing, because a proxy accepts them", "chaosd.io/check-path"),
    ],
)
def test_the_step_beyond_endpoints_follows_from_the_reason(why: str, step: str) -> None:
    assert said(replace(ENDPOINTS, why=why)).endswith(f"{step}.")


@pytest.mark.parametrize("kind", ["evict", "freeze"])
def test_a_grpc_server_is_not_asked_for_a_path(kind: str) -> None:
    calls = replace(PATH, method=Method.PROBE_PATH, grpc=True)
    assert said(calls, kind=kind).startswith("Checked by gRPC health calls")
    assert "path" not in said(calls, kind=kind)
