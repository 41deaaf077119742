"""Run the user's etcdutl and etcd. What they print may quote a backup, so it is never passed on."""

import ctypes
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from threading import Thread

from msgspec import Struct

from chaosd.http import Deadline, describe_os_error
from chaosd.restore.signals import hold_signals
from chaosd.victims.etcd.drill.result import CheckFailed, Outcome

POLL_SECONDS = 0.05
_CLIENT_SOCKET = "localhost:0"
_PEER_SOCKET = "localhost:1"
"""Files in etcd's working directory. Every version accepts a name of the form HOST:PORT."""
_PR_SET_PDEATHSIG = 1
_MAX_OUTPUT_BYTES = 64 << 10
_USUAL_FOLDERS = ("usr/local/bin", "usr/bin")
_VERSION_ADVICE = "Use the etcd version of the cluster."
_IMAGE_ADVICE = (
    "Set restoreDrill.etcdImage to an image with etcd and etcdutl in your cluster's version, such"
    " as Kubernetes' own etcd image."
)
_NOT_THE_BACKUP = "This says nothing about the backup."
_HELP_SECONDS = 30
_CANNOT_EXECUTE = (126, 127)
"""The exit codes of a shell or a dynamic linker that can't run a program."""
_ROUTINE_LINE = re.compile(rb'^\{"level":"(?:debug|info)".*', re.MULTILINE)
"""etcd logs all its settings at every start. Those lines say nothing about why it ended."""
_KNOWN_ERRORS = (
    (
        rb"no space left on device|disk quota exceeded",
        Outcome.NO_SPACE,
        "The disk for the restored data is full.",
    ),
    (
        rb"unknown flag: |unknown command |flag provided but not defined",
        Outcome.NO_PROGRAM,
        f"It rejected its arguments. {_NOT_THE_BACKUP} {_VERSION_ADVICE}",
    ),
    (
        rb"GLIBC_[0-9.]+' not found|on unsupported (?:platform|architecture) without",
        Outcome.NO_PROGRAM,
        f"It was built for another system. {_NOT_THE_BACKUP}",
    ),
    (
        rb"listen unix \S{1,40} bind: ",
        Outcome.NO_PROGRAM,
        f"The work folder can't hold a Unix socket. {_NOT_THE_BACKUP} Use a local disk.",
    ),
    (
        rb"too many open files|failed to create new OS thread",
        Outcome.NO_PROGRAM,
        f"It reached a limit on open files or threads. {_NOT_THE_BACKUP}",
    ),
    (
        rb"out of memory|cannot allocate memory",
        Outcome.NO_PROGRAM,
        "It ran out of memory, so the backup was not checked.",
    ),
    (
        rb"invalid downgrade|cannot (?:be )?downgrade|version \S{1,20} is not supported",
        None,
        f"A newer etcd may have written the backup. {_VERSION_ADVICE}",
    ),
)
"""A pattern in a program's output, the outcome if it isn't the usual one, and what chaosd says."""


class Programs(Struct, frozen=True):
    """The paths of etcd, and of what restores a snapshot: etcdutl, or etcdctl before 3.6."""

    etcd: Path
    restorer: Path


def find_programs(folders: Sequence[Path]) -> Programs:
    """Find both programs in these folders. Raises CheckFailed."""
    path = os.pathsep.join(map(str, folders))
    etcd = shutil.which("etcd", path=path)
    restorer = shutil.which("etcdutl", path=path) or shutil.which("etcdctl", path=path)
    if etcd is None or restorer is None:
        missing = "etcd" if etcd is None else "etcdutl"
        raise CheckFailed(Outcome.NO_PROGRAM, f"The program {missing} was not found.")
    programs = Programs(Path(etcd).absolute(), Path(restorer).absolute())
    if programs.restorer.name == "etcdctl" and not _has_restore_command(programs.restorer):
        detail = "This etcdctl can't restore (3.6 removed that), and etcdutl was not found."
        raise CheckFailed(Outcome.NO_PROGRAM, detail)
    return programs


def _has_restore_command(etcdctl: Path) -> bool:
    """Ask for its help. Without the command, it prints that of ``snapshot`` and still exits 0."""
    with _run(etcdctl, ("snapshot", "restore", "--help"), Path("/")) as running:
        with suppress(subprocess.TimeoutExpired):
            running.process.wait(_HELP_SECONDS)
        return b"--data-dir" in running.final_output()


def find_programs_of_sidecar(argument: str, deadline: Deadline) -> Programs:
    """Find them in the image of another container of this pod. Raises CheckFailed.

    That container runs etcd with this ``argument``. etcd's image has no shell, and a failed init
    container can't report, so chaosd runs the image's programs itself, through /proc/PID/root.
    https://kubernetes.io/docs/tasks/configure-pod-container/share-process-namespace/
    """
    while True:
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):  # it has ended, or belongs to another user
                if argument.encode() in (process / "cmdline").read_bytes().split(b"\0"):
                    own_folder = (process / "exe").readlink().parent.relative_to("/")
                    folders = (own_folder, *_USUAL_FOLDERS)
                    return _find_in_image([process / "root" / folder for folder in folders])
        if deadline.left <= 0:
            detail = "The container with restoreDrill.etcdImage doesn't run. See its log."
            raise CheckFailed(Outcome.NO_PROGRAM, detail)
        time.sleep(POLL_SECONDS)


def _find_in_image(folders: Sequence[Path]) -> Programs:
    try:
        return find_programs(folders)
    except CheckFailed as error:
        raise CheckFailed(error.outcome, f"{error} {_NOT_THE_BACKUP} {_IMAGE_ADVICE}") from None


class Running:
    """A program that has been started."""

    def __init__(self, name: str, process: subprocess.Popen[bytes]) -> None:
        self.name = name
        self.process = process
        self._output = b""
        self._reader = Thread(target=self._read_output, name="chaosd-drill", daemon=True)
        self._reader.start()

    def _read_output(self) -> None:
        if stream := self.process.stdout:
            with stream:
                while piece := stream.read(_MAX_OUTPUT_BYTES):
                    self._output = (self._output + piece)[-_MAX_OUTPUT_BYTES:]

    def final_output(self) -> bytes:
        """The end of what it printed before it exited. Never show this to anybody."""
        self._reader.join(1)
        return self._output

    def explain_exit(self, outcome: Outcome, what: str) -> CheckFailed:
        """Say in chaosd's own words why it has ended without doing ``what`` it should."""
        output = _ROUTINE_LINE.sub(b"", self.final_output())
        code = self.process.returncode
        how = f"signal {-code}" if code < 0 else f"exit code {code}"
        detail = f"{self.name} could not {what} ({how})."
        if code < 0:  # on bad data, a Go program exits with a code
            cause = "It was killed, perhaps for lack of memory, so the backup was not checked."
            return CheckFailed(Outcome.NO_PROGRAM, f"{detail} {cause}")
        if code in _CANNOT_EXECUTE:
            return CheckFailed(Outcome.NO_PROGRAM, f"{detail} It can't run here. {_NOT_THE_BACKUP}")
        for pattern, other_outcome, cause in _KNOWN_ERRORS:
            if re.search(pattern, output):
                return CheckFailed(other_outcome or outcome, f"{detail} {cause}")
        advice = f"The cause is unknown. Restore the backup by hand to see {self.name}'s error."
        return CheckFailed(outcome, f"{detail} {advice}")


@contextmanager
def _run(program: Path, arguments: Sequence[str], folder: Path) -> Iterator[Running]:
    """Run a program until the end of the block, at most."""
    with ExitStack() as stack:
        with hold_signals():
            process = _start(program, arguments, folder)
            stack.callback(_end, process)
            running = Running(program.name, process)
        yield running


def _start(program: Path, arguments: Sequence[str], folder: Path) -> subprocess.Popen[bytes]:
    try:
        return subprocess.Popen(
            [program, *arguments],
            bufsize=0,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd=folder,
            preexec_fn=_die_with_this_process(),  # noqa: PLW1509 - it takes no lock
            # No ETCD_* variable may point it at a real cluster or data directory.
            env={"PATH": os.environ.get("PATH", os.defpath), "ETCDCTL_API": "3"},
        )
    except OSError as error:
        detail = f"{program.name} can't be run ({describe_os_error(error)})."
        raise CheckFailed(Outcome.NO_PROGRAM, detail) from None


def _die_with_this_process() -> Callable[[], None] | None:
    """What a child runs, so that it ends even if this process gets SIGKILL. None except on Linux.

    The kernel watches the thread that starts the child, which is the main one. See prctl(2).
    """
    if sys.platform != "linux":
        return None
    prctl = ctypes.CDLL(None).prctl
    parent = os.getpid()

    def arrange() -> None:
        prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))
        if os.getppid() != parent:  # it has died already
            os._exit(1)

    return arrange


def _end(process: subprocess.Popen[bytes]) -> None:
    with hold_signals():
        process.kill()
        process.wait()


class ScratchMember:
    """A cluster of one member in ``folder``, which knows no peer.

    It has no password, so it listens only on Unix sockets in that private folder.
    """

    def __init__(self, programs: Programs, folder: Path) -> None:
        self._programs = programs
        self._folder = folder
        self.socket = folder / _CLIENT_SOCKET
        self._flags = (
            "--name=drill",
            f"--data-dir={folder / 'data'}",
            f"--initial-cluster=drill=unix://{_PEER_SOCKET}",
            f"--initial-advertise-peer-urls=unix://{_PEER_SOCKET}",
        )

    def restore(self, snapshot: Path, deadline: Deadline) -> None:
        """Make its data directory from a snapshot. Raises CheckFailed."""
        arguments = ("snapshot", "restore", str(snapshot), *self._flags)
        with _run(self._programs.restorer, arguments, self._folder) as restorer:
            try:
                code = restorer.process.wait(max(deadline.left, 0))
            except subprocess.TimeoutExpired:
                detail = f"{restorer.name} did not restore the snapshot in time."
                raise CheckFailed(Outcome.TIMED_OUT, detail) from None
            if code != 0:
                raise restorer.explain_exit(Outcome.RESTORE_FAILED, "restore the snapshot")

    @contextmanager
    def start(self) -> Iterator[Running]:
        """Run etcd until the end of the block. It doesn't answer at once."""
        arguments = (
            *self._flags,
            f"--listen-peer-urls=unix://{_PEER_SOCKET}",
            f"--listen-client-urls=unix://{_CLIENT_SOCKET}",
            f"--advertise-client-urls=unix://{_CLIENT_SOCKET}",
            # It elects itself, and needn't wait for others.
            "--heartbeat-interval=20",
            "--election-timeout=200",
        )
        with _run(self._programs.etcd, arguments, self._folder) as etcd:
            yield etcd
