"""What owners write counts in each clear spelling, and an error in a guard spares the workload."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, OptIn, Select, TargetKind
from chaosd.k8s import owner_keys as keys
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.measurement_plan import allows_measuring, measured_subject
from chaosd.victims.dependencies import parse_dependencies
from chaosd.victims.node.target import NodeTarget
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.intents import reserved
from tests.support.lab import Lab
from tests.victims.scopes import candidate, codes, scope

WEB = "shop/Deployment/web"


def lab_of(**written) -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 4, opt_in=True, **written)
        for name in ("node-a", "node-b"):
            with cluster.edit("nodes", "", name) as item:
                item["metadata"]["labels"][keys.ENABLED] = "true"
    return lab


def write(lab: Lab, holder: str, field: str, key: str, value: str) -> None:
    where = (
        ("namespaces", "", "shop") if holder == "namespace" else ("deployments.apps", "shop", "web")
    )
    with lab.cluster.edit(*where) as item:
        meta = (item["spec"]["template"] if holder == "template" else item)["metadata"]
        meta[field] = {**meta.get(field, {}), key: value}


def surveyed(lab: Lab, **policy):
    """The workload as a survey finds it, which must agree with reading it by name."""
    target, asked = PodTarget(lab.reads), scope(lab, **policy)
    [listed] = target.candidates(asked, None)
    [named] = target.candidates(asked, WorkloadKey.parse(WEB))
    assert (listed.reasons, listed.annotations) == (named.reasons, named.annotations)
    return listed


def subject_of(lab: Lab):
    target, workload = PodTarget(lab.reads), surveyed(lab)
    return measured_subject(target, scope(lab), workload, target.victims(scope(lab), workload), "")


def against_drain(lab: Lab):
    nodes, young = NodeTarget(lab.reads), Select(min_age=timedelta(0))
    asked = scope(lab, target=TargetKind.NODE, action=Action.DRAIN, select=young)
    [victim] = nodes.victims(asked, candidate("Node/node-a"))
    return nodes.examine(asked, victim).reasons


@pytest.mark.parametrize(
    ("holder", "field", "key", "value", "code"),
    [
        ("workload", "annotations", "chaosd.io/witnes", "db:80", "badAnnotation"),
        ("template", "annotations", "chaosd.io/wintess", "db:80", "badAnnotation"),
        ("namespace", "annotations", "chaos.io/paused-until", "2999-01-01", "badAnnotation"),
        ("workload", "annotations", "chaosd.io/pausedUntil", "2999-01-01", "badAnnotation"),
        ("template", "labels", "chaosd.io/enable", "false", "badAnnotation"),
        ("template", "annotations", keys.ENABLED, "false", "badAnnotation"),
        ("workload", "labels", keys.WITNESS, "db", "badAnnotation"),
        ("workload", "annotations", keys.WITNESS_FOR, "sts/db", "badAnnotation"),
        ("workload", "annotations", keys.SHUTDOWN_PROBE, "flase", "badAnnotation"),
        ("namespace", "annotations", keys.SHUTDOWN_PROBE, "false", "badAnnotation"),
        ("workload", "annotations", keys.MIN_GAP, "long", "badAnnotation"),
        ("template", "annotations", keys.PAUSED_UNTIL, "2999-01-01\n", "vetoed"),
        ("template", "annotations", keys.WINDOWS, "Sun 03:00-03:01", "windowClosed"),
    ],
)
def test_it_is_spared_at_the_draw_at_the_last_check_and_by_drains(holder, field, key, value, code):
    lab = lab_of()
    target, asked = PodTarget(lab.reads), scope(lab)
    examined = target.examine(asked, target.victims(asked, candidate(WEB))[0])
    intent, step = reserved(examined.victim, lab.clock.now(), workload=WEB)
    assert target.recheck(asked, intent, step).reasons == against_drain(lab) == ()
    write(lab, holder, field, key, value)
    last = target.recheck(asked, intent, step).reasons
    for reasons in (surveyed(lab).reasons, last, against_drain(lab)):
        assert any(reason.code == code and key in reason.detail for reason in reasons)


def test_a_misspelt_opt_out_on_a_node_spares_it():
    lab = lab_of()
    with lab.cluster.edit("nodes", "", "node-a") as item:
        item["metadata"]["labels"]["chaosd.io/enable"] = "false"
    assert codes(against_drain(lab)) == {"badAnnotation"}


def test_a_misspelt_opt_out_stops_traffic_too():
    assert subject_of(lab_of(pod_annotations={"chaosd.io/shutdownprobe": "false"})).silent


def test_a_pause_that_is_over_lifts_no_other():
    lab = lab_of(pod_annotations={keys.PAUSED_UNTIL: "2999-01-01"})
    write(lab, "workload", "annotations", keys.PAUSED_UNTIL, "2001-01-01")
    assert codes(surveyed(lab).reasons) == {"vetoed"}


def test_the_configured_opt_in_label_is_no_typo():
    lab = lab_of(labels={"chaos.io/enabled": "yes"})
    assert surveyed(lab, opt_in=OptIn("chaos.io/enabled", "yes")).reasons == ()


@pytest.mark.parametrize(
    "text",
    [
        '["shop/api:8080", "dns"]',
        "- shop/api:8080\n- dns\n",
        "shop/api:8080; dns",
        "api.shop.svc.cluster.local:8080, dns",
    ],
)
def test_a_cut_has_several_spellings(text):
    lab = lab_of()
    write(lab, "workload", "annotations", keys.CUT, text)
    workload = surveyed(lab, action=Action.CUT)
    assert workload.reasons == ()
    assert list(parse_dependencies(workload.annotations)) == ["shop/api:8080", "dns"]


def test_a_cut_on_the_template_permits_nothing_and_is_named():
    lab = lab_of(pod_annotations={keys.CUT: "dns"})
    [reason] = surveyed(lab, action=Action.CUT).reasons
    assert reason.code == "noDependency"
    assert reason.detail.endswith("make it an annotation of the workload itself")
    assert surveyed(lab).reasons == ()


def test_paths_lose_their_line_break_and_count_on_the_template():
    lab = lab_of(pod_annotations={keys.SLOW_PATH: "/report\n"})
    write(lab, "workload", "annotations", keys.CHECK_PATH, "/cart\n")
    subject = subject_of(lab)
    assert (subject.path, subject.slow_path) == ("/cart", "/report")
    assert subject.read_consent().annotations == {
        keys.CHECK_PATH: "/cart",
        keys.SLOW_PATH: "/report",
    }


@pytest.mark.parametrize("value", ["false", "Off\n"])
def test_the_template_can_turn_measuring_off(value):
    workload = surveyed(lab_of(pod_annotations={keys.SHUTDOWN_PROBE: value}))
    assert (workload.reasons, allows_measuring(workload.annotations)) == ((), False)


def test_a_pause_in_the_annotations_of_a_running_pod_spares_that_pod():
    lab = lab_of()
    with lab.cluster.edit("pods", *next(iter(lab.cluster.keys("pods")))) as item:
        item["metadata"]["annotations"] = {keys.PAUSED_UNTIL: "2999-01-01"}
    pods = PodTarget(lab.reads).victims(scope(lab), candidate(WEB))
    assert [codes(pod.reasons) for pod in pods if pod.reasons] == [{"vetoed"}]
