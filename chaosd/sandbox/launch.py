"""`launch.py PID COMMAND...` becomes COMMAND, and gets SIGKILL when its parent PID ends.

Linux sends the signal when the *thread* that started the process ends, and keeps that setting
across execve(2): see PR_SET_PDEATHSIG in prctl(2).
"""

import ctypes
import os
import signal
import sys

_PR_SET_PDEATHSIG = 1


def launch(parent: int, command: list[str]) -> None:
    """Run the command in this process, unless the parent has ended already."""
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() != parent:
        return
    try:
        os.execv(command[0], command)
    except OSError as error:
        sys.exit(f"{command[0]} doesn't start: {error}")


if __name__ == "__main__":
    launch(int(sys.argv[1]), sys.argv[2:])
