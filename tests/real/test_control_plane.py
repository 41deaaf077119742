"""The test control plane leaves no process behind."""

import os
import signal
import subprocess
import sys
from pathlib import Path

from tests.support.waiting import until

LEFT_ALONE = """
import sys, time
from tests.real.control_plane import running_control_plane
with running_control_plane() as plane:
    pids = [str(one.pid) for one in plane._processes.values()]
    print(plane._folder, *pids, flush=True)
    time.sleep(600)
"""


def test_no_process_survives_killed_tests() -> None:
    """SIGKILL leaves no process and no folder behind."""
    victim = subprocess.Popen([sys.executable, "-c", LEFT_ALONE], stdout=subprocess.PIPE, text=True)
    assert victim.stdout is not None
    folder, *pids = victim.stdout.readline().split()
    assert len(pids) == 5
    assert Path(folder).exists()
    victim.send_signal(signal.SIGKILL)
    victim.wait()
    victim.stdout.close()
    until(lambda: not any(alive(int(pid)) for pid in pids), pids)
    until(lambda: not Path(folder).exists(), folder)


def alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    status = Path(f"/proc/{pid}/stat")
    return not (status.exists() and ") Z " in status.read_text())
