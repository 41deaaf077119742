"""No mesh may inject a proxy into chaosd's helpers or Jobs."""

from chaosd.k8s.mesh import OPT_OUT_ANNOTATIONS, OPT_OUT_LABELS
from tests.deploy.configurations import CONFIGURATIONS
from tests.deploy.tools import Helm, Json
from tests.support.scenes import cuts, freezes, troubles
from tests.support.scenes.helper_side import HELPERS


def opts_out(pod: Json) -> bool:
    labels, annotations = pod["metadata"]["labels"], pod["metadata"]["annotations"]
    return bool(
        OPT_OUT_LABELS.items() <= labels.items()
        and OPT_OUT_ANNOTATIONS.items() <= annotations.items()
    )


def test_jobs_stay_out_of_a_mesh_that_the_daemon_joins(helm: Helm) -> None:
    drill = {"enabled": True, "etcdImage": "etcd:3", "volume": {"emptyDir": {}}}
    values = {
        "config": CONFIGURATIONS["pods and nodes"],
        "commonLabels": {"istio.io/dataplane-mode": "ambient"},
        "podLabels": {"sidecar.istio.io/inject": "true"},
        "podAnnotations": {"linkerd.io/inject": "enabled"},
        "restoreDrill": drill,
    }
    specs = {item["kind"]: item.get("spec", {}) for item in helm.objects(values)}
    assert opts_out(specs["Job"]["template"])
    assert opts_out(specs["CronJob"]["jobTemplate"]["spec"]["template"])
    daemon = specs["Deployment"]["template"]["metadata"]
    assert daemon["labels"]["sidecar.istio.io/inject"] == "true"
    assert daemon["annotations"]["linkerd.io/inject"] == "enabled"


def test_the_helpers_of_a_freeze_a_thaw_and_a_cut_stay_out() -> None:
    frozen, process = freezes.scene_of()
    process.attempt()
    troubles.halted(frozen, process)
    process.step("observe")
    cut, process = cuts.scene_of()
    process.attempt()
    helpers = [pod for scene in (frozen, cut) for pod in scene.cluster.all("pods", HELPERS)]
    assert list(map(opts_out, helpers)) == [True] * 3
