"""The manifests to copy fit the command, chaosd's own manifests, and each other."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from chaosd.cli.commands import LazyCommands
from tests.witness.servers import DEPLOY

pytestmark = pytest.mark.parametrize("kind", ["postgresql", "redis"])


def read(path: Path) -> dict[str, Any]:
    return {item["kind"]: item for item in yaml.safe_load_all(path.read_text()) if item}


def test_the_command_takes_its_arguments_and_listens_on_its_port(kind: str) -> None:
    objects = read(DEPLOY / f"{kind}.yaml")
    template = objects["Deployment"]["spec"]["template"]
    (container,) = template["spec"]["containers"]
    group, name, *flags = container["args"]
    options = LazyCommands()[group].commands[name].make_context(name, flags).params
    (port,) = (port["containerPort"] for port in container["ports"])
    assert (name, options["listen"]) == (kind, f":{port}")
    assert str(Path(options["password_file"]).parent) == container["volumeMounts"][0]["mountPath"]
    assert objects["NetworkPolicy"]["spec"]["ingress"][0]["ports"] == [{"port": port}]
    annotations = template["metadata"]["annotations"]
    assert {value for key, value in annotations.items() if "inbound" in key.lower()} == {str(port)}
    assert template["spec"]["automountServiceAccountToken"] is False
    assert container["securityContext"]["readOnlyRootFilesystem"] is True


def test_it_has_chaosds_image_and_lets_chaosd_in(kind: str) -> None:
    chaosd = read(DEPLOY.parent / "manifests" / "cluster.yaml")["Deployment"]["spec"]["template"]
    objects = read(DEPLOY / f"{kind}.yaml")
    witness = objects["Deployment"]["spec"]["template"]
    assert witness["spec"]["containers"][0]["image"] == chaosd["spec"]["containers"][0]["image"]
    (reader,) = objects["NetworkPolicy"]["spec"]["ingress"][0]["from"]
    assert reader["podSelector"]["matchLabels"].items() <= chaosd["metadata"]["labels"].items()


def test_both_sides_allow_the_way_to_the_database(kind: str) -> None:
    objects = read(DEPLOY / f"{kind}.yaml")
    labels = objects["Deployment"]["spec"]["template"]["metadata"]["labels"]
    outgoing = objects["NetworkPolicy"]["spec"]
    incoming = read(DEPLOY / "default-deny" / f"{kind}.yaml")["NetworkPolicy"]["spec"]
    assert (
        objects["Service"]["spec"]["selector"] == outgoing["podSelector"]["matchLabels"] == labels
    )
    assert incoming["ingress"][0]["from"] == [{"podSelector": outgoing["podSelector"]}]
    assert outgoing["egress"][0]["to"] == [{"podSelector": incoming["podSelector"]}]
    assert outgoing["egress"][0]["ports"] == incoming["ingress"][0]["ports"]


def test_it_fits_openshift(kind: str) -> None:
    objects = read(DEPLOY / f"{kind}.yaml")
    context = objects["Deployment"]["spec"]["template"]["spec"]["securityContext"]
    assert context.keys() == {"runAsNonRoot", "seccompProfile"}
    # Without runAsUser, a kubelet starts only an image whose user is a number.
    assert "\nUSER 65532:65532\n" in (DEPLOY.parents[1] / "Dockerfile").read_text()
    dns = objects["NetworkPolicy"]["spec"]["egress"][-1]
    assert dns["ports"] == [{"port": 5353, "protocol": name} for name in ("UDP", "TCP")]
