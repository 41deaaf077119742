"""``chaosd try`` with Kubernetes' own role ``edit``, in one namespace."""

from contextlib import closing
from pathlib import Path

from tests.cli.support import chaosd
from tests.contract.manifests import deployment
from tests.contract.site import Caller, Site
from tests.real.control_plane import ControlPlane
from tests.real.kubeconfig import write_kubeconfig
from tests.support.waiting import until

RBAC = "rbac.authorization.k8s.io"


def test_the_role_edit_is_enough(real: Site, control_plane: ControlPlane, tmp_path: Path) -> None:
    shop = real.namespace()
    core = f"/api/v1/namespaces/{shop.name}"
    spec = {"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80}]}
    real.admin.ok("POST", f"{core}/services", {"metadata": {"name": "web"}, "spec": spec})
    web = deployment("web", 2)
    (container,) = web["spec"]["template"]["spec"]["containers"]
    container["readinessProbe"] = {"httpGet": {"path": "/", "port": 80}}
    shop.workload("deployments", web)
    binding = {
        "metadata": {"name": "edit"},
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": "edit"},
        "subjects": [{"kind": "ServiceAccount", "name": "default", "namespace": shop.name}],
    }
    real.admin.ok("POST", f"/apis/{RBAC}/v1/namespaces/{shop.name}/rolebindings", binding)
    token = real.admin.ok("POST", f"{core}/serviceaccounts/default/token", {"spec": {}})
    kubeconfig = write_kubeconfig(
        tmp_path / "edit", control_plane.url, token=token["status"]["token"], ca=control_plane.ca
    )
    with closing(Caller(kubeconfig)) as caller:
        until(lambda: caller.call("GET", core).status == 200, "the role")
    audit = control_plane.follow_audit_log(f"system:serviceaccount:{shop.name}:default")

    answer = chaosd(
        "try", "deploy/web", "-n", shop.name, "--confirm=tested", KUBECONFIG=str(kubeconfig)
    )

    assert (answer.code, answer.out.split()[0]) == (4, "RECOVERED"), answer
    requests = audit.read()
    writes = [
        each["objectRef"] for each in requests if each["verb"] not in ("get", "list", "watch")
    ]
    assert [write.get("subresource") for write in writes] == ["eviction"]
    denied = (each["objectRef"] for each in requests if each["responseStatus"]["code"] == 403)
    optional = ("nodes", "httproutes")
    assert {
        (it["resource"], it.get("name")) for it in denied if it["resource"] not in optional
    } == {("configmaps", "chaosd-ledger")}
    assert "Not checked: whether the pod's node has opted out" in answer.err
    with closing(Caller(kubeconfig)) as caller:  # so it could not have fenced
        assert caller.call("PATCH", f"{core}/pods/any/status", {}).status == 403
