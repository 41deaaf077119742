"""The services of the simulated company, and what is really wrong with each."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from random import Random

from chaosd.evidence.weakness_table import (
    DROPS_CONNECTIONS,
    IGNORES_SIGTERM,
    READY_TOO_EARLY,
    STAYS_IN_SERVICE,
)

FULL_SIZE = 300
CHARTS = {
    "base-service": DROPS_CONNECTIONS,
    "java-service": READY_TOO_EARLY,
    "node-service": STAYS_IN_SERVICE,
}
"""The weakness that each shared chart has at first."""
SHOWN_BY = {
    DROPS_CONNECTIONS: "evict",
    READY_TOO_EARLY: "evict",
    IGNORES_SIGTERM: "evict",
    STAYS_IN_SERVICE: "freeze",
}
"""The action that shows a weakness, and so confirms its fix."""
_NAMESPACES = {
    "payments": ("billing", "checkout", "fraud", "invoices", "payouts"),
    "search": ("catalog", "ranking", "search", "suggest", "tags"),
    "identity": ("accounts", "consent", "login", "profiles", "sessions"),
    "logistics": ("orders", "returns", "shipping", "stock", "tracking"),
    "growth": ("ads", "coupons", "loyalty", "mail", "referrals"),
    "storefront": ("cart", "media", "pricing", "reviews", "shop"),
}
_NAMES = ("api", "web", "admin", "gateway", "events", "export", "sync", "rules", "reports", "hooks")


class Trait(Enum):
    """What limits the kills of a service, or what they can show."""

    WORKER = auto()
    MESH = auto()
    BAD_ANNOTATION = auto()
    TIGHT_BUDGET = auto()


class Volume(Enum):
    """What a service's pods mount from their node."""

    EMPTY_DIR = auto()
    READ_ONLY_HOST_PATH = auto()
    WRITABLE_HOST_PATH = auto()


@dataclass(frozen=True)
class Design:
    """How a service is built. ``actions`` is its owner's limit."""

    chart: str | None = None
    own_weakness: str | None = None
    trait: Trait | None = None
    actions: tuple[str, ...] | None = None


_DESIGNS = {
    Design("base-service"): 100,
    Design("base-service", actions=("evict",)): 5,
    Design("java-service"): 55,
    Design("node-service"): 40,
    Design(): 28,
    Design(own_weakness=DROPS_CONNECTIONS): 8,
    Design(own_weakness=READY_TOO_EARLY): 6,
    Design(own_weakness=IGNORES_SIGTERM): 10,
    Design(own_weakness=STAYS_IN_SERVICE): 6,
    Design(actions=("evict",)): 4,
    Design(actions=("evict", "crash")): 5,
    Design(trait=Trait.WORKER): 9,
    Design(trait=Trait.WORKER, actions=("evict", "crash")): 3,
    Design(trait=Trait.MESH): 14,
    Design(trait=Trait.BAD_ANNOTATION): 4,
    Design(trait=Trait.TIGHT_BUDGET): 3,
}
_RELEASE_GAPS = {1: 60, 5: 60, 10: 60, 20: 60, None: 60}


@dataclass
class Service:
    """``release_gap`` is in working days. With None it never releases, not even a fix."""

    namespace: str
    name: str
    owner: str
    design: Design
    release_gap: int | None
    weaknesses: set[str] = field(default_factory=set)
    setup: int = 0
    """How often its probes or hooks have changed."""
    replicas: int = 2
    volume: Volume | None = None

    @property
    def key(self) -> str:
        return f"{self.namespace}/Deployment/{self.name}"

    @property
    def is_eligible(self) -> bool:
        return self.design.trait not in (Trait.BAD_ANNOTATION, Trait.TIGHT_BUDGET)


def make_services(size: int, random: Random) -> dict[str, Service]:
    """Make up to 300 services, by key. A smaller fleet has about the same shares."""
    homes = [(owner, name) for owner, names in _NAMESPACES.items() for name in names]
    drawn = zip(deal(_DESIGNS, size, random), deal(_RELEASE_GAPS, size, random), strict=True)
    services = {}
    for number, (design, gap) in enumerate(drawn):
        owner, namespace = homes[number % len(homes)]
        planted = CHARTS[design.chart] if design.chart else design.own_weakness
        name = _NAMES[number // len(homes)]
        service = Service(namespace, name, owner, design, gap, {planted} if planted else set())
        services[service.key] = service
    return services


def deal[T](counts: Mapping[T, int], size: int, random: Random) -> list[T]:
    """Pick each value once and the rest in proportion, in random order."""
    rest = [value for value, count in counts.items() for _ in range(count - 1)]
    missing = size - len(counts)
    values = [*counts, *(rest[number * len(rest) // missing] for number in range(missing))]
    random.shuffle(values)
    return values
