"""What the kernel of the virtual machine shows, through the shell of tools/cluster/vm.sh."""

import socket

from tests.e2e.cluster import PATIENCE
from tests.e2e.manifests import Json

_SHELL_PORT = 2323


class Guest:
    def __init__(self, node: Json) -> None:
        self.name = node["metadata"]["name"]
        addresses = node["status"]["addresses"]
        self._address = next(each["address"] for each in addresses if each["type"] == "InternalIP")

    def run(self, line: str) -> str:
        with socket.create_connection((self._address, _SHELL_PORT), PATIENCE) as shell:
            shell.sendall(f"{line}; echo $?\n".encode())
            with shell.makefile() as output:
                *lines, status = output.read().splitlines()
        assert status == "0", (line, lines)
        return "\n".join(lines)

    def boot_id(self) -> str:
        return self.run("cat /proc/sys/kernel/random/boot_id")

    def servers(self, pod: Json) -> dict[int, str]:
        """The state of each nginx process in the pod's cgroup, by its PID."""
        in_slice = pod["metadata"]["uid"].replace("-", "_")
        lines = self.run("ps -e -o pid=,state=,comm=,cgroup:300=").splitlines()
        rows = (line.split() for line in lines if in_slice in line)
        return {int(pid): state for pid, state, name, *_ in rows if name == "nginx"}

    def firewall(self, pid: int) -> str:
        """The rules in the network namespace of a process."""
        return self.run(f"nsenter -t {pid} --net nft list ruleset")
