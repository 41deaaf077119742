"""The chart's CronJob restores a backup on a real kubelet, and the daemon reports its result."""

import json
from datetime import UTC, datetime

import pytest

from tests.e2e.cluster import PATIENCE, Cluster
from tests.e2e.manifests import HOSTNAME, Json, bare_pod
from tests.e2e.release import Release
from tests.support.waiting import until

SECRET = "the-password-in-the-backup"
# The cluster's own etcd is newer than the workloads' image, so the backup is made by hand.
_BACK_UP = """
set -e
etcd --data-dir=/tmp/etcd --logger=zap --log-level=error &
until etcdctl put /registry/namespaces/kube-system "$0"; do sleep 1; done
etcdctl put /registry/leases/kube-system/kube-scheduler "$1"
etcdctl put /registry/secrets/shop/db "$2"
etcdctl snapshot save /backups/.new
chmod 644 /backups/.new
mv /backups/.new /backups/good.db
wait
"""
_DAMAGE = 'LC_ALL=C sed "s/$0/$1/" /backups/good.db > /backups/damaged.db'


def back_up(cluster: Cluster, chaosd: Release, node: str) -> Json:
    """Start a pod that writes a backup on the node, and return the volume that has it."""
    uid = cluster.get("/api/v1/namespaces/kube-system")["metadata"]["uid"]
    namespace = json.dumps({"metadata": {"uid": uid}})
    lease = json.dumps({"spec": {"renewTime": datetime.now(UTC).isoformat()}})
    command = ("sh", "-c", _BACK_UP, namespace, lease, SECRET)
    pod = bare_pod("backup", cluster.workload_image, command, node)
    volume = {"hostPath": {"path": f"/run/{chaosd.shop}", "type": "DirectoryOrCreate"}}
    pod["spec"]["volumes"] = [{"name": "backups", **volume}]
    pod["spec"]["containers"][0] |= {
        "volumeMounts": [{"name": "backups", "mountPath": "/backups"}],
        "readinessProbe": {"exec": {"command": ["ls", "/backups/good.db"]}, "periodSeconds": 2},
    }
    cluster.apply(chaosd.shop, [pod])
    cluster.ready_pods(chaosd.shop, "app=backup", 1)
    return volume


def run_drill(chaosd: Release, name: str) -> tuple[str, Json]:
    """Run the CronJob once. Returns how its Job ended, and what `chaosd status` then says."""
    chaosd.kubectl("create", "job", name, "--from=cronjob/chaosd-restore-drill")

    def read_end() -> str | None:
        job = chaosd.cluster.get(f"/apis/batch/v1/namespaces/{chaosd.namespace}/jobs/{name}")
        types = (condition["type"] for condition in job["status"].get("conditions", ()))
        return next((end for end in types if end in ("Complete", "Failed")), None)

    end = until(read_end, lambda: chaosd.kubectl("describe", "pods"), PATIENCE)
    log = chaosd.kubectl("logs", f"job/{name}", "--all-containers", "--ignore-errors")
    print(log)
    assert SECRET not in log.lower()
    return end, chaosd.ask("status")["restoreDrill"]


@pytest.mark.full
def test_a_good_backup_passes_and_a_damaged_one_fails(cluster: Cluster, chaosd: Release) -> None:
    node = cluster.steady_nodes[0]
    drill = {
        "enabled": True,
        "etcdImage": cluster.workload_image,
        "volume": back_up(cluster, chaosd, node),
        "schedule": "0 0 29 2 *",
        "nodeSelector": {HOSTNAME: node},
    }
    chaosd.install(None, f"--set-json=restoreDrill={json.dumps(drill)}")
    assert chaosd.ask("status")["restoreDrill"]["outcome"] == "neverRan"

    end, status = run_drill(chaosd, "good")
    assert (end, status["passed"], status["outcome"]) == ("Complete", True, "good")

    damage = ("sh", "-c", _DAMAGE, SECRET, SECRET.upper())
    cluster.kubectl("-n", chaosd.shop, "exec", "backup", "--", *damage)
    end, status = run_drill(chaosd, "damaged")
    assert (end, status["passed"], status["outcome"]) == ("Failed", False, "corrupted")
