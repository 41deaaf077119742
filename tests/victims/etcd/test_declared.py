"""What is detected as etcd, and what only mentions it."""

import pytest

from chaosd.k8s.pods import Container
from chaosd.victims.eligibility import etcd_signs
from tests.support.tables import named_rows
from tests.victims.subjects import container, pod


@named_rows(
    ("one", "sign"),
    {
        "official image": (
            container("quay.io/coreos/etcd:v3.6.8"),
            "image quay.io/coreos/etcd:v3.6.8",
        ),
        "capitalized image": (container("localhost:5000/Etcd"), "image localhost:5000/Etcd"),
        "image with a digest": (
            container("k8s.io/etcd:3.6@sha256:0"),
            "image k8s.io/etcd:3.6@sha256:0",
        ),
        "wrapper image": (container("example/etcd-wrapper:1"), "image example/etcd-wrapper:1"),
        "command": (container("base", ("etcd", "--name=a")), "command etcd"),
        "command with a path": (
            container("base", ("/usr/local/bin/etcd",)),
            "command /usr/local/bin/etcd",
        ),
        "exec in a shell": (
            container("base", ("sh", "-c", "exec etcd --name a")),
            "command exec etcd --name a",
        ),
        "between semicolons": (container("base", ("sh", "-c", "x;etcd;y")), "command x;etcd;y"),
        "client port": (container("base", (), (8080, 2379)), "port 2379"),
        "peer port": (container("base", (), (2380,)), "port 2380"),
    },
)
def test_containers_that_look_like_etcd(one: Container, sign: str) -> None:
    """Image, program and ports each give it away, in any of the containers."""
    web = container("example/web", ("web",), (80,))
    assert etcd_signs(pod(containers=(web, one))) == (sign,)


@pytest.mark.parametrize(
    "key",
    ["component", "app", "app.kubernetes.io/name", "app.kubernetes.io/component", "k8s-app"],
)
@pytest.mark.parametrize("value", ["etcd", "ETCD"])
def test_labels_that_look_like_etcd(key: str, value: str) -> None:
    """The labels by which charts and control planes name it."""
    assert etcd_signs(pod(labels={key: value})) == (f"label {key}=etcd",)


@named_rows(
    ("one", "labels"),
    {
        "tag": (container("example/web:etcd"), {}),
        "image owner": (container("etcd/backup"), {}),
        "registry": (container("etcd.example:5000/web@sha256:0"), {}),
        "client image": (container("my-etcd-client"), {}),
        "flag name": (container("base", ("kube-apiserver", "--etcd-servers=https://a:23790")), {}),
        "URL in a flag": (container("base", ("web", "--store=http://etcd:2379")), {}),
        "etcdctl": (container("base", ("etcdctl", "endpoint", "health")), {}),
        "similar ports": (container("base", (), (2378, 23790)), {}),
        "labels": (container("base"), {"app": "etcd-browser", "uses": "etcd"}),
    },
)
def test_objects_that_only_mention_etcd(one: Container, labels: dict[str, str]) -> None:
    """A client of etcd is an ordinary candidate."""
    assert etcd_signs(pod(containers=(one,), labels=labels)) == ()


def test_a_sign_is_reported_once() -> None:
    """Three containers of one image are one sign."""
    item = container("etcd:3")
    assert etcd_signs(pod(containers=(item,) * 3)) == ("image etcd:3",)
