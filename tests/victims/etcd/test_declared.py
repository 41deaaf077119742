"""What is detected as etcd, and what only mentions it."""

from __future__ import annotations

import pytest

from chaosd.k8s.pods import Container
from chaosd.victims.eligibility import etcd_signs
from tests.victims.subjects import container, pod


@pytest.mark.parametrize(
    ("one", "sign"),
    [
        (container("quay.io/coreos/etcd:v3.6.8"), "image quay.io/coreos/etcd:v3.6.8"),
        (container("localhost:5000/Etcd"), "image localhost:5000/Etcd"),
        (container("k8s.io/etcd:3.6@sha256:0"), "image k8s.io/etcd:3.6@sha256:0"),
        (container("example/etcd-wrapper:1"), "image example/etcd-wrapper:1"),
        (container("base", ("etcd", "--name=a")), "command etcd"),
        (container("base", ("/usr/local/bin/etcd",)), "command /usr/local/bin/etcd"),
        (container("base", ("sh", "-c", "exec etcd --name a")), "command exec etcd --name a"),
        (container("base", ("sh", "-c", "x;etcd;y")), "command x;etcd;y"),
        (container("base", (), (8080, 2379)), "port 2379"),
        (container("base", (), (2380,)), "port 2380"),
    ],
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


@pytest.mark.parametrize(
    ("one", "labels"),
    [
        (container("example/web:etcd"), {}),
        (container("etcd/backup"), {}),
        (container("etcd.example:5000/web@sha256:0"), {}),
        (container("my-etcd-client"), {}),
        (container("base", ("kube-apiserver", "--etcd-servers=https://a:23790")), {}),
        (container("base", ("web", "--store=http://etcd:2379")), {}),
        (container("base", ("etcdctl", "endpoint", "health")), {}),
        (container("base", (), (2378, 23790)), {}),
        (container("base"), {"app": "etcd-browser", "uses": "etcd"}),
    ],
)
def test_objects_that_only_mention_etcd(one: Container, labels: dict[str, str]) -> None:
    """A client of etcd is an ordinary candidate."""
    assert etcd_signs(pod(containers=(one,), labels=labels)) == ()


def test_a_sign_is_reported_once() -> None:
    """Three containers of one image are one sign."""
    item = container("etcd:3")
    assert etcd_signs(pod(containers=(item,) * 3)) == ("image etcd:3",)
