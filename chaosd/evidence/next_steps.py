"""Lists every step that chaosd suggests to an owner so that the next kill can test more.

A result names its *blind spots*: what the kill didn't test, such as a workload's data. The checks
attach a :class:`Step` to each, and results and ``chaosd explain`` print it. For example, after a
kill that only opened connections: "name a path for HTTP test requests in the workload's annotation
chaosd.io/check-path".

The steps are in one list so that no advice leads to a dead end. Once a step is taken, the result
must change, and a test takes each one to prove that.
"""

import shlex
from enum import Enum, unique
from typing import NewType

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.ledger.request_path import whole_plain_path

StepText = NewType("StepText", str)
"""The words of a :class:`Step`. A blind spot takes no others, so tests can list all steps."""
_WITNESS = "a witness (your own test client)"


@unique
class Step(Enum):
    """What an owner can do to check a blind spot.

    Each value follows "To check callers,". Names in braces are filled in.
    """

    # So that chaosd's test requests reach the application, and show what its users get.
    ADD_PATH = (
        "name a path for HTTP test requests in the workload's annotation chaosd.io/check-path"
    )
    FIX_PATH = "name a working path in the annotation chaosd.io/check-path, and let chaosd call it"
    OTHER_PATH = "name a path that no Kubernetes probe requests in chaosd.io/check-path"
    PATH_PAST_PROXY = (
        "name a path that the proxy passes on, without a login, in chaosd.io/check-path"
    )
    ADMIT_TO_MESH = (
        "let chaosd call it through the mesh (docs/clear-result.md#in-a-mesh), or"
        f" else run {_WITNESS}"
    )
    OTHER_URL = "pass the URL of a page that users request, and not that of a probe"
    ADD_CALLS = "set serviceCheck: requests in the policy"
    ADD_SLOW_PATH = (
        "name a slow path (one that takes seconds) in the workload's annotation chaosd.io/slow-path"
    )
    EVICT_WITH_SLOW_PATH = f"{ADD_SLOW_PATH}, and evict one pod"
    OPT_IN = "opt in all its pods, with the label chaosd.io/enabled=true"
    OPT_IN_SIBLINGS = "opt in all workloads behind its Service, with the same check annotations"
    ADMIT_CHAOSD = "admit chaosd's pods with the NetworkPolicy from `chaosd explain {workload}`"
    ALLOW_SERVICES = "let chaosd list Services in its namespace"
    NAME_SERVICE = "name a plain ClusterIP Service for only its pods in chaosd.io/check-service"
    NAME_PROTOCOL = (
        f"set the Service port's appProtocol if it is http, https or grpc, or else run {_WITNESS}"
    )
    NAME_PORT = (
        "set the annotation chaosd.io/check-service to {port}, and that port's appProtocol, if it"
        " speaks HTTP or gRPC"
    )
    NAME_APPLICATION = (
        "name the application ({guess}) in the pod annotation"
        " kubectl.kubernetes.io/default-container"
    )
    HIT_APPLICATION = "use a policy with container: {container}"
    FIX_CAUSE = "fix this first: {why}"
    REPEAT = "repeat the test"

    # For what only real clients can show: a witness, or the callers of a frozen pod.
    ADD_WITNESS = f"run {_WITNESS}, and name it in the workload's annotation chaosd.io/witness"
    ADD_DATA_WITNESS = (
        "run a client that writes and reads back (a witness), and name it in the workload's"
        " annotation chaosd.io/witness (docs/databases.md)"
    )
    ADD_READ_BACK = "let its witness read its writes back (docs/witness.md)"
    ADD_SAFE = "make its witness export chaosd_witness_safe, as --replicas does (docs/witness.md)"
    SEE_REPLICAS = "run `chaosd explain {workload}` to see if they still lag"
    ADD_GRPC_WITNESS = f"run a gRPC client as {_WITNESS}: see docs/fixes.md#fix-the-caller"
    FIX_CALLER = "permit keepalive pings in the server, and then set keepalive in {caller}"
    FIX_REDIAL = f"give {{caller}} a timeout for connecting, or use round_robin and run {_WITNESS}"
    REPEAT_WITH_CALLERS = (
        "repeat the test under load from callers that have opted in (chaosd.io/enabled=true),"
        f" or run {_WITNESS}"
    )
    NOTICE_HANG = "make its readiness probe take a frozen pod out of its Service within the limit"
    REPEAT_FOR_WITNESS = "repeat the test: its witness may have used another pod"

    # For a cut, which blocks one pod's traffic to a dependency.
    ADD_DEPENDENT_PATH = (
        "name a path that needs {dependency} in the workload's annotation chaosd.io/check-path"
    )
    SERVE_DEPENDENT_PATH = (
        "serve a path that needs {dependency} on a port named http, and set chaosd.io/check-path"
    )

    # To test a failover, and to make a freeze outlast the limit that it is judged by.
    KILL_LEADER = "use a policy with member: leader"
    FREEZE_LEADER = "use a policy with action: freeze, which keeps the old leader away"
    EVICT_LEADER = "evict the leader instead, because no freeze can outlast its {limit:g} s limit"
    OUTLAST_ELECTION = "make the freeze (the policy's hold) longer than an election takes"
    HOLD_LONGER = "repeat the test with a longer freeze: give the policy a hold of over {limit:g} s"
    TOLERATE_LESS = "lower the witness's tolerance, because a freeze lasts at most {longest:g} s"

    # For the front door: the load balancer or ingress through which chaosd can send test requests.
    ADD_DOOR = (
        "list the load balancer under frontDoor in chaosd's configuration, and evict one pod"
        " (docs/clear-result.md#behind-a-load-balancer)"
    )
    LIST_DOOR = "ask the team that runs chaosd: {why}"
    NAME_DOOR_SERVICE = "name the balancer's Service and port in chaosd.io/check-service: {why}"
    AVOID_CACHE = "name a path that isn't cached in chaosd.io/check-path: {why}"
    EXEMPT_CHAOSD = (
        "exempt chaosd from the firewall or rate limit, and run `chaosd forgive {workload}`: {why}"
    )
    REPEAT_AT_DOOR = "repeat the test: {why}"

    def text(self, **details: object) -> StepText:
        """Return the step in words, with its braces filled in. Other ``details`` are ignored."""
        return StepText(self.value.format(**details))


def write_path_command(workload: str, path: str | None, *, overwrites: bool) -> str | None:
    """Write the kubectl command that sets a workload's annotation ``chaosd.io/check-path``.

    Pass ``overwrites`` if the annotation exists. Returns None without a usable ``path``: a guess
    such as ``/`` is often a 404, or the health check.
    """
    if whole_plain_path(path) is None:
        return None
    key = WorkloadKey.parse(workload)
    setting = f"{CHECK_PATH}={path}"
    words = ["kubectl", "-n", key.namespace, "annotate", f"{key.kind.lower()}/{key.name}", setting]
    return shlex.join([*words, "--overwrite"] if overwrites else words)
