"""``chaosd try`` as a newcomer runs it: from a wheel, with the role ``edit`` in one namespace."""

import json
import subprocess
import sys
import sysconfig
import time
from pathlib import Path

import httpx
import pytest

from tests.e2e.cluster import PATIENCE
from tests.e2e.manifests import Json, Workload
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = pytest.mark.full
ROOT = Path(__file__).parents[2]
CONTEXT = "newcomer"
WEB = Workload("web", pre_stop=10)
_KINDS = "deployments,replicasets,services,configmaps,secrets,leases,serviceaccounts,pods"


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> str:
    """chaosd from its wheel. These tests run offline, so dependencies are borrowed."""
    folder = tmp_path_factory.mktemp("wheel")
    venv = folder / "venv"
    pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
    offline = ("--no-index", "--no-deps")
    subprocess.run(
        [*pip, "wheel", *offline, "--no-build-isolation", "-w", folder, ROOT], check=True
    )
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)
    python = venv / "bin" / "python"
    subprocess.run(
        [*pip, "--python", python, "install", *offline, *folder.glob("*.whl")], check=True
    )
    (packages,) = venv.glob("lib/*/site-packages")
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    where = [python, "-c", "import chaosd; print(chaosd.__file__)"]
    assert str(packages) in subprocess.check_output(where, cwd=folder, text=True)
    return str(venv / "bin" / "chaosd")


class Newcomer:
    """Somebody with the role ``edit`` in the shop, and no other."""

    def __init__(self, release: Release, program: str, kubeconfig: Path) -> None:
        self.cluster = release.cluster
        self.shop = release.shop
        self._program = program
        self._kubeconfig = f"--kubeconfig={kubeconfig}"
        self.admin("create", "serviceaccount", CONTEXT)
        account = f"--serviceaccount={self.shop}:{CONTEXT}"
        self.admin("create", "rolebinding", CONTEXT, "--clusterrole=edit", account)
        config = json.loads(self.admin("config", "view", "--minify", "--flatten", "-o", "json"))
        context = {"cluster": config["clusters"][0]["name"], "user": CONTEXT}
        token = self.admin("create", "token", CONTEXT).strip()
        config["users"] = [{"name": CONTEXT, "user": {"token": token}}]
        config["contexts"] = [{"name": CONTEXT, "context": context}]
        kubeconfig.write_text(json.dumps(config | {"current-context": CONTEXT}))
        may_read = ("kubectl", self._kubeconfig, "get", "namespace", self.shop)
        until(lambda: self.cluster.run(*may_read, check=False).returncode == 0, "the role")

    def admin(self, *arguments: str) -> str:
        """Run kubectl in the shop, as the test itself."""
        return self.cluster.kubectl("-n", self.shop, *arguments)

    def deploy(self, workload: Workload, **pod: object) -> None:
        """Start a workload that hasn't opted in, and wait until its status says so."""
        cluster = self.cluster
        manifests = workload.manifests(
            cluster.workload_image, cluster.steady_affinity, opt_in=False
        )
        manifests[0]["spec"]["template"]["spec"] |= pod
        cluster.apply(self.shop, manifests)
        self.admin("rollout", "status", f"deployment/{workload.name}", f"--timeout={PATIENCE}s")

    def run(self, name: str, *options: str) -> subprocess.CompletedProcess[str]:
        command = (self._program, "try", f"deployment/{name}", "-n", self.shop, self._kubeconfig)
        began = time.monotonic()
        done = self.cluster.run(*command, f"--confirm={CONTEXT}", *options, check=False)
        print(f"{done.stderr}{done.stdout}chaosd try took {time.monotonic() - began:.0f} s")
        return done

    def expect_refusal(self, name: str, code: str) -> None:
        before = self.read_objects()
        done = self.run(name)
        assert (done.returncode, f"[{code}]" in done.stdout) == (1, True)
        assert self.read_objects() == before

    def read_objects(self) -> dict[str, Json]:
        """The shop's objects, without what controllers keep up to date."""
        objects = {}
        for item in json.loads(self.admin("get", _KINDS, "-o", "json"))["items"]:
            item.pop("status", None)
            del item["metadata"]["resourceVersion"]
            objects[f"{item['kind']}/{item['metadata']['name']}"] = item
        return objects

    def count_chaosd_events(self) -> int:
        events = self.cluster.get(f"/api/v1/namespaces/{self.shop}/events")["items"]
        ours = (event for event in events if event.get("reportingComponent") == "chaosd")
        return sum(event["involvedObject"]["kind"] == "Deployment" for event in ours)


@pytest.fixture
def newcomer(chaosd: Release, program: str, tmp_path: Path) -> Newcomer:
    return Newcomer(chaosd, program, tmp_path / "kubeconfig")


def open_node_port(newcomer: Newcomer) -> str:
    """Return a URL of web on one of the cluster's nodes, once it answers."""
    cluster = newcomer.cluster
    newcomer.admin("patch", "service/web", "-p", '{"spec": {"type": "NodePort"}}')
    port = newcomer.admin("get", "service/web", "-o", "jsonpath={.spec.ports[0].nodePort}")
    addresses = cluster.node(cluster.steady_nodes[0])["status"]["addresses"]
    ip = next(each["address"] for each in addresses if each["type"] == "InternalIP")
    url = f"http://{ip}:{port}/products"

    def is_answering() -> bool:
        try:
            return httpx.get(url, trust_env=False).is_success
        except httpx.TransportError:
            return False

    until(is_answering, url)
    return url


def test_it_gives_a_verdict_and_changes_only_the_pod(newcomer: Newcomer) -> None:
    newcomer.deploy(WEB)
    url = open_node_port(newcomer)
    before = newcomer.read_objects()

    done = newcomer.run("web", "--url", url, "--output=json")

    answer = json.loads(done.stdout)
    assert (done.returncode, answer["verdict"]["result"]) == (0, "survived")
    assert answer["verdict"]["account"]["cost"].startswith("None of")
    newcomer.cluster.pod_uids(newcomer.shop, WEB)
    after = newcomer.read_objects()
    victim = answer["victim"].rpartition("/")[2]
    assert [name for name in before if after.get(name) != before[name]] == [f"Pod/{victim}"]
    assert [after[name]["kind"] for name in after.keys() - before.keys()] == ["Pod"]
    assert newcomer.count_chaosd_events() == 0


def test_a_veto_a_budget_and_a_single_replica_each_stop_it(newcomer: Newcomer) -> None:
    newcomer.deploy(WEB)
    newcomer.admin("label", "deployment/web", "chaosd.io/enabled=false")
    newcomer.expect_refusal("web", "vetoed")
    newcomer.admin("label", "deployment/web", "chaosd.io/enabled-")

    newcomer.admin("create", "pdb", "web", "--selector=app=web", "--min-available=2")
    is_counted = "--for=jsonpath={.status.currentHealthy}=2"
    newcomer.admin("wait", "pdb/web", is_counted, f"--timeout={PATIENCE}s")
    newcomer.expect_refusal("web", "disruptionBudget")

    newcomer.deploy(Workload("single", replicas=1))
    newcomer.expect_refusal("single", "tooFewReplicas")


def test_a_volume_claim_stops_it(newcomer: Newcomer) -> None:
    name = newcomer.shop
    size = {"storage": "1Mi"}
    shared = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
    specs = {
        "PersistentVolume": {
            "capacity": size,
            "hostPath": {"path": f"/var/lib/e2e/{name}", "type": "DirectoryOrCreate"},
            "claimRef": {"namespace": name, "name": name},
        },
        "PersistentVolumeClaim": {"resources": {"requests": size}, "volumeName": name},
    }
    for kind, spec in specs.items():
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}}
        newcomer.cluster.apply(name, [manifest | {"spec": shared | spec}])
    try:
        newcomer.deploy(
            WEB, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        )
        newcomer.expect_refusal("web", "keepsData")
    finally:
        newcomer.cluster.kubectl("delete", "persistentvolume", name, "--wait=false")


def test_the_events_of_an_installed_chaosd_stop_it(newcomer: Newcomer, chaosd: Release) -> None:
    newcomer.deploy(WEB)
    newcomer.admin("label", "deployment/web", "chaosd.io/enabled=true")
    chaosd.install(chaosd.live(chaosd.policy("evict")))
    chaosd.wait_for_verdict(chaosd.ask("attempt", "evict")["intent"])
    until(newcomer.count_chaosd_events, "an Event on the Deployment", PATIENCE)
    chaosd.cluster.pod_uids(chaosd.shop, WEB)
    newcomer.expect_refusal("web", "alreadyInstalled")
