"""Check one backup, from its digest to its contents, and leave nothing of it behind.

``etcdutl`` alone isn't enough: ``snapshot status`` passes damaged backups, and ``snapshot restore``
passes empty ones. So etcd is started on the restored data, and asked what it holds.
"""

import errno
import shutil
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager
from datetime import datetime, timedelta
from pathlib import Path
from threading import Thread

from msgspec import Struct
from msgspec.structs import replace

from chaosd.duration import render
from chaosd.http import Deadline, describe_os_error
from chaosd.restore.contents import Contents, read_contents
from chaosd.restore.file import SnapshotInspector, find_newest, read_unpacked
from chaosd.restore.programs import Programs, ScratchMember
from chaosd.restore.signals import hold_signals, interrupt_on_signals
from chaosd.text import one_line, several
from chaosd.victims.etcd.drill.result import CheckFailed, DrillResult, Outcome
from chaosd.victims.etcd.drill.status import CLOCK_SLACK


class Request(Struct, frozen=True, kw_only=True):
    """Which backup to check, and what to expect of it.

    ``path`` is a file, or a folder in which the glob ``pattern`` chooses. ``cluster_uid`` is None
    if it is unknown. ``work_dir`` is by default the system's folder for temporary files.
    """

    path: Path
    pattern: str = "*"
    cluster_uid: str | None = None
    prefix: str = "/registry"
    max_age: timedelta | None = None
    allow_unverified: bool = False
    work_dir: Path | None = None
    timeout: timedelta = timedelta(minutes=10)


def check_backup(
    request: Request, find_programs: Callable[[], Programs], now: Callable[[], datetime]
) -> DrillResult:
    """Check the backup. Every failure is a result, and so is a signal. Main thread only."""
    check = _Check(request, DrillResult(False, Outcome.UNKNOWN, "", now()))
    try:
        with interrupt_on_signals(), _private_folder(request.work_dir) as folder:
            contents = check.run(folder, find_programs)
        outcome, detail = judge_contents(contents, request, now())
    except CheckFailed as failure:
        outcome = failure.outcome
        detail = str(failure)
    except OSError as error:
        is_full = error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
        outcome = Outcome.NO_SPACE if is_full else Outcome.UNREADABLE
        detail = f"The backup can't be copied for the restore ({describe_os_error(error)})."
    except KeyboardInterrupt:
        outcome = Outcome.INTERRUPTED
        detail = "The check was interrupted, so it says nothing about the backup."
    passed = outcome is Outcome.GOOD or (outcome is Outcome.UNVERIFIED and request.allow_unverified)
    return replace(check.known, passed=passed, outcome=outcome, detail=one_line(detail), at=now())


def judge_contents(contents: Contents, request: Request, now: datetime) -> tuple[Outcome, str]:
    """Whether a backup that has started is the one that you would want to restore."""
    uid = contents.cluster_uid
    age = None if contents.data_at is None else now - contents.data_at
    if contents.keys == 0:
        return Outcome.EMPTY, "The backup restores, but it holds no keys."
    if not contents.has_namespace:
        return Outcome.NOT_KUBERNETES, (
            f"The backup holds {several(contents.keys, 'key')}, but no namespace kube-system under"
            f" {request.prefix}. It is from another etcd, or the API server uses another prefix."
        )
    if uid and request.cluster_uid and uid != request.cluster_uid:
        return Outcome.OTHER_CLUSTER, (
            f"The backup is from another cluster. The UID of kube-system is {uid} in the backup,"
            f" and {request.cluster_uid} in this cluster."
        )
    if age is not None and request.max_age and age > request.max_age:
        limit = render(request.max_age)
        return Outcome.TOO_OLD, f"The backup's data is {render(age)} old, and the limit is {limit}."
    doubt = _doubt_identity(contents, request)
    is_age_known = age is not None and age >= -CLOCK_SLACK
    is_verified = doubt is None and (is_age_known or request.max_age is None)
    sentences = ("The backup restores and starts.", doubt or "It is this cluster's.", _tell(age))
    return Outcome.GOOD if is_verified else Outcome.UNVERIFIED, " ".join(sentences)


def _doubt_identity(contents: Contents, request: Request) -> str | None:
    if contents.is_encrypted:
        return "Its namespaces are encrypted, so its cluster is unknown."
    if contents.cluster_uid is None:
        return "Its namespace kube-system can't be decoded, so its cluster is unknown."
    if request.cluster_uid is None:
        return "There is no UID of a cluster to compare it with."
    return None


def _tell(age: timedelta | None) -> str:
    if age is None:
        return "Its age is unknown, because it has no readable Lease in kube-system."
    if age < -CLOCK_SLACK:
        return f"Its age is unknown, because its newest Lease is {render(-age)} in the future."
    return f"Its data was {render(max(age, timedelta(0)))} old when it was checked."


class _Check:
    """The steps that touch the backup. ``known`` collects what they find out."""

    def __init__(self, request: Request, known: DrillResult) -> None:
        self.known = known
        self._request = request
        self._deadline = Deadline(request.timeout.total_seconds())

    def run(self, folder: Path, find_programs: Callable[[], Programs]) -> Contents:
        request = self._request
        programs = find_programs()
        backup = self._read_in_time(lambda: find_newest(request.path, request.pattern))
        self.known = replace(self.known, file=one_line(str(backup)))
        snapshot = folder / "snapshot.db"
        self._copy(backup, snapshot)
        member = ScratchMember(programs, folder)
        member.restore(snapshot, self._deadline)
        snapshot.unlink()
        with member.start() as etcd:
            contents = read_contents(member, etcd, request.prefix, self._deadline)
        self.known = replace(
            self.known,
            keys=contents.keys,
            revision=contents.revision,
            cluster_uid=contents.cluster_uid,
            data_at=contents.data_at,
        )
        return contents

    def _copy(self, backup: Path, snapshot: Path) -> None:
        """etcdutl gets the very bytes that were checked, even if the backup is rotated away."""
        inspector = SnapshotInspector()
        pieces = read_unpacked(backup)
        with snapshot.open("xb") as copy:
            while piece := self._read_in_time(lambda: next(pieces, None)):
                inspector.feed(piece)
                copy.write(piece)
        self.known = replace(self.known, bytes=inspector.size)
        inspector.finish()

    def _read_in_time[T](self, read: Callable[[], T]) -> T:
        """Read on another thread, because a network file system can hang for ever."""
        future: Future[T] = Future()

        def run() -> None:
            try:
                future.set_result(read())
            except Exception as error:  # noqa: BLE001 - raised again by result()
                future.set_exception(error)

        if self._deadline.left > 0:
            Thread(target=run, name="chaosd-drill", daemon=True).start()
        try:
            return future.result(max(self._deadline.left, 0))
        except TimeoutError:
            raise CheckFailed(Outcome.TIMED_OUT, "The backup could not be read in time.") from None


@contextmanager
def _private_folder(parent: Path | None) -> Iterator[Path]:
    """A folder that only this user can enter, until the end of the block."""
    with ExitStack() as stack:
        with hold_signals():
            folder = Path(tempfile.mkdtemp(prefix="chaosd-drill-", dir=parent)).absolute()
            stack.callback(_remove, folder)
        yield folder


def _remove(folder: Path) -> None:
    try:
        with hold_signals():
            shutil.rmtree(folder)
    except OSError as error:
        why = describe_os_error(error)
        detail = f"Delete {folder}, which may hold every Secret. chaosd could not ({why})."
        raise CheckFailed(Outcome.UNREADABLE, detail) from None
