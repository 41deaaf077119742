"""What a kill needs from the process around it: a clock, the configuration file and Events."""

from datetime import datetime
from typing import Protocol

from msgspec import Struct

from chaosd.config.model import Configuration


class Clock(Protocol):
    """Tells the API server's time.

    It is the only clock that a process uses, whatever its machine's clock says.
    """

    def now(self) -> datetime:
        """The API server's time, aware, UTC."""

    def doubt(self) -> str | None:
        """Say why the API server's time can't be trusted; None if it can.

        While it can't, nothing starts or is judged.
        """

    def boot(self) -> float:
        """Read CLOCK_BOOTTIME: seconds that never jump, and go on while the machine sleeps."""


class MountedFile(Struct, frozen=True):
    """A file that the kubelet keeps up to date, and what was read from it."""

    path: str
    content: bytes


class Loaded(Struct, frozen=True):
    """The state of the configuration file."""

    configuration: Configuration | None
    """The newest valid configuration; None if there has been none yet."""
    problems: tuple[str, ...] = ()
    """The errors in the file as it is now. While there are any, nothing new is killed."""
    fingerprint: str = ""
    mounted: MountedFile | None = None
    """None unless the file was read from a volume such as a ConfigMap's."""


class Settings(Protocol):
    """Loads the configuration file."""

    def load(self) -> Loaded:
        """Read the file again if it may have changed."""


class KubeEvent(Struct, frozen=True):
    """A Kubernetes Event, which people see with ``kubectl describe``.

    It is created once per ``name``. ``kind``, ``namespace``, ``object_name``, ``uid`` and
    ``api_version`` name the object that it is about.
    """

    name: str
    kind: str
    namespace: str
    object_name: str
    reason: str
    message: str
    at: datetime
    uid: str = ""
    api_version: str = "v1"
    warning: bool = False
