"""What the chart renders, applied to a real API server."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.transport import ApiServer
from chaosd.config.model import Helper
from chaosd.helper.holding import MAX_HOLD_SECONDS
from chaosd.helper.world import READY_PORT
from chaosd.ledger.ledger import StepAction
from chaosd.loading.load import load_text
from chaosd.victims.helper import CAPABILITIES, NAME, pod_manifest
from chaosd.victims.rights import find_missing_permissions, needed_permissions
from tests.cli.support import chaosd
from tests.contract.site import JSON, TIMEOUT
from tests.deploy.configurations import CONFIGURATIONS, ENDPOINTS, HELPER, live, members, policy
from tests.deploy.tools import CHART, ROOT, Helm, Json, find
from tests.real.apply import apply
from tests.real.control_plane import ControlPlane, binary, running_control_plane
from tests.real.go import RARE_GC, tool_environment
from tests.real.kubeconfig import write_kubeconfig
from tests.support.missing import lacks
from tests.support.releases import LATEST, check_out
from tests.support.scenes import cuts, troubles
from tests.support.scenes.freezes import scene_of
from tests.support.scenes.helper_side import HELPERS
from tests.support.waiting import until

OPERATOR = "github.com/prometheus-operator/prometheus-operator@v0.85.0"
OPERATOR_SUM = "h1:M5xLCLEoaW2IJfnuCwFzzpL+jSVQu3KGT84Pye+fW8s="
MONITORS = ("podmonitors", "servicemonitors", "prometheusrules")

EVERYTHING: Json = {
    "replicaCount": 2,
    "image": {"repository": "chaosd", "digest": "sha256:" + 64 * "a"},
    "imagePullSecrets": [{"name": "registry"}],
    "serviceAccount": {"annotations": {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/x"}},
    "service": {"annotations": {"note": "x"}},
    "networkPolicy": {
        "enabled": True,
        "ingressFrom": [{"namespaceSelector": {"matchLabels": {"name": "monitoring"}}}],
        "extraEgress": [{"ports": [{"port": 9090, "protocol": "TCP"}]}],
    },
    "priorityClassName": "system-cluster-critical",
    "nodeSelector": {"pool": "infra"},
    "tolerations": [{"key": "infra", "operator": "Exists"}],
    "affinity": {"podAntiAffinity": {}},
    "podAnnotations": {"note": "x"},
    "podLabels": {"team": "platform"},
    "extraEnv": [{"name": "CHAOSD_DRY_RUN", "value": "true"}],
    "etcdSecrets": ["etcd-client"],
    "messagesSecret": "people",
    "config": {
        "policies": [],
        "etcd": [{"name": "main", "endpoints": ["https://10.0.0.1:2379"]}],
    },
    "extraVolumes": [{"name": "tls", "secret": {"secretName": "etcd-tls"}}],
    "extraVolumeMounts": [{"name": "tls", "mountPath": "/tls", "readOnly": True}],
}
NOTHING: Json = {
    "service": {"enabled": False},
    "serviceAccount": {"create": False, "name": "default"},
    "rbac": {"create": False},
    "runAsUser": None,
    "resources": {"requests": None, "limits": None},
}
VARIANTS: dict[str, Json] = {
    "defaults": {},
    "everything": EVERYTHING,
    "nothing": NOTHING,
    "pod monitor": {"podMonitor": {"enabled": True, "labels": {"release": "prom"}}},
    "service monitor": {"serviceMonitor": {"enabled": True, "labels": {"release": "prom"}}},
    "alerts": {"prometheusRule": {"enabled": True, "labels": {"release": "prom"}}},
    "dashboard": {"dashboard": {"enabled": True, "annotations": {"grafana_folder": "Chaos"}}},
    **{name: {"config": item} for name, item in CONFIGURATIONS.items()},
}


class Cluster:
    """kubectl on the control plane, as somebody who may do everything."""

    def __init__(self, plane: ControlPlane) -> None:
        self.plane = plane
        self._command = [str(binary("kubectl")), f"--kubeconfig={plane.kubeconfig}"]

    def run(self, *arguments: str, given: str = "") -> subprocess.CompletedProcess[str]:
        """Call kubectl with something on its standard input."""
        command = [*self._command, *arguments]
        return subprocess.run(
            command,
            input=given,
            capture_output=True,
            text=True,
            env=os.environ | tool_environment(self.plane.kubeconfig),
            check=False,
        )

    def apply(self, manifests: str, *arguments: str) -> None:
        """Apply with strict validation of fields; warnings, such as of Pod Security, are errors."""
        done = self.run("apply", "--validate=strict", "-f", "-", *arguments, given=manifests)
        assert done.returncode == 0, done.stderr
        assert "Warning" not in done.stderr

    def sign_in(self, account: str, folder: Path) -> ApiServer:
        """Sign in as a ServiceAccount of chaosd's namespace, by a token of its own."""
        token = self.run("create", "token", account, "--namespace=chaosd")
        assert token.returncode == 0, token.stderr
        path = folder / "account.kubeconfig"
        write_kubeconfig(path, self.plane.url, token=token.stdout.strip(), ca=self.plane.ca)
        return ApiServer(str(path), environ={})


@pytest.fixture(scope="module")
def plane() -> Iterator[ControlPlane]:
    """Ends with this file, because an idle control plane costs CPU."""
    with running_control_plane() as plane:
        yield plane


@pytest.fixture(scope="module")
def cluster(plane: ControlPlane) -> Cluster:
    """A real API server with the namespaces, where restricted pods alone are admitted."""
    result = Cluster(plane)
    levels = ("enforce", "warn")
    labels = {f"pod-security.kubernetes.io/{level}": "restricted" for level in levels}
    for name in ("chaosd", "shop", "team", "helpers"):
        namespace = {"apiVersion": "v1", "kind": "Namespace"}
        result.apply(yaml.safe_dump({**namespace, "metadata": {"name": name, "labels": labels}}))
    return result


@pytest.fixture(scope="module")
def monitors(cluster: Cluster) -> None:
    """The CRDs of the Prometheus operator, from its Go module."""
    if shutil.which("go") is None:
        lacks("Go", "it fetches the CRDs of the Prometheus operator")
    command = ["go", "mod", "download", "-json", OPERATOR]
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd="/")
    assert done.returncode == 0, done.stdout + done.stderr
    module = json.loads(done.stdout)
    assert module["Sum"] == OPERATOR_SUM
    folder = Path(module["Dir"], "example", "prometheus-operator-crd")
    for name in MONITORS:
        text = (folder / f"monitoring.coreos.com_{name}.yaml").read_text()
        cluster.apply(text, "--server-side")
        crd = f"crd/{name}.monitoring.coreos.com"
        # kubectl wait fails at once on a CRD that has no conditions yet.
        established = ("wait", "--for=condition=Established", crd, "--timeout=60s")
        until(partial(_succeeds, cluster, *established), crd)


def _succeeds(cluster: Cluster, *arguments: str) -> bool:
    return cluster.run(*arguments).returncode == 0


@pytest.mark.parametrize("name", VARIANTS)
def test_the_server_accepts_the_rendered_chart(
    cluster: Cluster, helm: Helm, request: pytest.FixtureRequest, name: str
) -> None:
    """Every field is known and valid, and the pod is restricted, with each switch on and off."""
    if name in ("pod monitor", "service monitor", "alerts"):
        request.getfixturevalue("monitors")
    apply(cluster.plane, helm.objects(VARIANTS[name]), dryRun="All")


@pytest.mark.parametrize("name", ["cluster.yaml", "namespaced.yaml", "halt.yaml"])
def test_the_server_accepts_the_manifests(cluster: Cluster, name: str) -> None:
    """`kubectl apply -f deploy/manifests/...` works as it is."""
    text = (ROOT / "deploy" / "manifests" / name).read_text()
    cluster.apply(text, "--dry-run=server")


def test_the_server_accepts_the_witnesses(cluster: Cluster) -> None:
    """Also in a namespace that takes only restricted pods."""
    paths = sorted((ROOT / "deploy" / "witnesses").rglob("*.yaml"))
    assert paths
    text = "\n---\n".join(path.read_text() for path in paths)
    cluster.apply(text, "--dry-run=server", "--namespace=shop")


@pytest.mark.parametrize(
    "name",
    ["live", "live bypass", "every kind", "nodes", "namespaced", "reboot respect", "etcd and pods"],
)
def test_the_account_may_do_what_chaosd_needs(
    cluster: Cluster, helm: Helm, tmp_path: Path, name: str
) -> None:
    """Asked with the token of its own ServiceAccount, the API server allows nothing before the
    roles are there, and everything with them."""
    config = CONFIGURATIONS[name]
    account = name.replace(" ", "-")
    objects = helm.objects({"config": config, "fullnameOverride": account})
    apply(cluster.plane, (item for item in objects if item["kind"] == "ServiceAccount"))
    loaded = load_text(yaml.safe_dump(config), {})
    assert loaded.configuration is not None
    wanted = needed_permissions(loaded.configuration, "chaosd")
    transport = cluster.sign_in(account, tmp_path)
    api = Api(transport, ServerClock())
    assert find_missing_permissions(api, wanted) == wanted
    apply(cluster.plane, (item for item in objects if "Role" in item["kind"]))
    # The server hears of new roles by a watch of its own.
    until(
        lambda: find_missing_permissions(api, wanted) == [],
        lambda: find_missing_permissions(api, wanted),
    )
    transport.close()


# ---------------------------------------------------------------- helper pods

EVERY_ORDER = live(
    policy(action="crash"),
    policy("freeze", action="freeze"),
    policy("cut", action="cut"),
    policy("reboot", target="node", action="reboot"),
    members(),
    etcd=[ENDPOINTS],
    helper=HELPER,
)
CONTAINER = ("spec", "containers", 0)
ONE_THING: dict[str, tuple[tuple[str | int, ...], Any]] = {
    "devices": (("metadata", "annotations"), {"io.kubernetes.cri-o.Devices": "/dev/fuse"}),
    "another network": (("metadata", "annotations"), {"k8s.v1.cni.cncf.io/networks": "storage"}),
    "another image": ((*CONTAINER, "image"), "registry.example/chaosd:1"),
    "another command": ((*CONTAINER, "command"), ["sh", "-c", "id"]),
    "no command": ((*CONTAINER, "command"), None),
    "the environment": ((*CONTAINER, "env"), [{"name": "PYTHONSTARTUP", "value": "/x"}]),
    "another folder": ((*CONTAINER, "workingDir"), "/proc/1/root/tmp"),
    "a probe": ((*CONTAINER, "startupProbe"), {"exec": {"command": ["id"]}}),
    "a hook": ((*CONTAINER, "lifecycle"), {"postStart": {"exec": {"command": ["id"]}}}),
    "privileged": (
        (*CONTAINER, "securityContext"),
        {"privileged": True, "capabilities": {"drop": ["ALL"], "add": ["KILL"]}},
    ),
    "a capability": ((*CONTAINER, "securityContext", "capabilities", "add"), ["NET_ADMIN"]),
    "all capabilities": ((*CONTAINER, "securityContext", "capabilities", "drop"), None),
    "another order's capability": (
        (*CONTAINER, "securityContext", "capabilities", "add"),
        ["KILL", "SYS_BOOT"],
    ),
    "an unknown order": ((*CONTAINER, "args"), ["--help"]),
    "no deadline": (("spec", "activeDeadlineSeconds"), None),
    "a long deadline": (("spec", "activeDeadlineSeconds"), 361),
    "restarts": (("spec", "restartPolicy"), "Always"),
    "a freeze's probe": ((*CONTAINER, "readinessProbe"), {"tcpSocket": {"port": READY_PORT}}),
    "a volume": (("spec", "volumes"), [{"name": "host", "hostPath": {"path": "/"}}]),
    "a token": (("spec", "automountServiceAccountToken"), True),
    "the host's network": (("spec", "hostNetwork"), True),
    "another container": (("spec", "initContainers"), [{"name": "x", "image": "x"}]),
    "a host port": ((*CONTAINER, "ports"), [{"containerPort": 80, "hostPort": 80}]),
    "a critical priority": (("spec", "priorityClassName"), "system-node-critical"),
    "32 CPUs": ((*CONTAINER, "resources", "requests", "cpu"), "32"),
    "more memory": ((*CONTAINER, "resources", "limits", "memory"), "1Gi"),
    "no memory limit": ((*CONTAINER, "resources", "limits"), {"cpu": "1"}),
    "no resources": ((*CONTAINER, "resources"), None),
    "a GPU": ((*CONTAINER, "resources", "limits", "example.com/gpu"), "1"),
    "the pod's resources": (("spec", "resources"), {"requests": {"cpu": "32"}}),
    "a long grace period": (("spec", "terminationGracePeriodSeconds"), 3600),
    "restarts of the container": ((*CONTAINER, "restartPolicy"), "Always"),
    "a terminal": ((*CONTAINER, "tty"), True),
    "a mount for its message": ((*CONTAINER, "terminationMessagePath"), "/etc/passwd"),
    "more privileges": ((*CONTAINER, "securityContext", "allowPrivilegeEscalation"), True),
    "a writable root": ((*CONTAINER, "securityContext", "readOnlyRootFilesystem"), False),
    "no seccomp": ((*CONTAINER, "securityContext", "seccompProfile"), {"type": "Unconfined"}),
    "a sysctl": (
        ("spec", "securityContext"),
        {"sysctls": [{"name": "kernel.msgmax", "value": "1"}]},
    ),
    "more groups": (("spec", "securityContext"), {"supplementalGroups": [6]}),
    "the Services' variables": (("spec", "enableServiceLinks"), True),
    "another scheduler": (("spec", "schedulerName"), "other"),
    "a name server": (("spec", "dnsConfig"), {"nameservers": ["127.0.0.1"]}),
    "a host name": (("spec", "hostname"), "x"),
    "a readiness gate": (("spec", "readinessGates"), [{"conditionType": "x"}]),
}
ALLOWED_FIELDS = {
    "PodSpec": {
        *("hostPID", "tolerations"),  # chaosd's own values are the widest
        *("imagePullSecrets", "nodeSelector", "preemptionPolicy"),  # added by admission plug-ins
        "priorityClassName",  # judged by `priority`
        "serviceAccount",  # the old name of `serviceAccountName`
        "ephemeralContainers",  # only by a subresource
    },
    "Container": {"name", "imagePullPolicy", "resizePolicy", "terminationMessagePolicy"},
    "SecurityContext": {"appArmorProfile", "runAsGroup", "runAsNonRoot", "runAsUser"},
    "PodSecurityContext": {"fsGroup", "seLinuxOptions"},  # added by OpenShift, and without effect
}
"""The fields that the policy leaves free."""


@pytest.fixture(scope="module")
def guarded(cluster: Cluster, helm: Helm) -> Cluster:
    """The cluster with a namespace for helper pods, as the chart guards it."""
    label = "pod-security.kubernetes.io/enforce=privileged"
    cluster.run("label", "--overwrite", "namespace", "helpers", label)
    objects = helm.objects({"config": EVERY_ORDER})
    # The manifests have the same names, and kubectl warns of objects that it didn't apply itself.
    cluster.apply(dump(item for item in objects if item["kind"] != "Deployment"))
    until(lambda: "denied" in make(cluster, changed(*ONE_THING["a volume"])))
    return cluster


def changed(path: tuple[str | int, ...] = (), value: Any = None) -> Json:
    """chaosd's own helper pod, or one that differs in one thing."""
    helper = Helper(**HELPER)
    pod: Any = {**pod_manifest(helper, "trial", {}, StepAction.CRASH)}
    if path:
        place = pod
        for key in path[:-1]:
            place = place[key]
        place[path[-1]] = value
    return dict(pod)


def make(cluster: Cluster, pod: Json, account: str = "chaosd") -> str:
    """What the API server says to a ServiceAccount that makes this pod; nothing is made."""
    path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods"
    query = [("dryRun", "All"), ("fieldValidation", "Strict")]
    headers = {"Content-Type": JSON, "Impersonate-User": f"system:serviceaccount:chaosd:{account}"}
    with closing(ApiServer(str(cluster.plane.kubeconfig), environ={})) as server:
        reply = server.send("POST", path, query, headers, json.dumps(pod).encode(), TIMEOUT)
    return "created (server dry run)" if reply.status == 201 else json.loads(reply.body)["message"]


def test_chaosds_own_helper_pods_are_admitted(guarded: Cluster) -> None:
    """With each order that there is."""
    assert "created (server dry run)" in make(guarded, changed())
    for action in CAPABILITIES:
        pod = pod_manifest(Helper(**HELPER), "trial", {}, action)
        assert "created (server dry run)" in make(guarded, pod)


@pytest.mark.parametrize(
    ("kind", "prefix"),
    [
        ("PodSpec", r"object\.spec\)?"),
        ("Container", r"variables\.container"),
        ("SecurityContext", r"(variables\.security|container\.securityContext)"),
        ("PodSecurityContext", r"spec\.securityContext\)?"),
    ],
)
def test_the_policy_knows_every_field_of_a_pod(
    cluster: Cluster, helm: Helm, kind: str, prefix: str
) -> None:
    """After an upgrade of Kubernetes, forbid each new field or list it as allowed."""
    schemas = json.loads(cluster.run("get", "--raw=/openapi/v3/api/v1").stdout)["components"]
    fields = schemas["schemas"][f"io.k8s.api.core.v1.{kind}"]["properties"]
    rules = json.dumps(helm.one("ValidatingAdmissionPolicy", {"config": EVERY_ORDER})["spec"])
    unjudged = {name for name in fields if not re.search(rf"{prefix}\.{name}\b", rules)}
    assert unjudged == ALLOWED_FIELDS[kind]


def test_only_the_orders_of_the_policies_are_admitted(cluster: Cluster, helm: Helm) -> None:
    """With only a freeze policy, a stolen token can't reboot a machine."""
    helper = {**HELPER, "namespace": "freezers"}
    cluster.run("create", "namespace", "freezers")
    values = {"config": live(policy(action="freeze"), helper=helper), "fullnameOverride": "icy"}
    objects = helm.objects(values)
    apply(cluster.plane, (item for item in objects if item["kind"] != "Deployment"))

    def answer(action: StepAction) -> str:
        return make(cluster, pod_manifest(Helper(**helper), "trial", {}, action), "icy")

    until(lambda: "live policies need: freeze, thaw" in answer(StepAction.REBOOT))
    admitted = {action for action in CAPABILITIES if "created" in answer(action)}
    cluster.run("delete", "--wait=false", "-f", "-", given=dump(objects))
    assert admitted == {StepAction.FREEZE, StepAction.THAW}


PRINT_HELPERS = """
import json, os, sys
from chaosd.victims import helper
assert helper.__file__.startswith(os.getcwd())
settings = helper.Helper(**json.loads(sys.argv[1]))
print(json.dumps([helper.pod_manifest(settings, "old", {}, step) for step in helper.CAPABILITIES]))
"""


def test_helpers_are_admitted_whichever_is_upgraded_first(
    guarded: Cluster, releases: Releases, tmp_path: Path
) -> None:
    """The last release's helpers by today's policy, and the reverse, given the same image."""
    old = check_out(LATEST, tmp_path / "old", "chaosd", "deploy/chart")
    command = [sys.executable, "-c", PRINT_HELPERS, json.dumps(HELPER)]
    pods = json.loads(subprocess.check_output(command, cwd=old))
    assert {make(guarded, pod) for pod in pods} == {"created (server dry run)"}

    name = "chaosd-last"
    helper = {**HELPER, "namespace": name}
    guarded.run("create", "namespace", name)
    rendered = releases.say(
        *("template", name, "--namespace=chaosd", "--kube-version=1.33.0"),
        config=live(policy(action="crash"), helper=helper),
        chart=old / "deploy" / "chart",
    )
    objects = [item for item in yaml.safe_load_all(rendered) if item]
    apply(guarded.plane, (item for item in objects if item["kind"] != "Deployment"))
    pod = pod_manifest(Helper(**helper), "new", {}, StepAction.CRASH)
    sidecar = {"initContainers": [{"name": "linkerd-proxy", "image": "proxy"}]}
    until(lambda: "denied request" in make(guarded, pod | {"spec": pod["spec"] | sidecar}, name))
    assert make(guarded, pod, name) == "created (server dry run)"
    guarded.run("delete", "--wait=false", "-f", "-", given=dump(objects))


def test_what_kubernetes_adds_to_a_helper_pod_is_admitted(guarded: Cluster) -> None:
    """A pull secret, the defaults of a LimitRange, and the cluster's default priority."""
    defaults = {"type": "Container", "default": {"cpu": "1", "ephemeral-storage": "1Gi"}}
    here = {"name": "default", "namespace": "helpers"}
    added = dump(
        [
            {
                "apiVersion": "v1",
                "kind": "LimitRange",
                "metadata": here,
                "spec": {"limits": [defaults]},
            },
            {
                "apiVersion": "scheduling.k8s.io/v1",
                "kind": "PriorityClass",
                "metadata": {"name": "usual"},
                "value": 1000,
                "globalDefault": True,
            },
        ]
    )
    secret = json.dumps({"imagePullSecrets": [{"name": "registry"}]})
    guarded.run("patch", "--namespace=helpers", "serviceaccount/default", "--patch", secret)
    guarded.apply(added)
    try:
        on_a_node = yaml.safe_dump(changed(("spec", "nodeName"), "node-1"))
        create = ("create", "--dry-run=server", "--as=system:serviceaccount:chaosd:chaosd")

        def has_all() -> bool:
            stored = guarded.run(*create, "--output=yaml", "-f", "-", given=on_a_node).stdout
            return all(word in stored for word in ("usual", "ephemeral-storage", "name: registry"))

        until(has_all)
        assert "created" in make(guarded, changed(("metadata", "name"), NAME + "trial"))
        assert "could displace other pods" in make(guarded, changed())
    finally:
        guarded.run("delete", "-f", "-", given=added)
    until(lambda: "created" in make(guarded, changed()))


def test_only_a_cut_gets_the_capabilities_of_a_cut(guarded: Cluster) -> None:
    scene, process = cuts.scene_of()
    process.attempt()
    (spec,) = (json.loads(json.dumps(pod["spec"])) for pod in scene.cluster.all("pods", HELPERS))
    spec["containers"][0]["image"] = HELPER["image"]
    assert "created (server dry run)" in make(guarded, changed(("spec",), spec))
    spec["containers"][0]["args"][0] = "freeze"
    assert "only the capabilities that it needs" in make(guarded, changed(("spec",), spec))


def test_the_helpers_of_a_halted_freeze_are_admitted(guarded: Cluster) -> None:
    """The freeze and its thaw, as the daemon creates them."""
    scene, process = scene_of()
    process.attempt()
    troubles.halted(scene, process)
    process.step("observe")
    specs = [json.loads(json.dumps(pod["spec"])) for pod in scene.cluster.all("pods", HELPERS)]
    assert [spec["containers"][0]["args"][0] for spec in specs] == ["freeze", "thaw"]
    for spec in specs:
        spec["containers"][0]["image"] = HELPER["image"]
        assert "created (server dry run)" in make(guarded, changed(("spec",), spec))


@pytest.mark.parametrize("name", ONE_THING)
def test_a_pod_that_differs_in_one_thing_is_refused(guarded: Cluster, name: str) -> None:
    """Whoever has stolen chaosd's token can do with it what chaosd does, and no more."""
    output = make(guarded, changed(*ONE_THING[name]))
    assert "ValidatingAdmissionPolicy" in output, output
    assert "denied request: a helper pod" in output, output


@pytest.mark.parametrize(
    ("probe", "answer"),
    [
        ({"tcpSocket": {"port": READY_PORT}}, "created"),
        ({"tcpSocket": {"port": READY_PORT + 1}}, "has no readiness probe"),
        ({"tcpSocket": {"port": READY_PORT, "host": "127.0.0.1"}}, "has no readiness probe"),
        ({"exec": {"command": ["id"]}}, "has no readiness probe"),
    ],
)
def test_a_freeze_may_only_probe_its_own_port(guarded: Cluster, probe: Json, answer: str) -> None:
    pod = changed((*CONTAINER, "readinessProbe"), probe)
    pod["spec"]["containers"][0]["args"] = ["freeze"]
    pod["spec"]["activeDeadlineSeconds"] = 60 + MAX_HOLD_SECONDS
    assert answer in make(guarded, pod)


@pytest.mark.parametrize(("order", "answer"), [("thaw", "created"), ("freeze", "only chaosd may")])
def test_a_person_may_thaw_but_not_freeze(guarded: Cluster, order: str, answer: str) -> None:
    """`chaosd undo` must work from a laptop while the daemon is down."""
    manifest = yaml.safe_dump(changed((*CONTAINER, "args"), [order]))
    done = guarded.run("create", "--dry-run=server", "-f", "-", given=manifest)
    assert answer in done.stdout + done.stderr


def test_check_does_not_take_the_refusal_of_an_administrator_for_that_of_chaosd(guarded, tmp_path):
    crash = {"name": "crash", "target": "pod", "action": "crash", "schedule": {"every": "1h"}}
    file = tmp_path / "chaosd.yaml"
    config = {"dryRun": False, "windows": {"allow": "always"}, "helper": HELPER}
    file.write_text(yaml.safe_dump({**config, "policies": [crash]}))
    answer = chaosd("check", file, f"--kubeconfig={guarded.plane.kubeconfig}")
    assert "Helper pods were not checked" in answer.out
    assert "NO HELPER POD" not in answer.out


def test_no_other_account_can_create_helper_pods(guarded: Cluster) -> None:
    """Not even somebody who may make pods everywhere, nor by a command in one that is there."""
    done = guarded.run("create", "--dry-run=server", "-f", "-", given=yaml.safe_dump(changed()))
    assert "denied request: only chaosd may create helper pods" in done.stderr
    manifest = yaml.safe_dump(changed())
    account = "--as=system:serviceaccount:chaosd:chaosd"
    assert guarded.run("create", account, "-f", "-", given=manifest).returncode == 0
    done = guarded.run("exec", "--namespace=helpers", "trial", "--", "id")
    assert "only chaosd may create helper pods" in done.stderr
    more = json.dumps(
        {"spec": {"containers": [{"name": "helper", "resources": {"requests": {"cpu": "32"}}}]}}
    )
    done = guarded.run(
        "patch", "--namespace=helpers", "pod/trial", "--subresource=resize", "-p", more
    )
    assert "nobody may resize them" in done.stderr
    guarded.run("delete", "--namespace=helpers", "--grace-period=0", "--force", "pod/trial")


@pytest.mark.parametrize("annotations", [None, {"chaosd.io/victim": "shop/web-1"}])
def test_a_network_plugin_may_annotate_a_helper_pod_and_no_more(
    guarded: Cluster, annotations
) -> None:
    manifest = yaml.safe_dump(changed(("metadata", "annotations"), annotations))
    account = "--as=system:serviceaccount:chaosd:chaosd"
    assert guarded.run("create", account, "-f", "-", given=manifest).returncode == 0

    def patch(spec: Json | None = None, **metadata: Any) -> str:
        body = json.dumps({"metadata": metadata, "spec": spec or {}})
        done = guarded.run("patch", "--namespace=helpers", "pod/trial", "-p", body)
        return done.stdout + done.stderr

    harmless = {
        "ovn.kubernetes.io/allocated": "true",
        "vpc.amazonaws.com/pod-ips": "192.0.2.1",
        "cni.projectcalico.org/podIP": "192.0.2.1/32",
        "k8s.ovn.org/pod-networks": "{}",
        "k8s.v1.cni.cncf.io/networks-status": "[]",
    }
    harmful = (
        "chaosd.io/victim",
        "container.seccomp.security.alpha.kubernetes.io/helper",
        "io.kubernetes.cri-o.Devices",
        "cdi.k8s.io/gpu",
        "devices.nri.io/container.helper",
        "k8s.v1.cni.cncf.io/networks",
    )
    try:
        assert "patched" in patch(annotations=harmless)
        assert "patched" in patch(annotations=dict.fromkeys(harmless))
        for key in harmful:
            assert "denied request" in patch(annotations={**harmless, key: "unconfined"}), key
        assert "denied request" in patch(labels={"chaosd.io/intent": "other"})
        assert "denied request" in patch(finalizers=["example.com/stay"])
        assert "denied request" in patch({"activeDeadlineSeconds": 1}, annotations=harmless)
        if annotations:
            assert "denied request" in patch(annotations=None)
    finally:
        guarded.run("delete", "--namespace=helpers", "--grace-period=0", "--force", "pod/trial")


def test_what_openshift_adds_to_a_helper_pod_is_admitted(guarded: Cluster) -> None:
    added = {
        "openshift.io/scc": "privileged",
        "seccomp.security.alpha.kubernetes.io/pod": "runtime/default",
    }
    assert "created" in make(guarded, changed(("metadata", "annotations"), added))


# ---------------------------------------------------------------- Helm itself


class Releases:
    """Helm on the cluster."""

    def __init__(self, cluster: Cluster, home: Path) -> None:
        self.environ = {"HOME": str(home), "KUBECONFIG": str(cluster.plane.kubeconfig), **RARE_GC}

    def say(self, *arguments: str, config: Json | None = None, chart: Path = CHART) -> str:
        """What Helm says to `helm ... chart`, whether it works or not."""
        given = {"image": {"repository": "chaosd"}, **({"config": config} if config else {})}
        done = subprocess.run(
            [find("helm"), *arguments, chart, *(["--values=-"] if config else [])],
            input=yaml.safe_dump(given),
            capture_output=True,
            text=True,
            env=self.environ,
            check=False,
        )
        return done.stdout + done.stderr


@pytest.fixture
def releases(cluster: Cluster, tmp_path: Path) -> Releases:
    return Releases(cluster, tmp_path)


def test_one_release_in_a_namespace(cluster: Cluster, releases: Releases) -> None:
    """A second one would share its ledger and lease; in another namespace nothing is shared."""
    first: Json = {"policies": []}
    for namespace in ("twice-a", "twice-b"):
        there = (f"--namespace={namespace}", "--create-namespace")
        assert "deployed" in releases.say("install", "one", *there, config=first)
    answer = releases.say("install", "two", "--namespace=twice-a", config=first)
    assert "release one is already in namespace twice-a" in answer
    cluster.run("delete", "--wait=false", "namespace", "twice-a", "twice-b")


@pytest.mark.parametrize(("override", "name"), [("", "monkey-chaosd"), ("monkey", "monkey")])
@pytest.mark.parametrize("reuse", ["--reuse-values", "--reset-then-reuse-values"])
def test_an_upgrade_keeps_the_objects_of_the_last_release(
    cluster, releases, override, name, reuse, tmp_path
):
    """A cloud role trusts the ServiceAccount by name.

    The override stands for an installation that began with the first chart, which had such names.
    """
    namespace = f"from-{name}-{len(reuse)}"
    there = ("monkey", f"--namespace={namespace}")
    values = f"--set=image.repository=chaosd,replicaCount=2,fullnameOverride={override}"
    flags = ("--create-namespace", values)
    old_chart = check_out(LATEST, tmp_path, "deploy/chart") / "deploy/chart"
    assert "deployed" in releases.say("install", *there, *flags, chart=old_chart)

    def read_objects():
        kinds = "serviceaccounts,deployments,services,configmaps"
        own = "--selector=app.kubernetes.io/name=chaosd"
        return json.loads(cluster.run("get", kinds, own, there[1], "-ojson").stdout)["items"]

    def identify(objects):
        return {(o["kind"], o["metadata"]["name"], o["metadata"]["uid"]) for o in objects}

    before = read_objects()
    assert {item["metadata"]["name"] for item in before} == {name, f"{name}-config"}
    for _ in range(2):
        assert "deployed" in releases.say("upgrade", *there, reuse, "--set=fullnameOverride=")
        assert identify(read_objects()) == identify(before)
    assert [o["spec"]["replicas"] for o in read_objects() if o["kind"] == "Deployment"] == [2]
    cluster.run("delete", "--wait=false", "namespace", namespace)


def test_a_release_can_be_halted_after_somebody_edited_it(
    cluster: Cluster, releases: Releases
) -> None:
    """With the command that the documentation gives. A dry run of nodes that was live before keeps
    the permission to put them back, and where a namespace is missing Helm says so."""
    live = CONFIGURATIONS["pods and nodes"]
    dry: Json = {**live, "dryRun": True}
    roles = "clusterrole/edited-chaosd.edited"

    def may_patch_nodes() -> bool:
        role = json.loads(cluster.run("get", roles, "--output=json").stdout)
        return any(
            "nodes" in rule["resources"] and "patch" in rule["verbs"] for rule in role["rules"]
        )

    there = ("edited", "--namespace=edited")
    assert "deployed" in releases.say("install", *there, "--create-namespace", config=dry)
    assert not may_patch_nodes()
    releases.say("upgrade", *there, config=live)
    assert may_patch_nodes()
    releases.say("upgrade", *there, config=dry)
    assert may_patch_nodes()

    named = CONFIGURATIONS["in named namespaces"]
    named = {**named, "policies": [policy(select={"namespaces": ["shop", "nowhere"]})]}
    assert "These namespaces don't exist: nowhere." in releases.say("upgrade", *there, config=named)

    patch = json.dumps({"data": {"chaosd.yaml": "policies: []"}})
    config = ("configmap", "edited-chaosd-config", "--namespace=edited")
    cluster.run("patch", *config, "--patch", patch, "--field-manager=kubectl-edit")
    stop = ("upgrade", *there, "--reset-then-reuse-values", "--set=config.halted=true")
    assert "conflict" in releases.say(*stop)
    releases.say(*stop, "--server-side=true", "--force-conflicts")
    text = json.loads(cluster.run("get", *config, "--output=json").stdout)["data"]["chaosd.yaml"]
    assert yaml.safe_load(text)["halted"] is True
    cluster.run("delete", "--wait=false", "namespace", "edited")


def test_helm_gives_a_freeze_that_never_was_live_no_helper_pods(releases: Releases) -> None:
    dry = live(policy(action="freeze", dryRun=True), helper=HELPER)
    assert "never-chaosd.shop-helper" in releases.say("template", "never", "-nshop", config=dry)
    rendered = releases.say("template", "never", "-nshop", "--dry-run=server", config=dry)
    assert "kind: Deployment" in rendered
    assert "never-chaosd.shop-helper" not in rendered


def dump(objects: Iterable[Json]) -> str:
    """Objects as kubectl takes them."""
    return yaml.safe_dump_all(objects)
