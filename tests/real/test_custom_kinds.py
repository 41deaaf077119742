"""A custom kind on a real API server: its own opt-in label, its count, and its permissions."""

import json
from pathlib import Path

from tests.contract.manifests import OPT_IN, pod
from tests.contract.site import Site
from tests.real.control_plane import ControlPlane
from tests.real.deployed import Deployed, live, policy
from tests.support.waiting import until

PLURAL = "stores.example.com"
KIND = {"apiVersion": "example.com/v1beta1", "kind": "Store"}
ANYTHING = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
DEFINITION = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": PLURAL},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"kind": "Store", "plural": "stores"},
        "versions": [{"name": "v1beta1", "served": True, "storage": True, "schema": ANYTHING}],
    },
}


def test_it_is_killed_once_it_may_be_listed_and_has_all_its_pods(
    real: Site, control_plane: ControlPlane, tmp_path: Path
) -> None:
    shop = real.namespace()
    key, inside = f"{shop.name}/Store/db", f"--namespace={shop.name}"
    stores = policy(shop.name, select={"kinds": ["Store"]}, schedule={"every": "300d"})
    chaosd = Deployed(real, control_plane, tmp_path, live(stores))
    chaosd.kubectl("apply", "--filename=-", given=json.dumps(DEFINITION))
    chaosd.kubectl("wait", "--for=condition=Established", f"crd/{PLURAL}")
    store = {**KIND, "metadata": {"name": "db", "labels": OPT_IN}, "spec": {"instances": 3}}
    made = real.admin.ok("POST", f"/apis/example.com/v1beta1/namespaces/{shop.name}/stores", store)
    owner = {**KIND, "name": "db", "uid": made["metadata"]["uid"], "controller": True}

    def add_pod(name: str) -> None:
        manifest = pod(name)
        manifest["metadata"]["ownerReferences"] = [owner]
        shop.make("pods", manifest)
        chaosd.kubectl("wait", inside, "--for=condition=Ready", f"pod/{name}")

    def grant(verb: str) -> None:
        chaosd.kubectl("create", "role", verb, inside, f"--verb={verb}", f"--resource={PLURAL}")
        chaosd.kubectl(
            "create", "rolebinding", verb, inside, f"--role={verb}", f"--user={chaosd.user}"
        )

    def all_say(text: str) -> None:
        for command in (["explain"], ["explain", key], ["attempt", "web"]):
            assert text in " ".join(chaosd.say(*command)[1].split()), command

    add_pod("db-1")
    add_pod("db-2")
    grant("get")
    with chaosd.daemon() as daemon:
        until(lambda: "allow a kill now" in chaosd.say("explain")[1], daemon)
        all_say("{apiGroups: [example.com], resources: [stores], verbs: [get, list]}")
        grant("list")
        until(lambda: key in chaosd.explain(), daemon)
        all_say("2 of 3 pods Ready")
        add_pod("db-3")
        chaosd.say("attempt", "web")
        until(lambda: chaosd.killed("Store/db"), daemon)
