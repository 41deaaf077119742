"""Generated kills: what a pod really is, what its parts are called, and what goes wrong.

Each field is drawn by itself, so that combinations come up which nobody has thought of. Times are
seconds since the kill.
"""

from collections.abc import Iterator
from random import Random
from typing import Any, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

TOLERANCE = 8
HOLD = 24
"""A freeze is shorter than the default one, to save CPU."""
FREEZE_LIMIT = TOLERANCE + 5
READY_PATH = "/ready"
PORTS = {"app": 8080, "proxy": 8443, "helper": 9102}
SIDE_PORT = 9090
"""The application's port for metrics and its peers."""


class Name(NamedTuple):
    container: str
    image: str
    port: str


class Pod(Struct, frozen=True, repr_omit_defaults=True):
    """A pod as it really is. Its parts are ``app``, ``proxy`` and ``helper``."""

    parts: tuple[str, ...] = ("app",)
    protocol: str = "http"
    probe: str | None = "request"
    """The application's readiness probe. ``side`` is a GET at ``SIDE_PORT``."""
    has_http_liveness: bool = False
    proxy: str | None = None
    """The program that owns the Service's port."""
    proxy_probe: str | None = None
    proxy_route: str = "passes"
    """What the proxy does with the application's readiness path."""
    helper_port: str | None = None
    helper_probe: str | None = None
    mesh: str | None = None
    is_annotated: bool = False
    """Whether ``default-container`` names the application."""
    check_path: str | None = None
    has_service: bool = True
    keeps_data: bool = False
    fails_readiness_in_stop: bool = False
    runs_jobs: bool = False
    """Whether the application is Sidekiq, whose port is only for health checks."""

    @property
    def listener(self) -> str:
        return "proxy" if self.proxy else "app"


class Burst(NamedTuple):
    """From ``start`` on, calls fail for some ``seconds`` with this ``error``."""

    start: float = 0.0
    seconds: float = 0.0
    error: int | str = 502

    def covers(self, at: float) -> bool:
        return self.start <= at < self.start + self.seconds


class Noise(NamedTuple):
    """The shares of requests that any pod fails or leaves hanging, at any time."""

    seed: int
    errors: float = 0.0
    hangs: float = 0.0
    at_new_pod: int | str | None = None
    """What the first request that chaosd sends straight to the new pod happens to get."""
    on_kept: int | str | None = None
    """The same for the first request to the victim on a connection that was used before."""


class Stops(NamedTuple):
    """chaosd's process runs for so many seconds, is then stopped for so many, and so on."""

    runs: float
    stopped: float

    def resume(self, at: float) -> float:
        """When something happens that was due ``at`` this time."""
        into_stop = at % (self.runs + self.stopped) - self.runs
        return at + self.stopped - into_stop if into_stop > 0 else at


class Caller(NamedTuple):
    """A real client of a frozen pod."""

    who: str
    conduct: str
    is_at_side_port: bool = False


class Witness(NamedTuple):
    outage: float
    tolerance: float
    lost: int | None


class Case(Struct, frozen=True, repr_omit_defaults=True):
    """One kill. The defaults are those of a healthy workload."""

    action: str
    pod: Pod
    names: dict[str, Name]
    sends_requests: bool = True
    aimed_at: str | None = None
    """The part that the policy names."""
    app_sleep: int = 4
    proxy_sleep: int = 4
    restart: float = 1.2
    """For how long a crashed container is down."""
    warm_up: float = 0.0
    """For how long a new pod fails although it is Ready."""
    lingers: float = 0.0
    """For how long a stopped application still answers its open connections, with 503."""
    is_scaled_down: bool = False
    at_service: Burst = Burst()
    at_door: Burst | None = None
    in_traffic: Burst | None = None
    callers: tuple[Caller, ...] = ()
    witness: Witness | None = None
    noise: Noise | None = None
    stops: Stops | None = None

    def __hash__(self) -> int:
        return hash((self.action, self.pod, *self.names.values()))


CONDUCTS = ("lets go", "redials", "waits", "keeps sending")
"""From the fewest failed calls to the most."""
_PROXIES = ("nginx", "envoy", "haproxy", "httpd")
_HELPERS = ("statsd-exporter", "fluent-bit", "memcached", "cloud-sql-proxy", "xray-daemon")
_WORDS = (*_PROXIES, "exporter", "proxy", "metrics", "redis", "agent", "fpm", "gunicorn", "worker")
PLAIN_WORDS = ("shop", "invoice", "gate", "main", "edge", "api")
_PORT_NAMES = ("", "web", "metrics", "admin", "health", "{}", "{}", "{}-api", "api-{}", "admin-{}")


def _pick(random: Random, weights: dict[Any, float]) -> Any:
    return random.choices([*weights], [*weights.values()])[0]


def _draw_pod(random: Random) -> Pod:
    protocol = _pick(random, {"http": 10, "https": 3, "grpc": 4, "tcp": 1})
    pod = Pod(
        protocol=protocol,
        probe=_pick(random, {"request": 16, "side": 1, "tcp": 1, "exec": 1, None: 1}),
        has_http_liveness=protocol != "tcp" and random.random() < 0.25,
        mesh=_pick(random, {None: 14, "istio-proxy": 2, "linkerd-proxy": 1, "ambient": 3}),
        is_annotated=random.random() < 0.3,
        has_service=random.random() < 0.98,
        keeps_data=random.random() < 0.2,
        fails_readiness_in_stop=random.random() < 0.2,
    )
    if protocol.startswith("http"):
        pod = replace(pod, check_path=_pick(random, {None: 6, "/orders": 3, READY_PATH: 1}))
    parts = ["app"]
    if protocol != "tcp" and random.random() < 0.5:
        parts.append("proxy")
        pod = replace(
            pod,
            proxy=random.choice(_PROXIES),
            proxy_probe=random.choice(("own", "request", "tcp", None)),
            proxy_route=_pick(random, {"passes": 18, "answers": 1, "denies": 1}),
        )
    if random.random() < 0.3:
        parts.append("helper")
        port = random.choice(("TCP", "UDP", None))
        probe = random.choice(("own", "tcp", None)) if port == "TCP" else None
        pod = replace(pod, helper_port=port, helper_probe=probe)
    if random.random() < 0.5:
        random.shuffle(parts)
    return replace(pod, parts=tuple(parts))


def name_honestly(pod: Pod, helper: str = _HELPERS[0]) -> dict[str, Name]:
    """Give each part the name that a reader would expect."""
    names = {
        "app": Name("shop", "shop", "app" if pod.proxy else pod.protocol),
        "proxy": Name(pod.proxy or "", pod.proxy or "", pod.protocol),
        "helper": Name(helper, helper, "metrics"),
    }
    return {part: names[part] for part in pod.parts}


def has_honest_names(case: Case) -> bool:
    return any(case.names == name_honestly(case.pod, helper) for helper in _HELPERS)


def rename(case: Case, random: Random) -> Case:
    """Draw other names for containers, images and ports. The pod behaves as before."""

    def draw_word() -> str:
        plain, known = random.choice(PLAIN_WORDS), random.choice(_WORDS)
        return random.choice((plain, plain, known, f"{plain}-{known}"))

    names = dict(case.names)
    for part in random.sample(case.pod.parts, random.randint(1, len(names))):
        word = draw_word()
        port = random.choice(_PORT_NAMES).format(case.pod.protocol)
        image = random.choice((word, word, draw_word()))
        names[part] = Name(word, image, random.choice((port, names[part].port)))
    is_valid = len({name.container for name in names.values()}) == len(names)
    return replace(case, names=names) if is_valid else rename(case, random)


def _draw_caller(random: Random, conduct: str) -> Caller:
    who = _pick(random, {"opted in": 5, "not opted in": 1, "sibling": 1, "unknown": 1})
    return Caller(who, conduct, random.random() < 0.15)


def _lengthen(burst: Burst, random: Random, starts: tuple[float, ...], most: float) -> Burst:
    if not burst.seconds:
        error = random.choice(("refused", "reset", "timeout", 500, 502, 503, 504))
        burst = Burst(random.choice(starts), 0.0, error)
    return burst._replace(seconds=round(burst.seconds + 0.1 + most * random.random() ** 2, 1))


def worsen_pods(case: Case, random: Random) -> Case:
    """Let more calls to the Service or the victim fail. The baseline and the other pods stay."""
    starts = (0.2, 8.0, 14.0) if case.action == "freeze" else (0.2, 0.2, 2.0, 5.5)
    changes: list[dict[str, Any]] = [{"at_service": _lengthen(case.at_service, random, starts, 8)}]
    if case.action == "evict":
        changes.append({"app_sleep": 0})
        changes.append({"warm_up": case.warm_up + random.choice((0.4, 3, 5))})
    if case.action == "evict" and case.pod.check_path and not case.pod.proxy:
        changes[-1] = random.choice((changes[-1], {"lingers": case.lingers + 5}))
    if case.action == "evict" and case.pod.proxy:
        changes.append({"proxy_sleep": case.proxy_sleep + random.choice((1, 4, 6))})
    if case.action == "crash" and case.pod.proxy:
        changes += [{"restart": case.restart + random.choice((0.5, 4, 7))}] * 2
    return replace(case, **random.choice(changes))


def worsen_other_views(case: Case, random: Random) -> Iterator[Case]:
    """Let more calls fail in real traffic, at the front door, and at the sockets: one at a time."""
    yield replace(case, in_traffic=_lengthen(case.in_traffic or Burst(), random, (0.0,), 280))
    if case.at_door:
        yield replace(case, at_door=_lengthen(case.at_door, random, (1.0, 4.1, 4.1, 12.0), 30))
    if case.action == "freeze":
        conduct = random.choice((*CONDUCTS[1:], CONDUCTS[-1]))
        yield replace(case, callers=(*case.callers, _draw_caller(random, conduct)))
    if case.callers:
        first, *others = case.callers
        conduct = max(first.conduct, random.choice(CONDUCTS[1:]), key=CONDUCTS.index)
        yield replace(case, callers=(first._replace(conduct=conduct), *others))


def draw_case(random: Random) -> Case:
    """Draw a kill. Most of them do no harm."""
    pod = _draw_pod(random)
    action = _pick(random, {"evict": 4, "crash": 3, "freeze": 3})
    case = Case(
        action,
        pod,
        name_honestly(pod, random.choice(_HELPERS)),
        sends_requests=action == "freeze" or random.random() < 0.8,
        in_traffic=Burst() if random.random() < 0.15 else None,
    )
    if action == "evict":
        has_door = pod.check_path and pod.has_service and random.random() < 0.6
        case = replace(case, at_door=Burst() if has_door else None)
        case = replace(case, is_scaled_down=random.random() < 0.06)
    elif random.random() < 0.15:
        case = replace(case, aimed_at=random.choice(pod.parts))
    if action == "freeze" and random.random() < 0.7:
        case = replace(case, callers=(_draw_caller(random, CONDUCTS[0]),))
    if random.random() < (0.8 if pod.keeps_data else 0.1):
        outage = _pick(random, {0: 4, 4: 4, 12: 1, 25: 1})
        lost = _pick(random, {0: 14, None: 5, 3: 1})
        case = replace(case, witness=Witness(outage, random.choice((5, 20, 45)), lost))
    if random.random() < 0.2:
        case = random.choice([worsen_pods(case, random), *worsen_other_views(case, random)])
    return case
