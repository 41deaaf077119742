"""An HTTP client for simulations, whose servers exist only in the configuration."""

from typing import Never, override

from chaosd.calls import NotSent
from chaosd.http import Client


class OfflineClient(Client):
    """Sends nothing, and fails as if no server could be reached."""

    @override
    def send(self, *args: object, **kwargs: object) -> Never:
        raise NotSent("the simulation has no network")
