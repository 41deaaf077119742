"""The chart's pod: how it is confined, what it mounts, and what values add to it."""

import pytest

from chaosd.config.model import Messages
from tests.deploy.tools import IMAGE, VERSION, Helm, Json


def test_the_pod_is_restricted(helm: Helm) -> None:
    """What the Pod Security Standard `restricted` asks for, and a read-only root.

    https://kubernetes.io/docs/concepts/security/pod-security-standards/#restricted
    """
    spec = helm.pod()
    (container,) = spec["containers"]
    assert spec["securityContext"] == {
        "runAsNonRoot": True,
        "runAsUser": 65532,
        "runAsGroup": 65532,
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    assert container["securityContext"] == {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }
    assert not {"hostNetwork", "hostPID", "hostIPC"} & set(spec)
    assert [set(volume) for volume in spec["volumes"]] == [{"name", "configMap"}]


def test_the_configuration_is_mounted_as_a_folder(helm: Helm) -> None:
    """A subPath mount would never see a change, and the file is where `run` looks."""
    (container,) = helm.pod()["containers"]
    (mount,) = container["volumeMounts"]
    assert "subPath" not in mount
    assert container["args"][:2] == ["run", f"{mount['mountPath']}/chaosd.yaml"]


def test_secrets_of_etcd(helm: Helm) -> None:
    """Each Secret is a folder of its own, read-only, whole (a subPath mount never changes). One
    that is not there keeps no pod from starting."""
    spec = helm.pod({"etcdSecrets": ["main", "events"]})
    (container,) = spec["containers"]
    assert [mount for mount in container["volumeMounts"] if mount["name"] != "config"] == [
        {"name": f"etcd-{name}", "mountPath": f"/etc/chaosd/etcd/{name}", "readOnly": True}
        for name in ("main", "events")
    ]
    assert [volume for volume in spec["volumes"] if volume["name"] != "config"] == [
        {"name": f"etcd-{name}", "secret": {"secretName": name, "optional": True}}
        for name in ("main", "events")
    ]


def test_the_secret_of_messages(helm: Helm) -> None:
    """Is where chaosd looks for addresses by default, and may be missing."""
    spec = helm.pod({"messagesSecret": "people"})
    mount = spec["containers"][0]["volumeMounts"][-1]
    assert (mount["mountPath"], mount["readOnly"]) == (Messages().addresses, True)
    secret = {"secretName": "people", "optional": True}
    assert spec["volumes"][-1] == {"name": mount["name"], "secret": secret}


def test_a_deleted_configuration_keeps_no_pod_from_starting(helm: Helm) -> None:
    """A node may wait to be put back."""
    assert helm.pod()["volumes"][0]["configMap"]["optional"] is True


def test_the_pod_gets_its_identity_and_no_service_links(helm: Helm) -> None:
    """POD_NAME and POD_NAMESPACE come from Kubernetes; a Service `chaosd` adds no CHAOSD_PORT."""
    spec = helm.pod()
    (container,) = spec["containers"]
    assert {
        item["name"]: item["valueFrom"]["fieldRef"]["fieldPath"] for item in container["env"][1:]
    } == {
        "POD_NAME": "metadata.name",
        "POD_NAMESPACE": "metadata.namespace",
    }
    assert spec["enableServiceLinks"] is False


def test_probes_use_paths_that_are_served(helm: Helm) -> None:
    """Health decides about restarts, readiness about traffic, both on the port that is opened."""
    (container,) = helm.pod({"http": {"port": 9000}})["containers"]
    asked = {
        name: container[name]["httpGet"]
        for name in ("startupProbe", "livenessProbe", "readinessProbe")
    }
    assert {name: (item["path"], item["port"]) for name, item in asked.items()} == {
        "startupProbe": ("/healthz", "http"),
        "livenessProbe": ("/healthz", "http"),
        "readinessProbe": ("/readyz", "http"),
    }
    assert container["ports"][0] == {"name": "http", "containerPort": 9000, "protocol": "TCP"}
    assert container["args"][2] == "--listen=0.0.0.0:9000"


def test_ipv6(helm: Helm) -> None:
    """An IPv6 host is written in brackets."""
    (container,) = helm.pod({"http": {"host": "::"}})["containers"]
    assert container["args"][2] == "--listen=[::]:8080"


@pytest.mark.parametrize(
    ("image", "name"),
    [
        ({}, f"{IMAGE}:{VERSION}"),
        ({"tag": "7"}, f"{IMAGE}:7"),
        ({"tag": 20261224}, f"{IMAGE}:20261224"),
        ({"registry": "mirror.example/"}, f"mirror.example/{IMAGE}:{VERSION}"),
        ({"digest": "sha256:" + 64 * "a"}, f"{IMAGE}:{VERSION}@sha256:{64 * 'a'}"),
    ],
)
def test_the_image(helm: Helm, image: Json, name: str) -> None:
    """The tag is the chart's appVersion unless values say otherwise, and a digest pins it."""
    (container,) = helm.pod({"image": {"repository": IMAGE, **image}})["containers"]
    assert container["image"] == name


def test_what_can_be_added_to_the_pod(helm: Helm) -> None:
    """Each of these values arrives in the pod, beside what the chart itself writes."""
    volume = {"name": "tls", "secret": {"secretName": "etcd-tls"}}
    mount = {"name": "tls", "mountPath": "/tls", "readOnly": True}
    variable = {"name": "CHAOSD_DRY_RUN", "value": "true"}
    secret = {"name": "A", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}
    spread = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
    affinity: Json = {"nodeAffinity": {}}
    values: Json = {
        "replicaCount": 2,
        "priorityClassName": "high",
        "imagePullSecrets": [{"name": "registry"}],
        "topologySpreadConstraints": [spread],
        "nodeSelector": {"pool": "infra"},
        "tolerations": [{"key": "infra", "operator": "Exists"}],
        "affinity": affinity,
        "podAnnotations": {"note": "yes"},
        "podLabels": {"team": "platform"},
        "extraEnv": [{**variable, "value": True}, secret],
        "extraVolumes": [volume],
        "extraVolumeMounts": [mount],
        "runAsUser": None,
        "podSecurityContext": {"fsGroup": 1_000_680_000},
    }
    deployment = helm.one("Deployment", values)
    template = deployment["spec"]["template"]
    spec = template["spec"]
    (container,) = spec["containers"]
    assert deployment["spec"]["replicas"] == 2
    for key in ("priorityClassName", "imagePullSecrets", "topologySpreadConstraints"):
        assert spec[key] == values[key]
    assert spec["nodeSelector"] == {"kubernetes.io/os": "linux", "pool": "infra"}
    for key in ("tolerations", "affinity"):
        assert spec[key] == values[key]
    assert template["metadata"]["annotations"] == {"note": "yes"}
    assert template["metadata"]["labels"]["team"] == "platform"
    assert container["env"][3:] == [variable, secret]
    assert volume in spec["volumes"]
    assert mount in container["volumeMounts"]
    assert len(container["volumeMounts"]) == 2
    assert "runAsUser" not in spec["securityContext"]
    assert spec["securityContext"]["runAsNonRoot"] is True
    assert spec["securityContext"]["fsGroup"] == 1_000_680_000


def test_replicas_spread_over_nodes(helm: Helm) -> None:
    """Unless said otherwise, and only where it is possible."""
    deployment = helm.one("Deployment", {"replicaCount": 2})
    (spread,) = deployment["spec"]["template"]["spec"]["topologySpreadConstraints"]
    assert spread["topologyKey"] == "kubernetes.io/hostname"
    assert spread["whenUnsatisfiable"] == "ScheduleAnyway"
    assert spread["labelSelector"] == deployment["spec"]["selector"]


def test_chaosd_can_be_found_by_its_name(helm: Helm) -> None:
    """Whatever the release and its objects are called, pods carry the label of the application."""
    labels = helm.one("Deployment", {"fullnameOverride": "other"})["spec"]["template"]["metadata"]
    assert labels["labels"]["app.kubernetes.io/name"] == "chaosd"
