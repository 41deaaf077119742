"""Lets chaosd kill a node without a drain, beside clients that share no code with it."""

import json
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from chaosd.evidence.completeness import has_deciding_measurement
from chaosd.ledger.store import decode
from tests.e2e.cluster import PATIENCE
from tests.e2e.deaths.fleet import Member, connect_to_node
from tests.e2e.deaths.machine import Ec2, Machine
from tests.e2e.manifests import Json
from tests.e2e.release import Release
from tests.support.waiting import until

_NO_SUCH_IMAGE = f"registry.example/no-helper@sha256:{'0' * 64}"
"""These nodes share the host's kernel, so no reboot helper may ever run. Its pod waits for an image
that doesn't exist, and the test cuts the power in its place."""
_PROVIDER_ID = "aws:///eu-west-1a/i-0123456789abcdef3"


@dataclass(frozen=True)
class Death:
    """chaosd's record of the kill, and when each client failed, in seconds since the death."""

    kill: Json
    failures: dict[str, list[float]]
    lasted: float

    def last_failure(self, member: Member) -> float:
        return max(self.failures[member.name], default=0)

    def still_fails(self, member: Member) -> bool:
        return self.last_failure(member) > self.lasted - 5

    @property
    def hung(self) -> list[str]:
        callers = self.kill["shown"].get("hungCallers", {}).get("hung", ())
        return [caller["workload"].rpartition("/")[2] for caller in callers]


class Stage:
    def __init__(self, chaosd: Release, machine: Machine, ec2: Ec2) -> None:
        self.chaosd = chaosd
        self.machine = machine
        self._ec2 = ec2

    def install(self, deadline: str) -> None:
        chaosd = self.chaosd
        keys = {"pdb": "bypass", "deadline": deadline, "node": {"minNodes": 2}}
        policies = (chaosd.policy(action, **keys) for action in ("reboot", "terminate"))
        helper = {"namespace": chaosd.helpers, "image": _NO_SUCH_IMAGE}
        variables = f"--set-json=extraEnv={json.dumps(self._ec2.environment)}"
        chaosd.install(chaosd.live(*policies, helper=helper), variables)
        assert _NO_SUCH_IMAGE in chaosd.kubectl("get", "configmaps", "--output=yaml")
        assert "CHAOSD_HELPER__IMAGE" not in chaosd.kubectl("get", "deployments", "--output=yaml")
        spec = json.dumps({"spec": {"providerID": _PROVIDER_ID}})
        chaosd.cluster.kubectl("patch", "node", self.machine.name, "--patch", spec)

    def say(self, *arguments: str) -> str:
        done = self.chaosd.run(*arguments, check=False)
        print(f"$ chaosd {' '.join(arguments)}\n{done.stdout}{done.stderr}")
        return " ".join(done.stdout.split())

    def result_of(self, member: Member) -> str:
        """What ``chaosd history`` says about one workload."""
        return self.say("history", member.key(self.chaosd.shop))

    def kill(self, action: str, fleet: Sequence[Member], then: Callable[[Machine], None]) -> Death:
        """Have the node killed, do what comes ``then``, and wait for all measurements."""
        chaosd, cluster = self.chaosd, self.chaosd.cluster
        if action == "reboot":
            cluster.wait_until_pods_are_old(self.machine.name)
        for front in (each for each in fleet if "--backend=spread" in each.command):
            connect_to_node(cluster, chaosd.shop, front, self.machine.name)
        known = {kill["id"] for kill in chaosd.kills()}
        with self._start_clients(fleet) as clients:
            assert clients.stdout.readline() == "started\n"
            with self._start("deployment/chaosd", "chaosd", "attempt", action) as attempt:
                until(lambda: self._is_asked(action) or attempt.poll(), "the request", PATIENCE)
                assert self._is_asked(action), attempt.stdout.read()
                self.machine.die()
                then(self.machine)
                print(attempt.communicate(timeout=PATIENCE)[0])
            kill = self._wait_for_result(known)
            requests = json.loads(clients.communicate(timeout=PATIENCE)[0])
        zero = self.machine.died_at
        failures = {
            name: [round(at - zero, 1) for at, is_served in sent if not is_served]
            for name, sent in requests.items()
        }
        for name, times in failures.items():
            print(f"the client of {name}: {len(times)} failures, {times[:1]} to {times[-1:]}")
        print(json.dumps(kill))
        return Death(kill, failures, max(sent[-1][0] for sent in requests.values()) - zero)

    def _is_asked(self, action: str) -> bool:
        if action == "terminate":
            return self._ec2.was_asked.is_set()
        helpers = self.chaosd.cluster.pods(self.chaosd.helpers, "")
        assert all(pod["spec"]["containers"][0]["image"] == _NO_SUCH_IMAGE for pod in helpers)
        return bool(helpers)

    def _wait_for_result(self, known: set[str]) -> Json:
        """Read the ledger meanwhile, since a command takes CPU that the measurement needs."""
        chaosd = self.chaosd
        path = f"/api/v1/namespaces/{chaosd.namespace}/configmaps/chaosd-ledger"

        def is_measured() -> bool:
            intents = decode(chaosd.cluster.get(path)["data"]["ledger.json"]).all_intents()
            new = (intent for intent in intents if intent.id not in known and intent.verdict)
            return any(has_deciding_measurement(intent) for intent in new)

        until(is_measured, "the result", 3 * PATIENCE)
        return next(kill for kill in chaosd.kills() if kill["id"] not in known)

    def _start_clients(self, fleet: Sequence[Member]) -> subprocess.Popen[str]:
        shop = self.chaosd.shop
        services = self.chaosd.cluster.get(f"/api/v1/namespaces/{shop}/services")["items"]
        used = {member.name for member in fleet} - {"witness", "clients"}
        addresses = (
            f"{name}={service['spec']['clusterIP']}"
            for service in services
            if (name := service["metadata"]["name"]) in used
        )
        command = ("python3", "/scripts/clients.py", *addresses)
        return self._start("deployment/clients", *command, namespace=shop)

    def _start(self, workload: str, *command: str, namespace: str = "") -> subprocess.Popen[str]:
        in_pod = ("kubectl", "-n", namespace or self.chaosd.namespace, "exec", "-i", workload, "--")
        return subprocess.Popen(
            (*in_pod, *command),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=self.chaosd.cluster.environ,
            text=True,
        )
