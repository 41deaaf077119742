"""Commands outside chaosd's pod don't mistake their own limits for the daemon's."""

import pytest

from chaosd.ledger.ledger import Ledger
from chaosd.sandbox.static_pods import COMPONENTS, control_plane_node
from tests.cli.shop import Shop
from tests.support import scenarios

# Without the certificate, no connection is tried.
FILE = """
seed: abc
windows: {allow: always}
helper: {namespace: helpers, image: "chaosd@sha256:DIGEST"}
etcd:
  - name: main
    pods: {namespace: kube-system, labels: component=etcd}
    tls: {ca: FOLDER/ca.crt}
    backup: {maxAge: 1d, file: FOLDER/backups}
policies:
  - {name: member, target: etcd, action: kill, clusters: [main], schedule: {every: 1d}}
  - name: api
    target: controlPlane
    action: crash
    components: [kube-apiserver]
    schedule: {every: 1d}
    select: {minAge: 0s}
"""
IN_POD = "-n chaosd exec deployment/chaosd -- chaosd"


@pytest.fixture(autouse=True)
def stacked(shop: Shop) -> None:
    """Three control plane nodes, of which one has opted in."""
    for name, opt_in in (("cp-0", None), ("cp-1", True), ("cp-2", None)):
        control_plane_node(shop.cluster, name, opt_in=opt_in, components=(*COMPONENTS, "etcd"))
    scenarios.settle(shop.cluster)
    shop.write(Ledger())
    shop.file.write_text(FILE.replace("FOLDER", str(shop.folder)).replace("DIGEST", 64 * "a"))


@pytest.mark.parametrize("target", [(), ("Etcd/main",), ("ControlPlane/kube-apiserver",)])
def test_explain_names_the_command_that_can_check(shop: Shop, target: tuple[str, ...]) -> None:
    answer = shop.say("explain", *target, "--file", shop.file)
    words = " ".join(answer.out.split())
    assert "etcd main was not checked from here (can't read" in words
    for claim in ("eligible", "can't be killed now", "no member may"):
        assert claim not in words
    assert " ".join((IN_POD, "explain", *target)) in answer.err


def test_check_leaves_the_members_and_the_backup_open(shop: Shop) -> None:
    answer = shop.say("check", shop.file, "--cluster", "-o", "json")
    (cluster,) = answer.json["etcd"]
    assert [reason["code"] for reason in cluster["against"]] == 2 * ["notCheckedHere"]
    assert f"{IN_POD} check --cluster" in answer.err


def test_what_can_be_checked_from_here_still_counts(shop: Shop) -> None:
    (shop.folder / "backups").mkdir()
    answer = shop.say("explain", "Etcd/main", "--file", shop.file)
    assert "no member may be taken down now" in answer.out
    assert "[etcdBackup]" in answer.out
