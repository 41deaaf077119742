"""The restore drill's CronJob: what it may do, and that a real API server admits it."""

import json
import subprocess
from typing import Any

import pytest
from typer.main import get_command

from chaosd.cli import drill_job
from chaosd.loading.load import load_text
from tests.deploy.tools import Helm, Json, Refused, find
from tests.real.control_plane import ControlPlane

DRILL = {
    "enabled": True,
    "etcdImage": "registry.example/etcd:3.6.8",
    "volume": {"persistentVolumeClaim": {"claimName": "backups"}},
}
NAME = "chaosd-restore-drill"


def pod_template(objects: list[Json]) -> Json:
    (job,) = (item for item in objects if item["kind"] == "CronJob")
    template: Json = job["spec"]["jobTemplate"]["spec"]["template"]
    return template


def test_it_is_off_by_default(helm: Helm) -> None:
    assert "drill" not in helm.text().lower()


@pytest.mark.parametrize("key", ["etcdImage", "volume"])
def test_what_is_missing_is_named(helm: Helm, key: str) -> None:
    values = {name: value for name, value in DRILL.items() if name != key}
    with pytest.raises(Refused, match=f"restoreDrill.{key} is empty"):
        helm.text({"restoreDrill": values})


def test_only_the_drill_mounts_the_backups_and_no_selector_mistakes_it_for_chaosd(
    helm: Helm,
) -> None:
    objects = helm.objects({"restoreDrill": DRILL, "networkPolicy": {"enabled": True}})
    template = pod_template(objects)
    spec = template["spec"]
    mounts = [
        (container["name"], mount["readOnly"])
        for container in (*spec["initContainers"], *spec["containers"])
        for mount in container.get("volumeMounts", ())
        if mount["name"] == "backups"
    ]
    assert mounts == [("drill", True)]
    assert [item["kind"] for item in objects if "claimName" in json.dumps(item)] == ["CronJob"]
    labels = template["metadata"]["labels"].items()
    (service,) = (item for item in objects if item["kind"] == "Service")
    assert not service["spec"]["selector"].items() <= labels
    (policy,) = (
        item["spec"]
        for item in objects
        if item["kind"] == "NetworkPolicy"
        and item["spec"]["podSelector"]["matchLabels"].items() <= labels
    )
    assert (policy["policyTypes"], policy.get("ingress")) == (["Ingress", "Egress"], None)


def test_its_program_takes_the_arguments(helm: Helm, tmp_path: Any) -> None:
    more = {"path": "a: b", "pattern": "*.db #", "allowUnverified": True}
    spec = pod_template(helm.objects({"restoreDrill": DRILL | more}))["spec"]
    group: Any = get_command(drill_job.app)
    given = {}
    for container in (spec["initContainers"][0], spec["containers"][0]):
        name, *words = (word.replace("/scratch", str(tmp_path)) for word in container["args"])
        given |= group.commands[name].make_context(name, words).params
    assert (str(given["path"]), given["pattern"]) == ("/backups/a: b", "*.db #")
    assert (given["max_age"], given["allow_unverified"]) == ("26h", True)
    assert given["within"] > given["timeout"]
    assert f"--listen-addr={given['sidecar']}" in spec["initContainers"][1]["args"]


@pytest.mark.parametrize(
    ("keys", "hours"), [({}, 26), ({"restoreDrill": {"maxAge": "8d", "gate": True}}, 192)]
)
def test_the_daemon_expects_a_result(helm: Helm, keys: Json, hours: int) -> None:
    config = {"policies": [], **keys}
    env = helm.pod({"restoreDrill": DRILL, "config": config})["containers"][0]["env"]
    environ = {item["name"]: item["value"] for item in env if "value" in item}
    configuration = load_text(json.dumps(config), environ).configuration
    assert configuration is not None
    assert configuration.restore_drill is not None
    assert configuration.restore_drill.max_age.total_seconds() == hours * 3600


def test_it_is_restricted_and_may_only_report(helm: Helm, control_plane: ControlPlane) -> None:
    namespace = "drill"

    def kubectl(*words: str, stdin: object = None) -> subprocess.CompletedProcess[str]:
        command = [find("kubectl"), f"--kubeconfig={control_plane.kubeconfig}", "-n", namespace]
        return subprocess.run(
            [*command, *words], input=json.dumps(stdin), capture_output=True, text=True, check=False
        )

    def may(account: str, request: str) -> bool:
        user = f"--as=system:serviceaccount:{namespace}:{account}"
        return kubectl("auth", "can-i", user, *request.split()).stdout.strip() == "yes"

    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    home = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}
    home["metadata"] = {"name": namespace, "labels": labels}
    objects = helm.objects({"restoreDrill": DRILL, "networkPolicy": {"enabled": True}}, namespace)
    own = [item for item in objects if "restore-drill" in item["metadata"]["name"]]
    (job,) = (item for item in own if item["kind"] == "CronJob")
    job["spec"]["suspend"] = True
    items = {"apiVersion": "v1", "kind": "List", "items": [home, *own]}
    done = kubectl("create", "-f", "-", stdin=items)
    assert done.returncode == 0, done.stderr
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "drill"}}
    pod["spec"] = pod_template(own)["spec"]
    done = kubectl("create", "--dry-run=server", "-f", "-", stdin=pod)
    assert done.returncode == 0, done.stderr

    expected = {
        (NAME, "get namespaces/kube-system"): True,
        (NAME, f"get configmaps/{NAME}"): True,
        (NAME, f"patch configmaps/{NAME}"): True,
        (NAME, "get namespaces/default"): False,
        (NAME, "patch configmaps/chaosd-ledger"): False,
        (NAME, "create configmaps"): False,
        ("chaosd", f"get configmaps/{NAME}"): True,
        ("chaosd", f"patch configmaps/{NAME}"): False,
    }
    assert {question: may(*question) for question in expected} == expected
