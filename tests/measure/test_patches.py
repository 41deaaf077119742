"""What patches cost, and how they are printed. tests/real/test_patches.py applies them."""

import re
from random import Random

import pytest
import yaml

from chaosd.evidence.fixes.patches import (
    common_remedy,
    is_patch,
    patch_settings,
    with_custom_resource_note,
)
from chaosd.history.old_records import upgrade_shown
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.freeze.readiness import suggest_probe
from chaosd.measure.service.containers import Container, Patchable
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.sleep_fix import suggest_pod_sleep
from chaosd.sandbox.writes import STRATEGIC_PATCH, apply_patch
from tests.evidence.findings import fleet_of, of_chart
from tests.measure.shapes import GRACE, advise, draw_spec, pod_of

OLD_GRACE = "spec:\n  template:\n    spec:\n      terminationGracePeriodSeconds: 40\n"
OLD_ENTRY = "        - name: %s\n          lifecycle: {preStop: {sleep: {seconds: 10}}}\n"
OLD_SLEEP = f"{OLD_GRACE}      containers:\n{OLD_ENTRY % 'proxy'}"


@pytest.fixture(scope="module")
def fixes():
    random = Random(1)
    specs = [draw_spec(random) for _ in range(60)]
    return [(spec, remedy) for spec in specs for _, remedy in advise(spec, random)]


def settings_of(patch):
    spec = yaml.safe_load(patch)["spec"]
    return spec["template"]["spec"] if "template" in spec else spec


def sleep_for(*names, has_sleep_action=True, **container):
    pod = pod_of({"containers": [{"name": name, **container} for name in names]})
    patchable = Patchable(names, has_sleep_action)
    return suggest_pod_sleep(pod, pod.spec.containers[-1], Serving(), patchable)


def restart_seconds(spec):
    """How long the kubelet takes to stop each container, if SIGTERM ends it and if it doesn't."""
    for container in (*spec["containers"], *spec.get("initContainers", ())):
        if "livenessProbe" in container:
            grace = container["livenessProbe"].get(GRACE, spec[GRACE])
            sleep = re.search(r"sleep\D+(\d+)", str(container.get("lifecycle")))
            slept = min(int(sleep[1]) if sleep else 0, grace)
            yield from (slept, max(grace, slept + 2))


def reported(remedy):
    (read,) = upgrade_shown(Shown((Weakness("dropsConnections", "it stopped", remedy),))).weaknesses
    evidence = fleet_of(*of_chart("base", 1, read))
    return evidence.overview.causes[0].remedy


def test_no_patch_delays_a_restart_by_more_than_it_says(fixes):
    for spec, patch in fixes:
        if is_patch(patch):
            patched = apply_patch(STRATEGIC_PATCH, spec, settings_of(patch))
            cost = re.search(r"restart by up to (\d+) s", patch)
            for before, after in zip(restart_seconds(spec), restart_seconds(patched), strict=True):
                assert after - before <= (int(cost[1]) if cost else 0), patch


@pytest.mark.parametrize(("own", "expected"), [({}, {GRACE: 30}), ({GRACE: 5}, None)])
def test_a_liveness_probe_keeps_its_grace_period(own, expected):
    patch = sleep_for("app", livenessProbe={"grpc": {"port": 80}, **own})
    assert settings_of(patch)["containers"][0].get("livenessProbe") == expected


def test_an_old_cluster_gets_a_sleep_command():
    patch = sleep_for("app", has_sleep_action=False)
    assert 'preStop: {exec: {command: [sleep, "10"]}}' in patch
    assert "the image needs a sleep command" in patch


@pytest.mark.slow
def test_a_short_patch_means_the_same(fixes):
    for patch in {remedy for _, remedy in fixes if is_patch(remedy)}:
        assert yaml.safe_load("\n".join(patch_settings(patch))) == settings_of(patch)


def test_a_common_patch_may_differ_in_any_one_name():
    patches = [sleep_for("proxy", "cart"), sleep_for("proxy", "menu")]
    assert common_remedy(patches) == sleep_for("proxy", "CONTAINER")
    assert common_remedy([*patches, sleep_for("menu", "proxy")]) is None


def test_no_fix_of_today_is_taken_for_an_old_one(fixes):
    for _, remedy in fixes:
        assert (stored := Shown((Weakness("", "", remedy),))) is upgrade_shown(stored)


def test_an_old_patch_that_may_reorder_containers_is_put_into_words():
    advice = reported(f"{OLD_SLEEP}{OLD_ENTRY % 'app'}# Also keep agent\n#   running.\n")
    assert not is_patch(advice)
    assert (
        "to 40, and the preStop sleep to 10 s in container proxy, 10 s in container app" in advice
    )
    assert advice.endswith("Also keep agent running.")


@pytest.mark.parametrize(
    "old", [OLD_GRACE, OLD_SLEEP, "They need a preStop sleep of 10 s, or new connections fail."]
)
def test_an_old_fix_says_what_it_costs(old):
    advice = reported(old)
    assert advice.startswith(old)
    assert GRACE in advice
    assert "delays a restart" in advice


def test_a_rollout_is_not_to_be_patched_with_kubectl():
    weakness = with_custom_resource_note(Weakness("", "", sleep_for("app")), "shop/Rollout/web")
    assert "# Edit the pod template by hand" in weakness.remedy


@pytest.mark.parametrize("is_page", [True, False])
def test_a_probe_of_the_owners_page_says_that_it_costs_the_pass(is_page: bool) -> None:
    request = Request("/orders", "web", strict=is_page)
    patch = suggest_probe(Container("main"), 8080, request, 35, is_blind=True)
    assert "/orders" in patch
    assert ("chaosd.io/check-path" in patch) is is_page
