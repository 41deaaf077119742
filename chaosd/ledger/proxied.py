"""Whether a check's tries got past a proxy, and which container a fault hit."""

from msgspec import Struct

from chaosd.text import OpenEnum


class Reach(OpenEnum):
    """Whether the tries of a Service reached the application behind its proxy."""

    SHOWN = "shown"
    """The request failed while the application was frozen, dead or cut off."""
    TRUSTED = "trusted"
    """It should reach the application, but this kill could not show that."""
    NOT_ASKED = "notAsked"
    """chaosd knows such a request, but the policy asks only for connections."""
    NO_REQUEST = "noRequest"
    """chaosd knows no such request, or its answer before the kill was not 2xx."""
    UNCLEAR = "unclear"
    """The application was hit, and the request was neither seen to fail nor refuted."""
    REFUTED = "refuted"
    """The victim answered the request while its application was frozen or dead."""
    DISCREDITED = "discredited"
    """Another kill has refuted the same request."""


class Proxied(Struct, frozen=True, omit_defaults=True, gc=False):
    """The proxy between a Service check and the application."""

    reach: Reach = Reach.NO_REQUEST
    container: str | None = None
    """Its container; None if the only proxy is a mesh's."""
    request: str | None = None
    """A hash of the request that should reach the application, to compare kills."""
    is_outside_mesh: bool = False
    """Whether the pod is in a mesh, and chaosd is not."""
    only_relays_tcp: bool = False
    """Whether the pod's mesh leaves a gRPC channel on the pod that it has."""
    balances_calls: bool = False
    """Whether the proxy counts as choosing a pod for each call. Set on reading, never stored."""

    @property
    def is_proof(self) -> bool:
        """Whether a pass says something about the application."""
        return self.reach in (Reach.SHOWN, Reach.TRUSTED)


class HitRole(OpenEnum):
    """What a crashed or frozen container is to its pod."""

    APPLICATION = "application"
    SIDECAR = "sidecar"
    """The container was hit as the pod's default, but another seems to be the application."""
    NAMED_SIDECAR = "namedSidecar"
    """The policy names the container, and another seems to be the application."""


class HitContainer(Struct, frozen=True, omit_defaults=True):
    """The container that was crashed or frozen, and the one that runs the ``application``."""

    name: str
    application: str
    role: HitRole | None = None
    """None only as stored: it is filled in on reading."""


class Alternative(Struct, frozen=True, omit_defaults=True):
    """A container that may be the real application, and the one that chaosd ``assumed`` to be."""

    name: str
    assumed: str
    is_untested: bool = False
    """Whether the kill could not have failed if this container is the application."""
