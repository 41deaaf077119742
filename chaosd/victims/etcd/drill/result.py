"""What a check of one backup found out."""

from datetime import datetime
from enum import StrEnum

from msgspec import Struct


class Outcome(StrEnum):
    """The answer about a backup. docs/result-reference.md#restore-drills explains each."""

    GOOD = "good"
    UNVERIFIED = "unverified"
    # the backup is bad
    NO_BACKUP = "noBackup"
    NOT_A_SNAPSHOT = "notASnapshot"
    TRUNCATED = "truncated"
    CORRUPTED = "corrupted"
    NO_DIGEST = "noDigest"
    RESTORE_FAILED = "restoreFailed"
    START_FAILED = "startFailed"
    EMPTY = "empty"
    NOT_KUBERNETES = "notKubernetes"
    OTHER_CLUSTER = "otherCluster"
    TOO_OLD = "tooOld"
    # the check could not be done
    UNREADABLE = "unreadable"
    NO_PROGRAM = "noProgram"
    NO_SPACE = "noSpace"
    TIMED_OUT = "timedOut"
    INTERRUPTED = "interrupted"
    # only the daemon and `chaosd status` say these
    NEVER_RAN = "neverRan"
    UNFINISHED = "unfinished"
    STALE = "stale"
    UNKNOWN = "unknown"


class CheckFailed(Exception):
    """Ends a check early. The message is a sentence that quotes nothing from the backup."""

    def __init__(self, outcome: Outcome, detail: str) -> None:
        super().__init__(detail)
        self.outcome = outcome


class DrillResult(Struct, frozen=True, rename="camel"):
    """The result of a check that ended ``at`` that time. None means that it wasn't found out.

    ``bytes`` is the snapshot's size without compression. ``cluster_uid`` is the UID of kube-system
    in the backup, and ``data_at`` the time of its data.
    """

    passed: bool
    outcome: Outcome
    detail: str
    at: datetime
    file: str | None = None
    bytes: int | None = None
    keys: int | None = None
    revision: int | None = None
    cluster_uid: str | None = None
    data_at: datetime | None = None
