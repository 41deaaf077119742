"""What ``chaosd check`` says about the declared etcd clusters, from the configuration alone."""

from collections.abc import Iterator

from chaosd.config.model import NO_NODE, Action, Configuration, EtcdCluster
from chaosd.duration import render


def etcd_advice(configuration: Configuration) -> Iterator[str]:
    """Notes on what may surprise people about the declared clusters."""
    for cluster in configuration.etcd:
        for sentence in _advise(configuration, cluster):
            yield f"etcd {cluster.name}: {sentence}"


def _advise(configuration: Configuration, cluster: EtcdCluster) -> Iterator[str]:
    policies = [policy for policy in configuration.policies if cluster.name in policy.clusters]
    if any(policy.action is Action.KILL for policy in policies):
        if cluster.nodes == NO_NODE:
            yield "its members run on no node, so they can transfer leadership, but not be killed."
        elif configuration.helper is None:
            yield (
                "there is no helper, so only members that are pods with a PersistentVolumeClaim"
                " can be killed: no static pods, and no processes on nodes."
            )
    urls = (cluster.pods.scheme,) if cluster.pods else cluster.endpoints
    if cluster.auth and any(url.partition(":")[0] == "http" for url in urls):
        yield f"the password of {cluster.auth.username} is sent unencrypted: use https."
    if backup := cluster.backup:
        source = backup.file or f"Prometheus at {backup.prometheus}"
        limit = f"at most {render(backup.max_age)} old"
        yield f"no member is taken down unless the newest backup, by {source}, is {limit}."
    if cluster.snapshot_check:
        interval = f"one every {render(cluster.snapshot_check)}"
        yield f"no member is taken down unless the last snapshot check passed ({interval})."
