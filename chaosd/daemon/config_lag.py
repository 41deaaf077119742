"""Whether the configuration that chaosd has loaded lags behind its ConfigMap.

The kubelet updates a mounted file up to two minutes late. Meanwhile the ConfigMap may have a
blackout that the file lacks, so nothing is killed until the two are the same.
"""

from datetime import datetime
from functools import partial

from chaosd.api_client.config_map import MountedConfigMap
from chaosd.calls import CallFailed, Forbidden
from chaosd.daemon.access import Access
from chaosd.interfaces import MountedFile
from chaosd.kill.context import Context
from chaosd.reasons import Code, Reason
from chaosd.victims.rights import config_map_permission, find_missing_permissions
from chaosd.victims.target import Right

_WATCH_SECONDS = 10.0


def read_lag(access: Access, config_map: MountedConfigMap, file: MountedFile) -> Reason | None:
    """Say why ``file`` may be out of date; None if it isn't, or if it comes from no ConfigMap."""
    try:
        source = config_map.find(file.path, partial(_may_read_own_pod, access))
    except CallFailed as error:
        return Reason(Code.UNREADABLE, f"can't read which ConfigMap chaosd's pod mounts: {error}")
    if source is None:
        return None
    try:
        wanted = config_map.read(source)
    except Forbidden:
        permission = config_map_permission(source.name, access.namespace)
        return Reason(Code.FORBIDDEN, permission.said(access.account))
    except CallFailed as error:
        return Reason(Code.UNREADABLE, f"can't read ConfigMap {source.name}: {error}")
    if wanted == file.content:
        return None
    detail = f"ConfigMap {source.name} has a change that has not reached chaosd's pod yet"
    return Reason(Code.CONFIGURATION_CHANGED, detail)


def _may_read_own_pod(access: Access) -> bool:
    why = "finding its ConfigMap"
    permission = Right("pods", ("get",), why, namespace=access.namespace, name=access.pod)
    return not find_missing_permissions(access.api, [permission])


class LagWatch:
    """Compares the two between attempts too, for the status, the metrics and the log."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._logged: Code | None = None

    def step(self) -> datetime:
        """Compare them, and log what has changed. Returns when to do so again."""
        context = self._context
        lag = context.compare_config_map(context.reload())
        if lag and lag.code is not self._logged:
            event = "the configuration may be out of date: nothing new is killed"
            context.report.noted(event, why=lag.detail)
        self._logged = lag.code if lag else None
        return context.after(_WATCH_SECONDS)
