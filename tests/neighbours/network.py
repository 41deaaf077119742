"""A network namespace with only loopback, because Karpenter listens on all addresses."""

import json
import os
import shutil
import subprocess

from tests.support.missing import find_program, lacks

# The PID namespace ends every process with the tests.
_UNSHARE = ("unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc")
# kwok gives pods these addresses. EndpointSlices reject those of 127.0.0.0/8.
_POD_RANGE = "10.64.0.0/10"
_SET_UP = f'ip link set lo up && ip route add local {_POD_RANGE} dev lo && exec "$@"'


def isolate(command: list[str]) -> list[str]:
    """Wrap a command so that it runs in new namespaces, if this machine can make them."""
    path = f"PATH={os.environ['PATH']}:/usr/sbin:/sbin"
    wrapper = [*_UNSHARE, "env", path, "sh", "-c", _SET_UP, "sh"]
    if shutil.which("unshare") and not subprocess.run([*wrapper, "true"], check=False).returncode:
        return [*wrapper, *command]
    return command  # require_isolation then says what is missing


def require_isolation() -> None:
    """Skip the test, or fail it in CI, unless it runs in the network of :func:`isolate`."""
    find_program("unshare", "util-linux")
    ip = find_program("ip", "iproute2")
    links = json.loads(subprocess.check_output([ip, "-json", "link"]))
    routes = subprocess.check_output([ip, "route", "show", "table", "all"], text=True)
    up = [link["ifname"] for link in links if "UP" in link["flags"]]
    if up != ["lo"] or f"local {_POD_RANGE}" not in routes:
        remedy = "run `python -m tests.neighbours`, which needs user namespaces"
        lacks("a network with only loopback", remedy)
