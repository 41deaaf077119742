"""What happens to an installation from outside: commands from a laptop, and signals on a node."""

import signal
import sys
from pathlib import Path

from tests.e2e.cluster import PATIENCE, is_ready
from tests.e2e.manifests import bare_pod
from tests.e2e.release import Release
from tests.support.waiting import until

_KILL_CONTAINER = """
import os, pathlib, sys
for file in pathlib.Path("/proc").glob("[0-9]*/cgroup"):
    try:
        if sys.argv[1] in file.read_text():
            os.kill(int(file.parent.name), int(sys.argv[2]))
    except OSError:
        pass
"""


def run_outside(chaosd: Release, *arguments: str) -> tuple[int, str]:
    """Run a command on this machine, as a pipeline or the person on call does."""
    program = str(Path(sys.executable).with_name("chaosd"))
    done = chaosd.cluster.run(program, *arguments, "--namespace", chaosd.namespace, check=False)
    print(done.stdout, done.stderr)
    return done.returncode, done.stdout


def kill_helper(chaosd: Release, number: int = signal.SIGKILL) -> None:
    """Signal all processes of the helper, from a pod on its node."""
    cluster = chaosd.cluster
    (helper,) = until(lambda: [*filter(is_ready, cluster.pods(chaosd.helpers, ""))], "the helper")
    container = helper["status"]["containerStatuses"][0]["containerID"].rpartition("/")[2]
    command = ("python3", "-c", _KILL_CONTAINER, container, f"{number:d}")
    killer = bare_pod("killer", cluster.workload_image, command, helper["spec"]["nodeName"])
    killer["spec"] |= {"hostPID": True, "restartPolicy": "Never"}
    cluster.apply(chaosd.shop, [killer])
    has_ended = ("wait", "pod/killer", "--for=jsonpath={.status.phase}=Succeeded")
    cluster.kubectl("-n", chaosd.shop, *has_ended, f"--timeout={PATIENCE}s")
