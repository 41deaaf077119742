"""The sentences for a pod that fails the clients that are already connected to it.

During an eviction or a crash, chaosd holds a connection to the victim open, and decides from what
happens on it whether the workload has a weakness. This module only words the ``Weakness``: its
stable code, what was seen, and the suggested fix. Users read those in the kill's result.
"""

from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.weakness_table import (
    CLOSES_WITHOUT_GOAWAY,
    CUTS_REQUESTS,
    PROXY_KEEPS_CONNECTIONS,
)
from chaosd.ledger.shown import Weakness


def describe_cut_request(seconds: float, failure: str) -> Weakness:
    """Describe a pod that failed a request in flight, ``seconds`` after its eviction."""
    return Weakness(
        CUTS_REQUESTS,
        f"a request in flight failed {seconds:.1f} s after its pod was told to stop ({failure}),"
        " so slow requests can fail at each deploy",
        "On SIGTERM, stop listening, finish the requests in flight, and only then exit. A preStop"
        " sleep is not enough, because callers on open connections keep sending. Node.js:"
        " server.close(), answer with Connection: close, and under npm start, use exec node. Go:"
        " wait until Server.Shutdown returns. nginx: stop it with SIGQUIT. PHP-FPM: SIGQUIT and"
        " process_control_timeout. gunicorn and uvicorn: a graceful timeout that is longer than the"
        " slowest request.",
    )


def describe_missing_goaway(seconds: float) -> Weakness:
    """Describe a pod that closed a gRPC connection unannounced, ``seconds`` after its eviction."""
    return Weakness(
        CLOSES_WITHOUT_GOAWAY,
        f"a pod closed a gRPC connection without GOAWAY {seconds:.1f} s after it was told to stop,"
        " so calls on open channels can fail at each deploy",
        "On SIGTERM, stop the gRPC server gracefully, and exit when its calls have ended. Go:"
        " GracefulStop(). Python: stop(grace).wait(), with a grace that is longer than the slowest"
        " call. Node.js: tryShutdown(). Java: shutdown() and awaitTermination().",
    )


def describe_kept_client(proxy: str, error: str, seconds: float) -> Weakness:
    """Describe a ``proxy`` container that answered with errors after its application crashed."""
    return Weakness(
        PROXY_KEEPS_CONNECTIONS,
        f"after the crash, container {proxy} kept a connection open, and answered it with"
        f" errors ({error}) for {in_seconds(seconds)}",
        f"Have container {proxy} close a client's connection when it can't reach the application,"
        " so that the client connects to another pod. See docs/fixes.md#after-a-crash for the"
        " settings of nginx and Envoy. Clients that follow the Service's endpoints, as ingress"
        " controllers do, are not affected.",
    )
