"""Which adapter is wired to which port."""

import socket
from pathlib import Path

import msgspec
import pytest

from chaosd.api_client.clock import ServerClock
from chaosd.calls import SignInFailed
from chaosd.daemon.wiring import connect, daemon_event_template
from tests.daemon.site import Site
from tests.support import scenarios
from tests.support.sandbox import Rule

NOWHERE = "/nonexistent/kubeconfig"
IN_A_POD = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": "1"}


@pytest.mark.parametrize(
    ("given", "environ", "namespace"),
    [
        (None, {}, "chaosd"),
        (None, {"POD_NAMESPACE": "tools"}, "tools"),
        (None, {"POD_NAMESPACE": ""}, "chaosd"),
        ("mine", {"POD_NAMESPACE": "tools"}, "mine"),
        ("mine", {}, "mine"),
    ],
)
def test_its_own_namespace(given: str | None, environ: dict[str, str], namespace: str) -> None:
    """What was given wins over what the pod knows of itself; the default comes last."""
    connection = connect(NOWHERE, namespace=given, environ=environ)
    assert connection.namespace == namespace


@pytest.mark.parametrize(
    ("kubeconfig", "environ", "pod"),
    [
        (NOWHERE, {}, ""),
        (NOWHERE, {"POD_NAME": "chaosd-0"}, "chaosd-0"),
        (None, IN_A_POD, socket.gethostname()),
        (None, {**IN_A_POD, "POD_NAME": "chaosd-0"}, "chaosd-0"),
    ],
)
def test_its_own_pod(kubeconfig: str | None, environ: dict[str, str], pod: str) -> None:
    """By the downward API, else by the host name that a pod has; outside there is none."""
    connection = connect(kubeconfig, environ=environ)
    assert connection.pod == pod
    assert connection.in_cluster is (kubeconfig is None)


def test_wiring_sends_and_reads_nothing() -> None:
    """A kubeconfig that is not there matters at the first request."""
    connection = connect(NOWHERE, environ={})
    with pytest.raises(SignInFailed, match=NOWHERE):
        connection.where()


@pytest.mark.parametrize(
    ("environ", "kind", "name"),
    [({}, "ConfigMap", "chaosd-ledger"), ({"POD_NAME": "chaosd-0"}, "Pod", "chaosd-0")],
)
def test_the_object_that_daemon_events_refer_to(
    environ: dict[str, str], kind: str, name: str
) -> None:
    """Its pod where there is one, else its ledger: both in its own namespace."""
    notice = daemon_event_template(connect(NOWHERE, namespace="tools", environ=environ))
    assert (notice.kind, notice.namespace, notice.object_name) == (kind, "tools", name)


def test_documents_lie_in_its_own_namespace_and_requests_are_counted(tmp_path: Path) -> None:
    """Ledger and lease of two installations don't meet."""
    seen: list[tuple[str, str, str]] = []
    with Site(tmp_path) as site:
        scenarios.namespace(site.cluster, "tools")
        for namespace in ("chaosd", "tools"):
            connection = connect(
                str(site.kubeconfig),
                namespace=namespace,
                observe=lambda verb, resource, code, _: seen.append((verb, resource, code)),
                environ={},
            )
            connection.ledger.create("{}", {})
            connection.lease.create(msgspec.json.encode({}).decode(), {})
        assert site.cluster.keys("configmaps") == [
            ("chaosd", "chaosd-ledger"),
            ("tools", "chaosd-ledger"),
        ]
        assert site.cluster.keys("leases.coordination.k8s.io") == [
            ("chaosd", "chaosd"),
            ("tools", "chaosd"),
        ]
    assert seen == [("create", "configmaps", "201"), ("create", "leases", "201")] * 2


def test_retry_after_is_waited_for_on_the_given_clock(tmp_path: Path) -> None:
    """On a clock that runs fast, ten minutes are over at once."""
    with Site(tmp_path) as site:
        site.api.faults.add(Rule(do="status", status=429, retry_after=600, count=2))
        hurried = ServerClock(site.cluster.now, speed=1e6)
        connection = connect(str(site.kubeconfig), clock=hurried, environ={})
        assert connection.api.seed()
