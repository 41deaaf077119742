"""Build what measures the daemon's live kills."""

import time
from collections.abc import Callable
from datetime import datetime

from chaosd.api_client.cluster import ClusterClient
from chaosd.daemon.etcd_meter import EtcdMeter
from chaosd.daemon.wiring import Connection, run_in_background
from chaosd.kill.context import Context
from chaosd.measure.aftermath.watch import Aftermath
from chaosd.measure.callers.watch import CallerWatch
from chaosd.measure.kubernetes_api.meter import ApiMeter
from chaosd.measure.sampler import KillMeter
from chaosd.measure.traffic.victim_errors import RealTraffic
from chaosd.risks.cluster import name_owner


def install_instruments(
    context: Context, connection: Connection, *, sandbox: bool
) -> Callable[[], datetime]:
    """Fill in ``context.instruments``. Returns the step that measures the aftermath of kills."""
    api, own_pod, instruments = connection.api, connection.own_pod, context.instruments
    reads = ClusterClient(api)
    instruments.kill_meter = KillMeter(context, api, run_in_background, own_pod)
    instruments.etcd_meter = EtcdMeter(context, connection.etcd, run_in_background)
    # Outside the cluster, the address of an endpoint may be another machine's.
    if connection.in_cluster and not sandbox:
        instruments.api_meter = ApiMeter(
            context,
            reads,
            connection.etcd,
            connection.new_api_reader,
            run_in_background,
            time.sleep,
        )
    aftermath = Aftermath(context, reads, run_in_background)
    instruments.bystanders = aftermath
    instruments.callers = CallerWatch(context, api, run_in_background, name_owner, own_pod)
    real_traffic = RealTraffic(context, api, run_in_background)

    def measure_aftermath() -> datetime:
        if context.leading and not context.clock.doubt():
            real_traffic.count_due()
        return aftermath.step()

    return measure_aftermath
