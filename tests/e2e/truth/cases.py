"""The workloads of the truth table, and what is expected of each.

The expectations follow from the rules of docs/results.md, not from what chaosd printed:

- An eviction or a drain must cost nothing. A second or more of failing requests is not survived;
  single lost requests are the weakness ``dropsConnections``.
- A crash costs what was under way. Requests that still fail after about 3 s are not survived.
- A freeze costs that pod's share until its probe notices. Requests that still fail after the
  policy's tolerance (here 10 s) and 5 s of slack are not survived.
- Only a path that the owner named sees a 503.
- Without a Service, or with only connections to a workload that keeps data, the best result is
  "recovered".
"""

from dataclasses import dataclass, field, replace
from typing import Literal

from tests.e2e.manifests import NODE_JS, PYTHON_WITHOUT_HANDLER, Json, Workload, grpc, python

WEAKNESSES = frozenset(
    "dropsConnections readyTooEarly ignoresSigterm noReadyEndpoint preStopUsesGracePeriod"
    " frozenPodStaysInService cutsRequests closesWithoutGoaway".split()
)


@dataclass(frozen=True)
class Case:
    """``served`` is what callers should meet. If chaosd ``can_see`` that, it should say the same,
    else "notMeasured". The workload ``has`` some weaknesses, which chaosd must never rule out, and
    ``may_have`` others, depending on timing. Any further one is a false accusation. Those that it
    ``hides`` are real too, but nothing that chaosd sends can show them.
    """

    workload: Workload
    action: Literal["evict", "crash", "drain", "freeze", "take"]
    served: Literal["yes", "no", "noService"]
    has: tuple[str, ...] = ()
    may_have: tuple[str, ...] = ()
    can_see: bool = True
    quick: bool = False
    hides: tuple[str, ...] = ()
    slow_callers: int = 0
    """How many callers keep a connection busy with slow requests."""
    advice: tuple[str, ...] = ()
    """Words that chaosd's suggested fixes must contain, where they are no patch."""
    by_hand: Json = field(default_factory=dict, compare=False)
    """The changes to the workload by which its owner follows that advice."""

    is_path_probed: bool = False
    """Whether a fix has made its owner's path that of its readiness probe."""

    def fixed(self) -> Case:
        """What is expected once all suggested fixes are applied."""
        workload = replace(self.workload, **self.by_hand)
        # A pod that is Ready too early despite a readiness probe gets a startup probe instead.
        gets_readiness_probe = workload.probe is None and "readyTooEarly" in self.has
        gets_new_handler = workload.probe != "http" and "frozenPodStaysInService" in self.has
        return replace(
            self,
            workload=workload,
            served="yes",
            has=(),
            may_have=(),
            hides=(),
            advice=(),
            is_path_probed=gets_readiness_probe or gets_new_handler,
        )

    @property
    def best(self) -> str:
        """The result if its callers were served. Only its owner's path can pass."""
        return "survived" if self.workload.check_path and not self.is_path_probed else "recovered"

    @property
    def expected(self) -> str:
        return self.served if self.can_see else "notMeasured"


DROPS = "dropsConnections"
EARLY = "readyTooEarly"
EMPTY = "noReadyEndpoint"
HANGS = "frozenPodStaysInService"

CASES = (
    Case(Workload("nginx-prestop", pre_stop=8), "evict", "yes", quick=True),
    Case(Workload("nginx-plain"), "evict", "yes", has=(DROPS,)),
    Case(
        Workload("nginx-long-prestop", pre_stop=12, grace=12),
        "evict",
        "yes",
        has=("preStopUsesGracePeriod",),
    ),
    Case(Workload("python-prestop", python(), pre_stop=8), "evict", "yes"),
    Case(
        # Beside other tests, 10m starves Python, but not the nginx that is its control.
        Workload("python-pid1", PYTHON_WITHOUT_HANDLER, grace=12, cpu="100m"),
        "evict",
        "yes",
        has=("ignoresSigterm",),
        quick=True,
        # A program that only learns to exit would begin to drop connections.
        advice=("SIGTERM", "preStop"),
        by_hand={"command": python(), "pre_stop": 8},
    ),
    Case(Workload("node-prestop", NODE_JS, pre_stop=8), "evict", "yes"),
    Case(Workload("node-plain", NODE_JS), "evict", "yes", has=(DROPS,)),
    Case(
        Workload("slow-refuses", python(refuse=8), probe=None, pre_stop=8),
        "evict",
        "no",
        has=(EARLY,),
    ),
    Case(Workload("slow-probed", python(refuse=8), pre_stop=8), "evict", "yes"),
    Case(
        Workload("slow-503", python(unavailable=8), probe=None, pre_stop=8),
        "evict",
        "no",
        has=(EARLY,),
        can_see=False,
    ),
    Case(
        Workload("slow-503-tcp-probe", python(unavailable=8), probe="tcp", pre_stop=8),
        "evict",
        "no",
        has=(EARLY,),
        can_see=False,
    ),
    Case(
        Workload("slow-503-path", python(unavailable=8), probe=None, pre_stop=8, check_path="/"),
        "evict",
        "no",
        has=(EARLY,),
        quick=True,
    ),
    # It has a readiness probe, so the suggested fix is a startup probe.
    Case(
        Workload(
            "slow-503-tcp-path", python(unavailable=8), probe="tcp", pre_stop=8, check_path="/"
        ),
        "evict",
        "no",
        has=(EARLY,),
    ),
    Case(
        Workload("single", python(refuse=4), replicas=1),
        "evict",
        "no",
        has=(EMPTY, DROPS),
        advice=("second replica",),
        by_hand={"replicas": 2},
        quick=True,
    ),
    # kube-proxy falls back to the terminating pod until the new one is Ready.
    Case(
        Workload("single-prestop", replicas=1, pre_stop=25, grace=40),
        "evict",
        "yes",
        may_have=(EMPTY,),
    ),
    Case(Workload("statefulset", kind="StatefulSet", pre_stop=8), "evict", "yes"),
    Case(
        Workload("statefulset-path", kind="StatefulSet", pre_stop=8, check_path="/"), "evict", "yes"
    ),
    # Its probe works, and its Service ignores it. A terminating pod stays listed, too.
    Case(
        Workload("not-ready-published", python(refuse=8), pre_stop=8, publishes_not_ready=True),
        "evict",
        "no",
        may_have=(DROPS,),
    ),
    # All pods answer 503 while one is missing, so also those that chaosd uses as a control.
    Case(
        Workload(
            "shared-outage",
            (*python(refuse=6), "--peers=shared-outage-peers"),
            replicas=3,
            pre_stop=8,
            probe_path="/ready",
            check_path="/",
            has_peers=True,
        ),
        "evict",
        "no",
    ),
    Case(Workload("grpc-prestop", grpc(), probe="grpc", pre_stop=8), "evict", "yes"),
    Case(
        Workload("grpc-single", grpc(refuse=4), replicas=1, probe="grpc"),
        "evict",
        "no",
        has=(EMPTY, DROPS),
        advice=("second replica",),
        by_hand={"replicas": 2},
    ),
    Case(Workload("no-service", has_service=False), "evict", "noService"),
    Case(Workload("crash-probed", replicas=3), "crash", "yes", quick=True),
    Case(
        Workload("crash-slow", python(refuse=8), probe=None),
        "crash",
        "no",
        may_have=(EARLY,),
    ),
    Case(Workload("crash-single", python(refuse=8), replicas=1), "crash", "no", may_have=(EMPTY,)),
    Case(Workload("drain-prestop", pre_stop=8), "drain", "yes", quick=True),
    Case(
        Workload("drain-single", python(refuse=4), replicas=1),
        "drain",
        "no",
        may_have=(EMPTY, DROPS),
        quick=True,
    ),
    Case(Workload("freeze-http", replicas=3, is_probe_quick=True), "freeze", "yes"),
    Case(
        Workload("freeze-tcp", replicas=3, probe="tcp", check_path="/"),
        "freeze",
        "no",
        has=(HANGS,),
        quick=True,
    ),
    Case(
        Workload("freeze-unprobed", replicas=3, probe=None, check_path="/"),
        "freeze",
        "no",
        has=(HANGS,),
    ),
    # Without a path chaosd only connects, and a frozen server still accepts connections.
    Case(
        Workload("freeze-no-path", replicas=3, probe="tcp"),
        "freeze",
        "no",
        has=(HANGS,),
        can_see=False,
        advice=("httpGet",),
        by_hand={"probe": "http", "is_probe_quick": True},
    ),
    Case(Workload("three-of-six", replicas=6, pre_stop=8), "take", "yes"),
)
