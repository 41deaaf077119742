"""Create Kubernetes Events."""

from datetime import UTC

from chaosd.api_client import resources
from chaosd.api_client.api import Api
from chaosd.calls import Conflict
from chaosd.interfaces import KubeEvent
from chaosd.k8s.meta import Object
from chaosd.text import one_line

COMPONENT = "chaosd"
DEFAULT_NAMESPACE = "default"
_MAX_MESSAGE_LENGTH = 1024


class KubeEvents:
    """Creates core/v1 Events. ``instance`` is the name of this pod."""

    def __init__(self, api: Api, instance: str = "") -> None:
        self._api = api
        self._instance = instance

    def make(self, notice: KubeEvent) -> None:
        """Create the Event, unless one with its name exists.

        kubectl finds Events by the involved object's kind, namespace, name and UID.
        """
        namespace = notice.namespace or DEFAULT_NAMESPACE
        at = notice.at.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")  # as meta/v1 Time is written
        event = {
            "apiVersion": resources.EVENTS.api_version,
            "kind": resources.EVENTS.kind,
            "metadata": {"name": notice.name, "namespace": namespace},
            "involvedObject": {
                "apiVersion": notice.api_version,
                "kind": notice.kind,
                "namespace": notice.namespace,
                "name": notice.object_name,
                "uid": notice.uid,
            },
            "type": "Warning" if notice.warning else "Normal",
            "reason": notice.reason,
            "message": one_line(notice.message[:_MAX_MESSAGE_LENGTH]),
            "firstTimestamp": at,
            "lastTimestamp": at,
            "count": 1,
            "source": {"component": COMPONENT},
            "reportingComponent": COMPONENT,
            "reportingInstance": self._instance,
        }
        try:
            self._api.create(resources.EVENTS, namespace, event, Object)
        except Conflict as error:
            if error.reason != "AlreadyExists":
                raise
