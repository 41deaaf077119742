"""Doors whose answers prove nothing, and doors that chaosd must not call."""

from dataclasses import replace

import pytest

from tests.e2e.doors.outcomes import assert_unchecked, find_failures
from tests.e2e.doors.proxies import IS_VISITOR
from tests.e2e.doors.routes import Door
from tests.e2e.doors.stage import Stage
from tests.e2e.stores.manifests import resource

pytestmark = pytest.mark.full


def divert_to_canary(stage: Stage, door: Door, namespace: str) -> None:
    """Add a closer rule for the door's host and path, whose backend is an ExternalName."""
    spec = {
        "type": "ExternalName",
        "externalName": f"canary.{stage.shop}.svc.cluster.local",
        "ports": [{"port": 80}],
    }
    route = replace(door, prefix=door.path).route(stage.shop, "elsewhere")
    route["metadata"]["name"] = "elsewhere"
    stage.cluster.apply(namespace, [resource("v1", "Service", "elsewhere", spec=spec), route])


def test_a_cache_a_login_and_a_rival_route_are_blind_spots(stage: Stage) -> None:
    cache = ("http-request cache-use pages", "http-response cache-store pages")
    redirect = f"http-request redirect location http://canary.{stage.shop}/login"
    doors = {
        "cache": Door("cached", lag=25, rules=cache),
        "failsBefore": Door("login", lag=25, rules=(redirect,)),
        "rivalRoute": Door("rivalled", "traefik"),
    }
    stage.deploy(*doors.values())
    divert_to_canary(stage, doors["rivalRoute"], stage.other_team)
    stage.install()
    stage.expect(doors["failsBefore"], "302")
    stage.expect(doors["rivalRoute"], "canary")

    outcomes = stage.evict(*doors.values())

    for cause, outcome in zip(doors, outcomes, strict=True):
        assert_unchecked(outcome, cause)
    cached = outcomes[0]
    assert len(cached.met.failed_at) == cached.met.explained, "the cache should hide the lag"
    assert stage.strangers_at_canary() == []


def test_a_pod_that_fails_only_its_readiness_path_is_not_accused(stage: Stage) -> None:
    door = Door("unready", lag=4, sleep=12, fails_readiness=True)
    stage.deploy(door)
    stage.install()
    stage.wait_until_routed(door)

    (outcome,) = stage.evict(door)

    assert_unchecked(outcome, "readinessPath")
    assert outcome.kill["outcome"] == "unmeasured", outcome.details
    assert len(outcome.met.failed_at) == outcome.met.explained, outcome.details


def limited(name: str, status: int, condition: str) -> Door:
    """The client stands for many users, who each stay below the limit."""
    rules = (
        "stick-table type ip size 100 expire 1h store http_req_cnt,gpc0,gpc0_rate(1s)",
        f"http-request allow if {IS_VISITOR}",
        "http-request track-sc0 src",
        f"http-request deny deny_status {status} if {condition}",
        "http-request sc-inc-gpc0(0)",
    )
    return Door(name, rules=rules)


def test_rate_limits_accuse_nobody(stage: Stage) -> None:
    # The burst lasts until the pod has stopped, so the errors begin when a lag's would.
    too_fast = "{ sc_http_req_cnt(0) gt 120 } { sc_gpc0_rate(0) ge 5 }"
    refusing = limited("refusing", 429, too_fast)
    shedding = limited("shedding", 503, too_fast)
    # A ban that begins with the pod's stop, and then ends, can't be told from an outage.
    banning = limited("banning", 503, "{ sc_http_req_cnt(0) 280:380 }")
    doors = {refusing: "refused", shedding: "inconclusive", banning: "inconclusive"}
    stage.deploy(*doors)
    stage.install(deadline="90s")
    stage.wait_until_routed(*doors)

    for outcome in stage.evict(*doors):
        assert_unchecked(outcome, doors[outcome.door])
        assert outcome.result.get("failed"), outcome.details
        if outcome.door is not refusing:
            assert outcome.kill["outcome"] == "unmeasured", outcome.details
        assert len(outcome.met.failed_at) == outcome.met.explained, outcome.details

    def read_answers() -> list[str]:
        return [line for line in stage.log_of("haproxy") if line.startswith("answered refusing")]

    answers = read_answers()
    assert "answered refusing 429" in answers
    # A new process has only the ledger to remember it by.
    stage.chaosd.kubectl("rollout", "restart", "deployment/chaosd")
    stage.chaosd.wait_for_rollout()
    (again,) = stage.evict(refusing)
    assert_unchecked(again, "refused")
    assert read_answers() == answers


def test_a_tenant_cannot_send_chaosd_to_the_canary(play) -> None:
    honest = Door("honest", "traefik", sleep=10)
    external = Door("external", "traefik")
    through_proxy = {
        Door("host", "traefik", domain="test"): "notListed",
        external: "rivalRoute",
        Door("outside", "traefik", prefix="/shop", path="/admin"): None,
        Door("dots", "traefik", prefix="/shop", path="/shop/../admin"): None,
        Door("escaped", "traefik", prefix="/shop", path="/shop/%2e%2e/admin"): None,
    }

    def scene(stage):
        name = f"canary.{stage.shop}.svc.cluster.local"
        by_status = (Door("address"), Door("balanced", kind="Service"), Door("name"))
        stage.deploy(honest, *through_proxy, *by_status)
        divert_to_canary(stage, external, stage.shop)
        stage.install()
        # Each trap works: a client that falls for it reaches the canary.
        for door in through_proxy:
            stage.expect(door, "canary")
        for door, key in zip(by_status, ("ip", "ip", "hostname"), strict=True):
            address = stage.address_of("canary") if key == "ip" else name
            stage.publish(door, **{key: address})
            stage.expect(door, "canary", address=f"{address}:{door.port}")
        stage.wait_until_routed(honest)

        causes = through_proxy | dict.fromkeys(by_status, "notListed")
        checked, *others = stage.evict(honest, *causes)

        assert stage.log_of("canary")
        assert stage.strangers_at_canary() == []
        for outcome in others:
            assert_unchecked(outcome, causes[outcome.door])
        yield from find_failures(checked)

    play(scene)
