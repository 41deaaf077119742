"""The real descheduler, with the default policy of its chart."""

from collections.abc import Sequence

import yaml

from tests.neighbours.cluster import DESCHEDULER, PATIENCE, Cluster
from tests.neighbours.modules import find_module
from tests.support.waiting import until

_INTERVAL = "5s"
"""The chart runs it every two minutes."""
_END_OF_CYCLE = "Number of evictions/requests"


class Descheduler:
    """Runs from :meth:`start` until the cluster ends."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        chart = find_module(DESCHEDULER) / "charts" / "descheduler"
        self._values = yaml.safe_load((chart / "values.yaml").read_text())

    def start(self, excluded_taints: Sequence[str] = ()) -> None:
        policy = self._values["deschedulerPolicy"]
        if excluded_taints:
            plugins = {plugin["name"]: plugin for plugin in policy["profiles"][0]["pluginConfig"]}
            plugins["RemovePodsViolatingNodeTaints"]["args"] = {"excludedTaints": excluded_taints}
        version = self._values["deschedulerPolicyAPIVersion"]
        file = self._cluster.folder / "descheduler.yaml"
        file.write_text(yaml.dump({"apiVersion": version, "kind": "DeschedulerPolicy", **policy}))
        plane = self._cluster.plane
        plane.run(
            DESCHEDULER,
            f"--kubeconfig={plane.kubeconfig_of(DESCHEDULER)}",
            f"--policy-config-file={file}",
            f"--descheduling-interval={_INTERVAL}",
            f"--v={self._values['cmdOptions']['v']}",
        )
        until(self._count_cycles, lambda: plane.log(DESCHEDULER), PATIENCE)

    def wait_for_cycles(self, count: int) -> None:
        """Wait until so many cycles have both begun and ended."""
        wanted = self._count_cycles() + count + 1
        plane = self._cluster.plane
        until(lambda: self._count_cycles() >= wanted, lambda: plane.log(DESCHEDULER), PATIENCE)

    def describe_evictions(self) -> str:
        """Its log lines about evictions, which name the plugin that asked for each."""
        lines = self._cluster.plane.output(DESCHEDULER).splitlines()
        return "\n".join(line for line in lines if '"Evicted pod"' in line)

    def _count_cycles(self) -> int:
        return self._cluster.plane.output(DESCHEDULER).count(_END_OF_CYCLE)
