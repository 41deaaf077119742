"""chaosd in a scene: its configuration, its daemon, and the commands that a user would give."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from chaosd.ledger.ledger import Intent
from chaosd.ledger.store import decode
from tests.contract.manifests import Json
from tests.neighbours.cluster import CHAOSD, Cluster
from tests.real.daemon import Daemon, environment

_NAMESPACE = "chaosd"
_MAX_COMMAND_SECONDS = 420


def drain_policy(
    *, partial: bool, hold: str, deadline: str = "15m", allows_outage: bool = True
) -> Json:
    """The policy "drain". The scheduler may put all pods of a workload on one node."""
    more = {
        "node": {"partial": partial, "allowOutage": allows_outage},
        "hold": hold,
        "deadline": deadline,
    }
    return _policy("drain", "node", "drain", {}) | more


def evict_policy(name: str = "evict", **select: Any) -> Json:
    return _policy(name, "pod", "evict", select)


def _policy(name: str, target: str, action: str, select: Json) -> Json:
    return {
        "name": name,
        "target": target,
        "action": action,
        "schedule": {"every": "26w"},  # the tests ask for each attempt
        "select": {"minAge": "0s", **select},
        "cooldown": "0s",
    }


@dataclass(frozen=True)
class Output:
    """A command's exit code, and what it printed, on one line."""

    code: int
    text: str


class Installation:
    """One configuration, which is live at any hour. ``settings`` are more of its top-level keys."""

    def __init__(self, cluster: Cluster, *policies: Json, **settings: Any) -> None:
        self._cluster = cluster
        self._kubeconfig = cluster.plane.kubeconfig_of(CHAOSD)
        self._file = cluster.folder / "chaosd.yaml"
        config = {
            "dryRun": False,
            "windows": {"allow": "always"},
            "limits": {"perHour": 100, "perDay": 100, "concurrent": 10},
            "policies": policies,
            **settings,
        }
        self._file.write_text(json.dumps(config))

    @contextmanager
    def daemon(self, kubeconfig: Path | None = None) -> Iterator[Daemon]:
        """A daemon that leads. It is killed at the end of the block."""
        with Daemon(self._file, kubeconfig or self._kubeconfig, _NAMESPACE) as daemon:
            daemon.takes_requests()
            yield daemon

    def run(self, *arguments: str) -> Output:
        """Give a command, and print what it says."""
        place = ("--kubeconfig", str(self._kubeconfig), "--namespace", _NAMESPACE)
        done = subprocess.run(
            [sys.executable, "-m", "chaosd.cli.main", *arguments, *place],
            env=environment() | {"CHAOSD_FILE": str(self._file)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=_MAX_COMMAND_SECONDS,
            check=False,
        )
        print(f"$ chaosd {' '.join(arguments)}\n{done.stdout}(exit code {done.returncode})\n")
        return Output(done.returncode, " ".join(done.stdout.split()))

    def drain(self, node: str) -> Output:
        """Drain a node, and wait for the result. A recovery is enough for exit code 0."""
        return self.run("attempt", "drain", "--target", f"Node/{node}", "--verdict", "--no-strict")

    def evict(self, workload: str, policy: str = "evict") -> Output:
        """Evict a pod, and wait for the result. A recovery is enough for exit code 0."""
        return self.run("attempt", policy, "--target", workload, "--verdict", "--no-strict")

    def intent(self) -> Intent:
        """The ledger's only intent."""
        path = f"/api/v1/namespaces/{_NAMESPACE}/configmaps/chaosd-ledger"
        (intent,) = decode(self._cluster.admin.ok("GET", path)["data"]["ledger.json"]).all_intents()
        return intent
