"""The dashboard row for declared etcd clusters: quorum, the impact of kills, and backups."""

from tools.monitoring.build import (
    BLUE,
    GREY,
    ORANGE,
    RED,
    TRANSPARENT,
    Column,
    PanelInfo,
    Query,
    Row,
    bar_chart,
    line_chart,
    ranked_bars,
    table_panel,
    threshold_chart,
)
from tools.monitoring.promql import CLUSTER, aggregate, counter_increase, selector

_MARGIN = PanelInfo(
    "etcd: quorum margin",
    "How many healthy voters each cluster could lose now and still work. A kill needs 1. At 0 "
    "(orange) the next failure stops all writes; below 0 (red) the quorum is lost: "
    "docs/runbooks/ChaosdEtcdQuorumLost.md.",
    width=8,
)
_MEMBERS = PanelInfo(
    "etcd: members by state",
    "Voters that answer (healthy) or don't (unhealthy), and learners. While one is unhealthy, no "
    "member is killed. If that lasts longer than a restart, check that member, its disk and its "
    "certificates. See docs/runbooks/ChaosdEtcdUnhealthy.md.",
    width=8,
)
_ALARMS = PanelInfo(
    "etcd: alarms",
    "Members that raise an alarm; no member is killed meanwhile. NOSPACE: the database is at its "
    "quota and takes no writes; compact, defragment, then `etcdctl alarm disarm`. CORRUPT: a "
    "member's data differs; replace that member.",
    width=8,
)
_LEADERLESS = PanelInfo(
    "etcd: time without a leader after a kill",
    "How long a cluster had no leader after a kill (90th percentile over the last day). After a "
    "leader was killed, one or two election timeouts (1 s by default) are normal. If it is "
    "longer, look for slow disks or a slow network.",
    width=8,
)
_GAPS = PanelInfo(
    "etcd: read gap after a kill",
    "The longest time in which a client with failover got no answer to a linearizable read (90th "
    "percentile of kills over the last day). Your clients need longer timeouts than this, or "
    "retries.",
    width=8,
)
_API_STALLS = PanelInfo(
    "Kubernetes API: stall of reads after a kill",
    "How long the API servers on other nodes answered no read, after a kill of the cluster's own "
    "etcd or of an API server (average over the last day). At 10 s controllers give up their "
    "Leases, and the result is NOT SURVIVED. Writes aren't tested, and can hang for longer. See "
    "docs/etcd.md.",
    width=24,
    height=6,
)
_CHANGES = PanelInfo(
    "etcd: leader changes",
    "How often the leader changed, for whatever reason. If that happens often without kills, look"
    " for a slow disk (fsync times) or a slow network.",
    width=8,
)
_DATABASE = PanelInfo(
    "etcd: database size",
    "Size of each member's database. At the quota (2 GiB by default) the cluster accepts no more "
    "writes: compact and defragment before that, or raise --quota-backend-bytes.",
    width=8,
)
_BACKUPS = PanelInfo(
    "etcd: age of the newest backup",
    "How old the newest backup is, and how old it may be (`backup.maxAge`). While it is older, or"
    " its age is unknown, no member is killed. The log says why an age is unknown. See "
    "docs/runbooks/ChaosdEtcdBackupOld.md.",
    width=8,
)
_FAILING = PanelInfo(
    "etcd: snapshot checks failing",
    "1 while the newest snapshot check (`snapshotCheck`) failed. No member is killed meanwhile, "
    "and your own backups may fail too. See docs/runbooks/ChaosdEtcdSnapshotFailing.md.",
    width=8,
)
_DRILL = PanelInfo(
    "etcd: restore drill passing",
    "1 while the newest backup passed the restore drill, and that result is recent. "
    "`chaosd status` says why it didn't. See docs/runbooks/ChaosdRestoreDrillFailing.md.",
    width=12,
)
_DRILL_AGES = PanelInfo(
    "etcd: age of the restore drill",
    "How long ago the restore drill last reported, and how old the data in that backup is now. If "
    "both only grow, its CronJob doesn't run.",
    width=12,
)
_SEEN = PanelInfo(
    "etcd: last seen and checked",
    "When members of each cluster last answered, and its newest good snapshot. If the last answer"
    " was minutes ago, see docs/runbooks/ChaosdEtcdUnseen.md.",
    width=24,
    height=5,
)


def _by_cluster(operator: str, name: str, legend: str = "{{etcd}}", extra_label: str = "") -> Query:
    """Aggregate a gauge for each etcd cluster. Every chaosd process reports its own view."""
    return Query(
        aggregate(operator, ", ".join(filter(None, ("etcd", extra_label))), name, CLUSTER), legend
    )


def _p90(name: str) -> Query:
    buckets = f"sum by (le, etcd) (increase({selector(f'{name}_bucket')}[1d]))"
    return Query(f"histogram_quantile(0.9, {buckets})", "{{etcd}}")


def _mean_by_policy(name: str) -> Query:
    total, count = (
        f"sum by (policy) (increase({selector(f'{name}_{part}')}[1d]))" for part in ("sum", "count")
    )
    return Query(f"{total} / ({count} > 0)", "{{policy}}")


def _max_by_cluster(name: str) -> str:
    return aggregate("max", "etcd", name, CLUSTER)


def _age(name: str, legend: str) -> Query:
    return Query(f"time() - max({selector(name, CLUSTER)})", legend)


def _time_column(title: str, name: str) -> Column:
    return Column(title, f"1000 * {_max_by_cluster(name)}", "dateTimeFromNow")


ETCD = Row(
    "etcd",
    (
        threshold_chart(
            _MARGIN,
            _by_cluster("min", "etcd_quorum_margin"),
            areas=((None, RED), (-0.5, ORANGE), (0.5, TRANSPARENT)),
        ),
        line_chart(
            _MEMBERS,
            _by_cluster("max", "etcd_members", "{{etcd}} {{state}}", "state"),
            colours={" healthy$": BLUE, "unhealthy$": RED, "learner$": GREY},
            stepped=True,
        ),
        ranked_bars(_ALARMS, _by_cluster("max", "etcd_alarms", "{{etcd}} {{alarm}}", "alarm"), RED),
        line_chart(_LEADERLESS, _p90("etcd_leaderless_seconds"), unit="s"),
        line_chart(_GAPS, _p90("etcd_read_gap_seconds"), unit="s"),
        bar_chart(
            _CHANGES,
            Query(counter_increase("etcd", selector("etcd_leader_changes_total")), "{{etcd}}"),
        ),
        line_chart(_API_STALLS, _mean_by_policy("kubernetes_api_stall_seconds"), unit="s"),
        line_chart(
            _DATABASE,
            _by_cluster("max", "etcd_database_bytes", "{{etcd}} {{member}}", "member"),
            unit="bytes",
        ),
        line_chart(
            _BACKUPS,
            _by_cluster("max", "etcd_backup_age_seconds"),
            _by_cluster("max", "etcd_backup_max_age_seconds", "{{etcd}}: at most"),
            colours={"at most$": GREY},
            unit="s",
        ),
        line_chart(
            _FAILING, _by_cluster("max", "etcd_snapshot_failing"), colours={".+": RED}, stepped=True
        ),
        line_chart(
            _DRILL,
            Query(f"max({selector('restore_drill_passing', CLUSTER)})", "passing"),
            colours={"passing": BLUE},
            stepped=True,
        ),
        line_chart(
            _DRILL_AGES,
            _age("restore_drill_timestamp_seconds", "last result"),
            _age("restore_drill_data_timestamp_seconds", "its data"),
            colours={"last result": BLUE, "its data": GREY},
            unit="s",
        ),
        table_panel(
            _SEEN,
            "etcd",
            _time_column("Last seen", "etcd_seen_timestamp_seconds"),
            _time_column("Last good snapshot", "etcd_snapshot_success_timestamp_seconds"),
            Column("Snapshot size", _max_by_cluster("etcd_snapshot_bytes"), "bytes"),
            Column("Snapshot time", _max_by_cluster("etcd_snapshot_seconds"), "s"),
        ),
    ),
    collapsed=True,
)
