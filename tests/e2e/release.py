"""One installation of chaosd, operated as README.md says."""

import json
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.logs import parse_events
from tests.e2e.manifests import Json
from tests.support.waiting import until
from tests.tools.reference.blocks import read_blocks

_ROOT = Path(__file__).parents[2]
CHART = str(_ROOT / "deploy" / "chart")
SELECTOR = "app.kubernetes.io/name=chaosd,app.kubernetes.io/component!=undo"
_NEED_HELPERS = ("crash", "freeze", "cut", "reboot", "kill")
NEVER = {"cron": "0 0 29 2 *"}
"""For policies that kill only on request."""


class Release:
    """chaosd in ``namespace``, with its victims in ``shop`` and its helper pods in ``helpers``."""

    def __init__(self, cluster: Cluster, name: str, folder: Path) -> None:
        self.cluster = cluster
        self.namespace = f"{name}-chaosd"
        self.shop = f"{name}-shop"
        self.helpers = f"{name}-helper"
        self._file = folder / "chaosd.yaml"

    def policy(self, action: str, **keys: Any) -> Json:
        """A policy, named after its action, that can't touch the victims of other tests.

        One for nodes allows outages: many tests measure one, and a cluster has its own single pods.
        It also repeats a kill that failed, as a test does after a disturbance. So does one that
        evicts or crashes any one pod. A key that is None gets chaosd's default.
        """
        if action in ("drain", "reboot", "terminate"):
            keys["node"] = {"allowOutage": True, **keys.get("node", {})}
            keys.setdefault("spareFailed", False)
            target = "node"
            select = {"names": f"^{self.cluster.spare_node}$", "minAge": "0s"}
        else:
            target = "pod"
            select = {"namespaces": [self.shop], "minAge": "0s", "minReplicas": 1}
            if action in ("evict", "crash") and not keys.keys() & {"take", "member"}:
                keys.setdefault("spareFailed", False)
        policy = {"name": action, "target": target, "action": action, "select": select}
        policy |= {"schedule": NEVER, "cooldown": "0s", "deadline": "3m", **keys}
        return {key: value for key, value in policy.items() if value is not None}

    def live(self, *policies: Json, **keys: object) -> Json:
        """A configuration that kills at any time."""
        configuration = {
            "dryRun": False,
            "windows": {"allow": "always"},
            "limits": {"perHour": 100, "perDay": 100, "concurrent": 30, "unrecovered": 30},
            "pauseAfterOutage": "1s",
            "placeboEvery": 0,
            "policies": list(policies),
        }
        if any(policy["action"] in _NEED_HELPERS for policy in policies):
            configuration["helper"] = {"namespace": self.helpers}
        return configuration | keys

    def as_in_readme(self, **keys: object) -> Json:
        """README.md's configuration, with these keys in its policy, and every guard's default.

        Only the waits differ: it kills at any hour, and new pods too. It keeps to this test's shop.
        """
        blocks = read_blocks(_ROOT / "README.md")
        configuration = yaml.safe_load(next(it.text for it in blocks if it.language == "yaml"))
        (policy,) = configuration["policies"]
        policy |= {"select": {"namespaces": [self.shop], "minAge": "0s"}, **keys}
        return configuration | {"windows": {"allow": "always"}}

    def install(self, configuration: Json | None = None, *flags: str, chart: str = CHART) -> None:
        """Install the chart, and wait for a leader."""
        repository, _, tag = self.cluster.image.rpartition(":")
        self.helm(
            *("upgrade", "--install", "chaosd", chart, "--create-namespace"),
            f"--set=image.repository={repository}",
            f"--set-string=image.tag={tag}",
            f"--set-json=affinity={json.dumps(self.cluster.steady_affinity)}",
            *self._flags_for(configuration),
            *flags,
        )
        self.wait_for_rollout()

    def upgrade(self, configuration: Json | None = None, *flags: str) -> None:
        flags = (*self._flags_for(configuration), *flags)
        self.helm("upgrade", "chaosd", CHART, "--reset-then-reuse-values", *flags)

    def _flags_for(self, configuration: Json | None) -> list[str]:
        if configuration is None:
            return []
        self._file.write_text(yaml.safe_dump(configuration))
        flags = [f"--set-file=configFile={self._file}"]
        if "helper" in configuration:
            flags.append(f"--set=image.digest={self.cluster.image_digest}")
        return flags

    def helm(self, *arguments: str, check: bool = True) -> None:
        self.cluster.run("helm", *arguments, "--namespace", self.namespace, check=check)

    def kubectl(self, *arguments: str) -> str:
        return self.cluster.kubectl("--namespace", self.namespace, *arguments)

    def pods(self) -> list[Json]:
        return self.cluster.pods(self.namespace, SELECTOR)

    def wait_for_rollout(self) -> None:
        """Wait until only the newest pods are left, and one of them leads."""
        self.kubectl("rollout", "status", "deployment/chaosd", f"--timeout={PATIENCE}s")
        deployment = self.cluster.get(
            f"/apis/apps/v1/namespaces/{self.namespace}/deployments/chaosd"
        )
        pods = self.cluster.ready_pods(self.namespace, SELECTOR, deployment["spec"]["replicas"])
        names = tuple(pod["metadata"]["name"] for pod in pods)
        until(lambda: self.leader().startswith(names), "a leader", PATIENCE)

    def leader(self) -> str:
        leases = f"/apis/coordination.k8s.io/v1/namespaces/{self.namespace}/leases"
        holders = (
            lease["spec"].get("holderIdentity") for lease in self.cluster.get(leases)["items"]
        )
        return next(holders, None) or ""

    def run(self, *arguments: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Run a command of chaosd in its pod."""
        in_pod = ("kubectl", "-n", self.namespace, "exec", "deployment/chaosd", "--", "chaosd")
        return self.cluster.run(*in_pod, *arguments, check=check)

    def ask(self, *arguments: str, check: bool = True) -> Json:
        """Run a command in the pod, and return its JSON."""
        done = self.run(*arguments, "--output=json", check=check)
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    def kills(self) -> list[Json]:
        """What ``chaosd history`` lists, newest first."""
        return self.ask("history")["kills"]

    def log(self, tail: int = -1) -> str:
        """What can be read of its pods' logs. It can't show that a line was never logged."""
        # kubectl lists the pods first, and fails if one goes away before its log is read.
        logs = ("kubectl", "-n", self.namespace, "logs", "--selector", SELECTOR, f"--tail={tail}")
        done = self.cluster.run(*logs, check=False)
        if done.returncode:
            print(done.stderr)
        return done.stdout

    def wait_for_log(self, event: str, count: int = 1, **fields: object) -> list[Json]:
        """Wait until so many lines of the log have this event and these fields."""
        wanted = {"event": event, **fields}.items()

        def read() -> list[Json] | None:
            logged = parse_events([self.cluster.read_log(pod) for pod in self.pods()])
            lines = [line for line in logged or () if wanted <= line.items()]
            return lines if len(lines) >= count else None

        return until(read, f"{count} x {dict(wanted)} in the log", PATIENCE)

    def wait_for_verdict(self, intent: str) -> Json:
        """Wait until a kill has its verdict, and return it as the history has it."""
        self.wait_for_log("verdict reported", intent=intent)
        return next(kill for kill in self.kills() if kill["id"] == intent)


@contextmanager
def new_release(cluster: Cluster, folder: Path) -> Iterator[Release]:
    """Create a release's namespaces. Afterwards, print its log and remove it."""
    release = Release(cluster, f"e2e-{secrets.token_hex(3)}", folder)
    privileged = {"pod-security.kubernetes.io/enforce": "privileged"}
    namespaces = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": privileged}}
        for name in (release.shop, release.helpers)
    ]
    cluster.apply("default", namespaces)
    try:
        yield release
    finally:
        print(release.log(tail=300))
        release.helm("uninstall", "chaosd", "--no-hooks", "--ignore-not-found")
        cluster.kubectl(
            *("delete", "namespace", release.namespace, release.shop, release.helpers),
            *("--ignore-not-found", "--wait=false"),
        )
