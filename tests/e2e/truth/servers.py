"""Servers that other people wrote, each sound and flawed, beside callers that keep connections.

As in cases.py, the expectations follow from the rules, not from what chaosd printed:

- A request for the owner's slow path that fails after SIGTERM is the weakness ``cutsRequests``.
- A gRPC server that closes a connection without a GOAWAY has ``closesWithoutGoaway``.
- Neither is an outage: new connections are served, so the workload survives.
- A channel that stays on a frozen pod is its caller's doing.
"""

from dataclasses import replace
from functools import partial

from tests.e2e.manifests import Workload
from tests.e2e.truth.cases import DROPS, HANGS, Case

CUTS = "cutsRequests"
NO_GOAWAY = "closesWithoutGoaway"
IGNORES = "ignoresSigterm"
IN_FLIGHT = frozenset({CUTS, NO_GOAWAY, IGNORES})
"""The weaknesses that cost a request in flight."""

type Command = tuple[str, ...]

_CALLERS = 12
"""With two pods, all of them miss the victim once in 4,096 kills."""
_GUNICORN = ("gunicorn", "--bind=:8080", "apps:wsgi")
_THREADS = (*_GUNICORN, "--threads=24")
_UVICORN = ("uvicorn", "--host=0.0.0.0", "--port=8080", "--lifespan=off", "--no-access-log")
_NGINX = ("nginx", "-c", "/srv/nginx-slow.conf")
_NGINX_QUITS = ("sh", "-c", f"{' '.join(_NGINX)} & trap 'kill -QUIT $!' TERM; wait; wait")
"""nginx finishes its requests only on SIGQUIT, which its official image names as STOPSIGNAL."""
_GO_HTTP = ("goserver", "-http=8080", "-grpc=8081")
_GO_GRPC = ("goserver", "-grpc=8080")
_server = partial(Workload, cpu="70m")
"""With a smaller request, Node.js and grpcio hang for seconds on a busy machine."""


def _express(mode: str) -> Command:
    return ("node", "express.js", mode)


def _grpcio(mode: str) -> Command:
    return ("python3", "grpcio_server.py", mode)


def _http(name: str, command: Command, **changes: object) -> Case:
    workload = replace(_server(name, command, pre_stop=8, slow_path="/slow"), **changes)
    return Case(workload, "evict", "yes", slow_callers=_CALLERS)


def _grpc(name: str, command: Command) -> Case:
    workload = _server(name, command, probe="grpc", pre_stop=8)
    return Case(workload, "evict", "yes", slow_callers=_CALLERS)


def _flawed(case: Case, *has: str, fix: Command, advice: str = "SIGTERM") -> Case:
    return replace(case, has=has, by_hand={"command": fix}, advice=(advice,))


def _pair(name: str, sound: Command, flawed: Command) -> tuple[Case, Case]:
    return _http(name, sound), _flawed(_http(f"{name}-cuts", flawed), CUTS, fix=sound)


def _grpc_pair(name: str, sound: Command, flawed: Command) -> tuple[Case, Case]:
    exits = _flawed(_grpc(f"{name}-exits", flawed), NO_GOAWAY, fix=sound, advice="gracefully")
    return _grpc(name, sound), exits


_TWO_PORTS = _server("two-ports", (*_GO_HTTP, "-drain"), pre_stop=8, port_names=("http", "grpc"))
_FROZEN = _server("freeze-grpc", (*_GO_GRPC, "-drain"), 3, "grpc", is_probe_quick=True)

SERVERS = (
    *_pair("gunicorn", _THREADS, (*_THREADS, "--graceful-timeout=0")),
    # Its workers serve one request each and keep no connection, so chaosd must leave them alone.
    replace(_http("gunicorn-sync", (*_GUNICORN, "--workers=6")), slow_callers=4),
    *_pair(
        "uvicorn",
        (*_UVICORN, "apps:asgi"),
        (*_UVICORN, "--timeout-graceful-shutdown=0", "apps:asgi"),
    ),
    _http("express", _express("drain")),
    # server.close() alone would turn it into express-held.
    _flawed(
        _http("express-cuts", _express("exit")),
        CUTS,
        fix=_express("drain"),
        advice="Connection: close",
    ),
    _flawed(
        _http("express-plain", _express("exit"), pre_stop=0), DROPS, CUTS, fix=_express("drain")
    ),
    # It does handle SIGTERM. "Exit at once" would cut the same requests.
    replace(
        _flawed(
            _http("express-held", _express("close"), grace=20),
            IGNORES,
            fix=_express("drain"),
            advice="Connection: close",
        ),
        hides=(CUTS,),
    ),
    replace(_http("express-no-path", _express("exit"), slow_path=None), hides=(CUTS,)),
    *_pair("nginx", _NGINX_QUITS, _NGINX),
    *_pair("go", (*_GO_HTTP, "-drain"), _GO_HTTP),
    *_grpc_pair("grpcio", _grpcio("drain"), _grpcio("exit")),
    # It sends a GOAWAY, and then cancels its calls.
    replace(_grpc("grpcio-cancels", _grpcio("cancel")), hides=(CUTS,)),
    *_grpc_pair("grpc-go", (*_GO_GRPC, "-drain"), _GO_GRPC),
    Case(_TWO_PORTS, "evict", "yes"),
    Case(replace(_TWO_PORTS, name="second-port", check_port="grpc"), "evict", "yes"),
    # The slow callers keep their channels to the frozen pod, so it must not pass.
    Case(_FROZEN, "freeze", "yes", slow_callers=_CALLERS),
    Case(
        replace(_FROZEN, name="freeze-grpc-tcp", probe="tcp", port_names=("grpc",)),
        "freeze",
        "no",
        has=(HANGS,),
        advice=("grpc",),
        by_hand={"probe": "grpc"},
    ),
)

BUSY = tuple(Case(Workload(f"busy-{number}", pre_stop=8), "evict", "yes") for number in range(6))
"""Sound workloads, for kills on a machine whose cores are all in use."""
