"""One chaosd with the policies of config/fleet.yaml, and the workloads that it kills."""

import json
import secrets
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import yaml

from tests.e2e.cluster import PATIENCE
from tests.e2e.doors.routes import mount_scripts
from tests.e2e.manifests import SLEEP, Json, bare_pod, on_nodes
from tests.e2e.proxies.applications import REPLICAS, Application, TutorialApplication
from tests.e2e.proxies.outcomes import Outcome
from tests.e2e.proxies.sidecars import Quirk, Sidecar, proxy_settings, sidecar_container
from tests.e2e.release import NEVER, Release
from tests.e2e.stores.manifests import resource
from tests.e2e.truth.callers import CONTROL, Client, Met, judge
from tests.support.waiting import until

EARLY_FREEZE = "early-freeze"
"""The fleet's freeze, for workloads that haven't earned it."""
_FLEET = Path(__file__).parents[3] / "config" / "fleet.yaml"
_SCRIPTS = Path(__file__).with_name("scripts")
_CHECK_SECONDS = 75
"""chaosd writes what a kill showed up to a minute after its verdict."""

type Say = Callable[[str], None]


class Stage:
    """chaosd runs on ``own_node``, and all else on the other two. Only the namespace opts in."""

    def __init__(self, chaosd: Release) -> None:
        self.chaosd = chaosd
        self.cluster = chaosd.cluster
        self.shop = chaosd.shop
        self.image = self.cluster.extra_image("proxies")
        self.own_node, *self._other_nodes = self.cluster.workers

    def kubectl(self, *arguments: str) -> str:
        return self.cluster.kubectl("--namespace", self.shop, *arguments)

    def install(self, *flags: str) -> None:
        """Install chaosd, the judges' pod and their control."""
        scripts = {file.name: file.read_text() for file in _SCRIPTS.iterdir() if file.is_file()}
        manifests = [
            resource("v1", "ConfigMap", "scripts", data=scripts | proxy_settings()),
            mount_scripts(bare_pod("client", self.image, SLEEP, self._other_nodes[0], "300m")),
            *CONTROL.manifests(self.image, on_nodes(*self._other_nodes), opt_in=False),
        ]
        self.kubectl("label", "namespace", self.shop, "chaosd.io/enabled=true")
        self.cluster.apply(self.shop, manifests)
        affinity = f"--set-json=affinity={json.dumps(on_nodes(self.own_node))}"
        self.chaosd.install(self.chaosd.live(*self._policies()), affinity, *flags)
        self.cluster.ready_pods(self.shop, "app in (client, control)", 2)

    def _policies(self) -> list[Json]:
        """The fleet's policies, but on request, without pauses, and only in this namespace."""
        select = {"namespaces": [self.shop], "minAge": "0s"}
        policies = {
            policy["name"]: policy | {"schedule": NEVER, "cooldown": "0s", "select": select}
            for policy in yaml.safe_load(_FLEET.read_text())["policies"]
        }
        return [*policies.values(), policies["freeze"] | {"name": EARLY_FREEZE, "after": []}]

    def ask(self, *arguments: str) -> Json:
        """Run a command on this machine. In chaosd's pod, it would use the daemon's CPU."""
        program = str(Path(sys.executable).with_name("chaosd"))
        flags = ("--output=json", "--namespace", self.chaosd.namespace)
        done = self.cluster.run(program, *arguments, *flags, check=False)
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    @contextmanager
    def deploy(
        self, name: str, application: Application | TutorialApplication, say: Say = print
    ) -> Iterator[Deployed]:
        """Run an application during the block, under a name that has no history."""
        name = f"{name}-{secrets.token_hex(2)}"
        affinity = on_nodes(*self._other_nodes)
        self.cluster.apply(self.shop, application.manifests(name, self.image, affinity))
        try:
            yield Deployed(self, name, application, say)
        finally:
            self.kubectl("delete", "--wait=false", "deployment,service", name)


class Deployed:
    """A running application. ``say`` gets each result and patch."""

    def __init__(
        self, stage: Stage, name: str, application: Application | TutorialApplication, say: Say
    ) -> None:
        self._stage = stage
        self._name = name
        self._key = f"{stage.shop}/Deployment/{name}"
        self._application = application
        self._say = say

    def wait_until_healthy(self) -> None:
        self._stage.cluster.ready_pods(self._stage.shop, f"app={self._name}", REPLICAS)

    def kill(self, policy: str) -> Outcome:
        """Have chaosd kill a pod, while both judges call the Service."""
        self.wait_until_healthy()
        stage, application = self._stage, self._application
        arguments = (application.scheme, self._name, str(application.different_answers))
        client = Client(stage.cluster, stage.shop, "/scripts/judges.py", *arguments)
        try:
            answer = self.attempt(policy, "--verdict")
        finally:
            requests = client.stop()
        verdict = answer["verdict"]
        assert verdict["result"] != "notKilled", answer
        control = requests.pop("control")
        judges = {name: judge(verdict["kind"], sent, control) for name, sent in requests.items()}
        return self._wait_for_outcome(answer["intent"], judges)

    def kill_without_judges(self, policy: str) -> Outcome:
        """This is quicker, as it doesn't wait for chaosd's check of the neighbors."""
        answer = self.attempt(policy)
        assert answer["result"] == "killed", answer
        self._stage.chaosd.wait_for_log("verdict reported", intent=answer["intent"])
        self.wait_until_healthy()
        return self._wait_for_outcome(answer["intent"], {})

    def _wait_for_outcome(self, intent: str, judges: dict[str, Met]) -> Outcome:
        def read() -> Outcome:
            kills = self._stage.ask("history", self._key)["kills"]
            return Outcome(next(kill for kill in kills if kill["id"] == intent), judges)

        try:
            outcome = until(lambda: (latest := read()).check and latest, seconds=_CHECK_SECONDS)
        except AssertionError:  # what is missing by now was not measured
            outcome = read()
        self._say(str(outcome))
        return outcome

    def attempt(self, policy: str, *flags: str) -> Json:
        """Ask for a kill until it is this workload's turn."""

        def ask() -> Json | None:
            answer = self._stage.ask("attempt", policy, "--target", self._key, *flags)
            codes = [reason["code"] for reason in answer["reasons"]]
            return None if "unsettledIntent" in codes else answer

        return until(ask, f"the turn of {self._name}", PATIENCE)

    def report(self) -> Json:
        """Its entry in ``chaosd report``."""
        (workload,) = self._stage.ask("report", self._key)["workloads"]
        self._say(f"Report: {workload['status']}")
        return workload

    def suggested_fix(self, weakness: str) -> Json:
        """The report's entry for a weakness that needs a fix."""
        report = self.report()
        assert report["status"] == "needsFix", report
        (fix,) = (fix for fix in report["toFix"] if fix["code"] == weakness)
        return fix

    def apply_fix(self, weakness: str) -> None:
        """Apply the report's patch as it is."""
        self._roll_out(self.suggested_fix(weakness)["remedy"])

    def configure_proxy(self, proxy: Sidecar, quirk: Quirk) -> None:
        """Roll out a release that differs only in the proxy's configuration file."""
        container = {"name": proxy, "command": sidecar_container(proxy, quirk)["command"]}
        self._roll_out(json.dumps({"spec": {"template": {"spec": {"containers": [container]}}}}))

    def name_application(self, container: str) -> None:
        metadata = {"annotations": {"kubectl.kubernetes.io/default-container": container}}
        self._roll_out(json.dumps({"spec": {"template": {"metadata": metadata}}}))

    def accept_actions(self) -> None:
        actions = "chaosd.io/actions=evict,crash,freeze"
        self._stage.kubectl("annotate", f"deployment/{self._name}", actions, "--overwrite")

    def name_path(self, path: str) -> None:
        self._stage.kubectl("annotate", f"deployment/{self._name}", f"chaosd.io/check-path={path}")

    def _roll_out(self, patch: str) -> None:
        self._say(patch)
        deployment = f"deployment/{self._name}"
        self._stage.kubectl("patch", deployment, "--patch", patch)
        self._stage.kubectl("rollout", "status", deployment, f"--timeout={PATIENCE}s")
