"""When the alerts about declared etcd clusters fire, and when they don't."""

from tests.tools.monitoring.rules import Case, Fires

MAIN = {"etcd": "main"}
UNHEALTHY = 'etcd_members{etcd="main", state="unhealthy", pod="a"}'
MARGIN = 'etcd_quorum_margin{etcd="main"}'
SEEN = 'etcd_seen_timestamp_seconds{etcd="main"}'
AGE = 'etcd_backup_age_seconds{etcd="main"}'
MAX_AGE = 'etcd_backup_max_age_seconds{etcd="main"}'
FAILING = 'etcd_snapshot_failing{etcd="main"}'

TOO_OLD = Fires(
    "The newest backup of etcd cluster main is too old",
    "The newest backup of etcd cluster main is older than backup.maxAge, or its age is unknown. "
    "chaosd kills none of its members meanwhile.",
    MAIN,
)
QUORUM_LOST = Fires(
    "etcd cluster main has lost its quorum",
    "Too few members of etcd cluster main answer, so it accepts no writes. If it is "
    "the etcd of Kubernetes, the API server fails too.",
    MAIN,
)

ETCD_CASES: tuple[Case, ...] = (
    Case(
        "one of three",
        "ChaosdEtcdUnhealthy",
        {UNHEALTHY: "0x2 1x30", 'etcd_members{etcd="main", state="healthy", pod="a"}': "2x40"},
        "20m",
        Fires(
            "A member of etcd cluster main is unhealthy",
            "1 voter(s) of etcd cluster main have not answered for 15 minutes. chaosd kills "
            "none of its members meanwhile.",
            MAIN,
        ),
    ),
    Case(
        "two of three",
        "ChaosdEtcdQuorumLost",
        {MARGIN: "1x8 -1x40"},
        "3m",
        QUORUM_LOST,
        "15s",
    ),
    Case("an election", "ChaosdEtcdQuorumLost", {MARGIN: "1x8 -2 1x40"}, "3m", None, "15s"),
    Case(
        "seen by one process",
        "ChaosdEtcdQuorumLost",
        {'etcd_quorum_margin{etcd="main", pod="a"}': "-1x40", MARGIN: "1x40"},
        "3m",
        None,
        "15s",
    ),
    Case(
        "all at once",
        "ChaosdEtcdQuorumLost",
        {SEEN: "15+15x8 120x40", "ledger_usable": "1x60"},
        "4m",
        QUORUM_LOST,
        "15s",
    ),
    Case(
        "the API server is away",
        "ChaosdEtcdQuorumLost",
        {SEEN: "15+15x8 120x40", "ledger_usable": "1x8 0x50"},
        "4m",
        None,
        "15s",
    ),
    Case("never seen", "ChaosdEtcdQuorumLost", {SEEN: "0x60"}, "10m", None, "15s"),
    Case(
        "the quorum is lost",
        "ChaosdEtcdUnhealthy",
        {UNHEALTHY: "0x2 2x30", MARGIN: "1x2 -1x30"},
        "20m",
    ),
    Case("a restart", "ChaosdEtcdUnhealthy", {UNHEALTHY: "0x2 1x9 0x30"}, "20m"),
    Case(
        "none to lose",
        "ChaosdEtcdNoMargin",
        {MARGIN: "1x2 0x90"},
        "70m",
        Fires(
            "etcd cluster main can't lose a member",
            "For an hour, etcd cluster main has been one failure away from "
            "losing its quorum. The next failure may stop it. chaosd kills none of its "
            "members.",
            MAIN,
        ),
    ),
    Case(
        "one is unhealthy",
        "ChaosdEtcdNoMargin",
        {MARGIN: "1x2 0x90", UNHEALTHY: "0x2 1x90"},
        "80m",
    ),
    Case("one to lose", "ChaosdEtcdNoMargin", {MARGIN: "0x30 1x90"}, "70m"),
    Case(
        "never",
        "ChaosdEtcdUnseen",
        {SEEN: "0x30"},
        "25m",
        Fires(
            "No member of etcd cluster main answers chaosd",
            "No member of etcd cluster main has answered chaosd for 10 minutes. chaosd kills "
            "none of them, and nothing that could take one down.",
            MAIN,
        ),
    ),
    Case("just now", "ChaosdEtcdUnseen", {SEEN: "0+60x60"}, "50m"),
    Case("old", "ChaosdEtcdBackupOld", {AGE: "90000+60x40", MAX_AGE: "86400x40"}, "20m", TOO_OLD),
    Case("of unknown age", "ChaosdEtcdBackupOld", {MAX_AGE: "86400x40"}, "20m", TOO_OLD),
    Case("fresh", "ChaosdEtcdBackupOld", {AGE: "0+60x40", MAX_AGE: "86400x40"}, "30m"),
    Case(
        "once unknown", "ChaosdEtcdBackupOld", {AGE: "5x2 stale _x8 5x30", MAX_AGE: "60x40"}, "19m"
    ),
    Case(
        "again and again",
        "ChaosdEtcdSnapshotFailing",
        {FAILING: "0x2 1x40"},
        "20m",
        Fires(
            "Snapshots of etcd cluster main fail",
            "For 15 minutes, chaosd could not read a valid snapshot of etcd cluster main. Its "
            "backups may fail too. chaosd kills none of its members meanwhile.",
            MAIN,
        ),
    ),
    Case("once", "ChaosdEtcdSnapshotFailing", {FAILING: "0x2 1x6 0x40"}, "20m"),
)

DRILL = "ChaosdRestoreDrillFailing"
ETCD_CASES += (
    Case(
        "it stays failed",
        DRILL,
        {"restore_drill_passing": "1x2 0x40"},
        "20m",
        Fires(
            "The etcd restore drill has not passed",
            "The newest etcd backup failed the restore drill, or there is no recent result. You "
            "may be unable to restore this cluster. `chaosd status` says why.",
            {},
        ),
    ),
    Case("it passes again", DRILL, {"restore_drill_passing": "1x2 0x10 1x40"}, "20m"),
    Case(
        "one process can't read it",
        DRILL,
        {'restore_drill_passing{pod="a"}': "0x40", 'restore_drill_passing{pod="b"}': "1x40"},
        "20m",
    ),
    Case("there is no drill", DRILL, {"leader": "1x40"}, "20m"),
)
