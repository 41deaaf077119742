"""The last check of a workload whose generation can't be compared."""

from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Victim
from chaosd.victims.pod.rollout import recheck_spec
from tests.support import scenarios
from tests.support.intents import reserved
from tests.support.lab import Lab


def rechecked(lab, workload):
    victim = Victim("shop", "pod", "uid", "1", "node")
    intent, _ = reserved(victim, lab.clock.now(), workload=workload, generation=1)
    current = lab.reads.workload(WorkloadKey.parse(workload))
    return [str(reason) for reason in recheck_spec(lab.reads, intent, current)]


def test_earlier_edits_of_a_cron_job_do_not_stop_the_kill():
    """The intent has the generation of the Job, which is unrelated to that of the CronJob."""
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.cron_job(cluster, "shop", "report")
    with lab.cluster.edit("cronjobs.batch", "shop", "report") as item:
        item["metadata"]["generation"] = 7
    assert rechecked(lab, "shop/CronJob/report") == []
