"""The table of all weaknesses, so that results, the report and the manual describe each alike.

A *weakness* is a problem that a kill showed in a workload. A kill's record names it by its code,
and :func:`facts_of_weakness` looks up the rest. For example, the row ``dropsConnections`` has the
heading "Drops requests at each deploy", the fix "Add a preStop sleep", and the rule by which a
later kill clears it. Each constant below holds the code of its row.

A workload's *setup* is the part of its manifest that decides how it takes a failure, such as probes
and hooks. A *release* is any other rollout, such as a new image.

``make docs`` writes docs/weaknesses.md from the rows. Their codes are stored and released, so none
may be renamed or removed.
"""

from enum import Enum, auto

from msgspec import Struct


class Retest(Enum):
    """What a later kill must do to clear a weakness."""

    RULES_IT_OUT = auto()
    """The kill looks for the weakness in vain, and its record has the code in ``Shown.passed``."""
    PASSES = auto()
    """The kill is of the same kind, and passes without showing the weakness."""
    FOLLOWS_OWN_RULE = auto()
    """Kills of other workloads decide, by a rule on the weakness's page."""


class Explains(Enum):
    """Which failed test connections or requests of the same kill a weakness accounts for.

    The report counts such a failure under the weakness, and not as a second cause.
    """

    NOTHING = auto()
    FAILURES = auto()
    """Failures at any time of the kill."""
    FAILURES_AT_STOP = auto()
    """Failures while an evicted pod stops. The fix is a ``preStop`` sleep."""


class FixPlace(Enum):
    """Where the fix of a failure lies, and so what must change before a pass ends it."""

    SETUP = auto()
    """In the manifest, or nobody knows where."""
    RELEASE = auto()
    """The fix may lie in an image or a configuration file, so a new release earns one retest."""
    CLUSTER = auto()
    """Outside the workload, which needn't change."""
    AROUND = auto()
    """In the Service or the number of pods. The setup omits both, so only a kill sees this fix."""


class Onset(Enum):
    """When a weakness began. It doesn't count if somebody changed the workload before then."""

    SERVICE_EMPTY = auto()
    """When the Service lost its last serving pod."""
    NEW_POD_READY = auto()
    """When the pod that replaces the victim was first seen Ready."""
    UNTIMED = auto()
    """The weakness is counted over minutes, so any change may be its cause."""


class WeaknessFacts(Struct, frozen=True, kw_only=True):
    """What chaosd knows about one kind of weakness."""

    code: str
    problem: str
    """What is wrong, as a heading in the report."""
    fix: str
    """What to do, short enough for a table cell."""
    advice: str | None = None
    """The ``fix`` spelled out, for a result's third line; None if it needs no more words."""
    has_short_remedy: bool = False
    """Whether a result quotes the kill's own ``Weakness.remedy`` in place of ``advice``. That
    remedy then has no text that a tenant wrote."""
    meaning: str
    """What chaosd saw, as a sentence for the reference page."""
    page: str
    """The page in docs/ that says more."""
    retest: Retest
    explains: Explains = Explains.NOTHING
    is_in_rollouts: bool = False
    """Whether a rollout has this too, because it is about how one pod stops or starts. By default,
    an eviction that failed is repeated only if all its weaknesses are such."""
    fix_place: FixPlace = FixPlace.SETUP
    onset: Onset | None = None
    """None unless somebody else's rollout or scale-down could cause the weakness."""
    ruled_out_with: str | None = None
    """Another weakness whose code in ``Shown.passed`` rules out this one too."""
    needs_repeat: bool = False
    """Whether the weakness may be chance, and so is worded as a doubt until it fails a kill."""
    hidden_cost: str | None = None
    """A clause for harm that the count of failed test requests to the Service doesn't show."""
    is_at_front_door: bool = False
    """Whether test requests through a load balancer (the *front door*) show the weakness. Such
    weaknesses are readings of one failure with opposite advice, so the newest one wins."""
    is_about_exit: bool = False
    """Whether the weakness is how a pod exits. An idle worker exits cleanly without any fix."""
    fits_whole_chart: bool = True
    """False if the patch would harm the services of a shared chart that lack the weakness."""


WEAKNESSES: dict[str, WeaknessFacts] = {}
"""All rows below, by code."""


def facts_of_weakness(code: str) -> WeaknessFacts:
    """Look up a weakness. One that only a newer chaosd knows gets a plain row."""
    return WEAKNESSES.get(code) or WeaknessFacts(
        code=code,
        problem=f"Has the weakness {code}",
        fix=f"Fix the weakness {code}",
        meaning="A newer release found it.",
        page="weaknesses.md",
        retest=Retest.RULES_IT_OUT,
    )


def _add(row: WeaknessFacts) -> str:
    """Add a row to ``WEAKNESSES``, and return its code."""
    WEAKNESSES[row.code] = row
    return row.code


DROPS_CONNECTIONS = _add(
    WeaknessFacts(
        code="dropsConnections",
        problem="Drops requests at each deploy",
        fix="Add a preStop sleep",
        advice="Add a preStop sleep, so that the pod serves until traffic has moved away",
        meaning="The pod refused connections within 2 seconds of leaving its Service, before"
        " routing could catch up.",
        page="fixes.md#add-a-prestop-sleep",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        explains=Explains.FAILURES_AT_STOP,
    )
)
STOPS_BEFORE_PROXY = _add(
    WeaknessFacts(
        code="stopsBeforeProxy",
        problem="Stops before its proxy",
        fix="Stop the application and its proxy together",
        advice="Stop the application and its proxy together, by giving both the same preStop sleep",
        meaning="The application stopped, and the proxy in its pod went on answering with errors.",
        page="fixes.md#behind-a-proxy",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        explains=Explains.FAILURES_AT_STOP,
    )
)
PROXY_KEEPS_CONNECTIONS = _add(
    WeaknessFacts(
        code="proxyKeepsConnections",
        problem="Its proxy keeps clients on a crashed application",
        fix="Make the proxy close connections when the application is down",
        meaning="After a crash, the proxy in the pod kept a connection open, and answered it"
        " with errors for 3 seconds or more.",
        page="fixes.md#after-a-crash",
        retest=Retest.RULES_IT_OUT,
        fix_place=FixPlace.RELEASE,
    )
)
FAILS_KEPT_CONNECTIONS = _add(
    WeaknessFacts(
        code="failsKeptConnections",
        problem="Fails requests on open connections while it stops",
        fix="Serve and close open connections on SIGTERM",
        advice="On SIGTERM, make the application close its idle connections, and serve the others"
        " with Connection: close",
        meaning="The stopping application kept a connection open, and answered"
        " `chaosd.io/check-path` on it with 5xx for a second or more.",
        page="fixes.md#how-to-stop-gracefully",
        retest=Retest.PASSES,
        is_in_rollouts=True,
        fix_place=FixPlace.RELEASE,
    )
)
CUTS_REQUESTS = _add(
    WeaknessFacts(
        code="cutsRequests",
        problem="Cuts requests in flight",
        fix="Finish requests in flight on SIGTERM",
        advice="On SIGTERM, make the application finish its requests in flight before it exits",
        meaning="A request in flight lost its connection or got a 5xx.",
        page="fixes.md#how-to-stop-gracefully",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        fix_place=FixPlace.RELEASE,
        hidden_cost="the pod cut off a slow request that chaosd sent separately",
    )
)
CLOSES_WITHOUT_GOAWAY = _add(
    WeaknessFacts(
        code="closesWithoutGoaway",
        problem="Closes gRPC connections abruptly",
        fix="Stop the gRPC server gracefully",
        advice="Stop the gRPC server gracefully on SIGTERM, so that it warns its clients (GOAWAY)",
        meaning="The pod closed a gRPC connection without GOAWAY.",
        page="fixes.md#grpc-servers",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        fix_place=FixPlace.RELEASE,
        hidden_cost="the pod closed chaosd's gRPC connection without warning",
    )
)
READY_TOO_EARLY = _add(
    WeaknessFacts(
        code="readyTooEarly",
        problem="Ready before it serves",
        fix="Make the readiness probe wait until it serves",
        advice="Make the readiness probe wait until it serves: the new pod was Ready too early",
        meaning="The new pod was Ready, but refused connections, failed `chaosd.io/check-path` or"
        " returned its proxy's errors for a second or more, or let a request for that path hang.",
        page="fixes.md#other-fixes",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        fix_place=FixPlace.RELEASE,
        explains=Explains.FAILURES,
        onset=Onset.NEW_POD_READY,
    )
)
IGNORES_SIGTERM = _add(
    WeaknessFacts(
        code="ignoresSigterm",
        problem="Doesn't exit on SIGTERM",
        fix="Finish work and exit on SIGTERM",
        advice="Make each container finish its work and exit on SIGTERM: Kubernetes had to kill"
        " one when its grace period ended",
        meaning="A container was killed when its grace period ended (exit code 137).",
        is_about_exit=True,
        page="fixes.md#other-fixes",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        fix_place=FixPlace.RELEASE,
    )
)
PRE_STOP_USES_GRACE_PERIOD = _add(
    WeaknessFacts(
        code="preStopUsesGracePeriod",
        problem="Sleeps through its grace period",
        fix="Raise the grace period",
        advice="Raise terminationGracePeriodSeconds: the preStop hook leaves the application no"
        " time to stop",
        meaning="The `preStop` hook left the program no time to stop.",
        is_about_exit=True,
        page="fixes.md#other-fixes",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        ruled_out_with=IGNORES_SIGTERM,
    )
)
NO_READY_ENDPOINT = _add(
    WeaknessFacts(
        code="noReadyEndpoint",
        problem="Has no Ready pod for a while",
        fix="Keep a second pod Ready",
        advice="Keep a second pod Ready, if two can run at once: its Service had none for a while",
        meaning="The Service had no Ready pod for a second or more, and wasn't seen serving.",
        page="fixes.md#other-fixes",
        retest=Retest.RULES_IT_OUT,
        explains=Explains.FAILURES,
        onset=Onset.SERVICE_EMPTY,
    )
)
ONLY_POD_ON_NODE = _add(
    WeaknessFacts(
        code="onlyPodOnNode",
        problem="Goes down with its only pod's node",
        fix="Run a second replica, if two can run at once",
        has_short_remedy=True,
        meaning="The workload stopped serving when the node of its only pod was taken down.",
        page="nodes.md#what-a-drain-would-take-down",
        retest=Retest.PASSES,
        explains=Explains.FAILURES,
        fits_whole_chart=False,
    )
)
ALL_PODS_ON_NODE = _add(
    WeaknessFacts(
        code="allPodsOnNode",
        problem="Has all its pods on one node",
        fix="Spread its pods over nodes",
        advice="Spread its pods over nodes (topologySpreadConstraints), unless they share a"
        " volume, and add a PodDisruptionBudget",
        meaning="The workload stopped serving when the node of all its pods was taken down.",
        page="nodes.md#what-a-drain-would-take-down",
        retest=Retest.PASSES,
        explains=Explains.FAILURES,
    )
)
HANGS_ON_DEAD_PODS = _add(
    WeaknessFacts(
        code="hangsOnDeadPods",
        problem="Keeps failing after a node has died",
        fix="Give calls a timeout and a retry",
        has_short_remedy=True,
        meaning="After a reboot or termination without a drain, test requests still failed 15"
        " seconds after all workloads of that node were back.",
        page="nodes.md#fix-what-it-finds",
        retest=Retest.PASSES,
        explains=Explains.FAILURES,
        fix_place=FixPlace.RELEASE,
    )
)
DROPS_WORK = _add(
    WeaknessFacts(
        code="dropsWork",
        problem="May drop work when it stops",
        fix="Finish or hand back work on SIGTERM",
        advice="On SIGTERM, make it finish its work or hand it back, and then exit with code 0",
        meaning="An evicted worker exited with a code other than 0, which may have cut off jobs.",
        is_about_exit=True,
        page="databases.md#how-a-worker-exited",
        retest=Retest.RULES_IT_OUT,
        fix_place=FixPlace.RELEASE,
    )
)
BALANCER_LAGS = _add(
    WeaknessFacts(
        code="balancerLags",
        problem="Its load balancer uses stopped pods",
        fix="Sleep in preStop until the load balancer lets go",
        advice="Make the pod sleep in preStop until the load balancer stops sending it requests",
        meaning="The load balancer still sent requests to a pod that had stopped.",
        page="fixes.md#a-load-balancer-uses-stopped-pods",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        explains=Explains.FAILURES,
        is_at_front_door=True,
        fits_whole_chart=False,
    )
)
BALANCER_OUTLASTS_SLEEP = _add(
    WeaknessFacts(
        code="balancerOutlastsSleep",
        problem="Its load balancer outlasts any sleep",
        fix="Tell the load balancer before a pod stops",
        advice="Take a pod out of the load balancer before it stops: a longer preStop sleep"
        " didn't solve this",
        meaning="After a longer sleep, the load balancer's failures lasted at least half as long"
        " as before.",
        page="fixes.md#a-load-balancer-uses-stopped-pods",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        explains=Explains.FAILURES,
        ruled_out_with=BALANCER_LAGS,
        is_at_front_door=True,
    )
)
STAYS_IN_SERVICE = _add(
    WeaknessFacts(
        code="frozenPodStaysInService",
        problem="Gets requests while frozen",
        fix="Make the readiness probe notice a hang",
        advice="Make the readiness probe notice a hang, so that the Service soon stops sending"
        " requests to a hung pod",
        meaning="The Service kept sending requests to a frozen pod beyond the policy's"
        " `tolerance`.",
        page="fixes.md#a-hung-pod-gets-requests",
        retest=Retest.RULES_IT_OUT,
        explains=Explains.FAILURES,
    )
)
CALLER_STAYS = _add(
    WeaknessFacts(
        code="callerStaysOnFrozenPod",
        problem="A caller stays on hung pods",
        fix="Permit pings in the server, then turn on client keepalive",
        advice="Turn on keepalive pings in this client, so that it drops its connection to a hung"
        " pod. First make sure that the server permits such pings",
        meaning="A real client kept sending to a frozen pod on its open connection.",
        page="fixes.md#fix-the-caller",
        retest=Retest.FOLLOWS_OWN_RULE,
        fix_place=FixPlace.RELEASE,
    )
)
LIVENESS_NEEDS_DEPENDENCY = _add(
    WeaknessFacts(
        code="livenessNeedsDependency",
        problem="Restarts without a dependency",
        fix="Keep the liveness probe free of dependencies",
        advice="Keep the liveness probe free of dependencies, so that their outage doesn't"
        " restart the pod",
        meaning="The liveness probe restarted a pod that was cut off from a dependency.",
        page="freeze.md#the-result-of-a-cut",
        retest=Retest.RULES_IT_OUT,
        fix_place=FixPlace.RELEASE,
    )
)
HANGS_WHILE_READY = _add(
    WeaknessFacts(
        code="hangsWhileReady",
        problem="Hangs without a dependency",
        fix="Give calls to the dependency a timeout",
        advice="Give calls to the dependency a timeout, so that requests don't hang while it is"
        " down",
        meaning="During a cut, a request took 5 seconds or more while the pod was Ready.",
        page="freeze.md#the-result-of-a-cut",
        retest=Retest.RULES_IT_OUT,
        fix_place=FixPlace.RELEASE,
    )
)
STAYS_BROKEN = _add(
    WeaknessFacts(
        code="staysBroken",
        problem="Doesn't reconnect to a dependency",
        fix="Reconnect when the dependency is back",
        advice="Make the application reconnect by itself when the dependency is reachable again",
        meaning="The pod didn't recover in time after a cut had ended.",
        page="freeze.md#the-result-of-a-cut",
        retest=Retest.PASSES,
        fix_place=FixPlace.RELEASE,
    )
)
TOO_LITTLE_CAPACITY = _add(
    WeaknessFacts(
        code="tooLittleCapacity",
        problem="Can't carry its load with a pod missing",
        fix="Add a replica, or more capacity",
        has_short_remedy=True,
        meaning="After the kill, requests to a remaining pod timed out, although it still accepted"
        " connections.",
        page="fixes.md#overload",
        retest=Retest.PASSES,
        explains=Explains.FAILURES,
        fix_place=FixPlace.AROUND,
        fits_whole_chart=False,
    )
)
NO_POD_ON_NODE = _add(
    WeaknessFacts(
        code="noPodOnNode",
        problem="Leaves a node's callers without a pod",
        fix="Let callers fall back to other nodes",
        has_short_remedy=True,
        meaning="A Service with `internalTrafficPolicy: Local` had no serving pod on the victim's"
        " node.",
        page="fixes.md#service-settings",
        retest=Retest.PASSES,
        explains=Explains.FAILURES,
        fix_place=FixPlace.AROUND,
    )
)
PINNED_SERVICE = _add(
    WeaknessFacts(
        code="pinnedService",
        problem="Has a Service that only one of its pods can serve",
        fix="Select by a role label that fails over",
        has_short_remedy=True,
        meaning="A Service that selects the victim by its name or index had no other pod.",
        page="fixes.md#service-settings",
        retest=Retest.PASSES,
        explains=Explains.FAILURES,
        fix_place=FixPlace.AROUND,
    )
)
LISTS_UNREADY_PODS = _add(
    WeaknessFacts(
        code="listsUnreadyPods",
        problem="Sends requests to pods that aren't Ready",
        fix="Remove publishNotReadyAddresses",
        has_short_remedy=True,
        meaning="Test requests failed at a Service with `publishNotReadyAddresses`.",
        page="fixes.md#service-settings",
        retest=Retest.PASSES,
        is_in_rollouts=True,
        explains=Explains.FAILURES,
        fix_place=FixPlace.AROUND,
    )
)
FAILS = _add(
    WeaknessFacts(
        code="failsRequests",
        problem="Fails real requests",
        fix="Stop and start pods without errors",
        has_short_remedy=True,
        meaning="After an eviction, your gateway or mesh counted clearly more errors than before.",
        page="fixes.md#errors-in-real-traffic",
        retest=Retest.RULES_IT_OUT,
        is_in_rollouts=True,
        explains=Explains.FAILURES,
        fix_place=FixPlace.RELEASE,
        onset=Onset.UNTIMED,
        needs_repeat=True,
    )
)
FAILS_CALLERS = _add(
    WeaknessFacts(
        code="failsCallers",
        problem="Its callers fail real requests",
        fix="Stop and start without errors, or fix the caller",
        has_short_remedy=True,
        meaning="During its evictions, your gateway or mesh counted errors for another Service"
        " that had long been calm.",
        page="clear-result.md#backends-without-a-gateway",
        retest=Retest.RULES_IT_OUT,
        explains=Explains.FAILURES,
        fix_place=FixPlace.RELEASE,
        onset=Onset.UNTIMED,
        needs_repeat=True,
    )
)
KEEPS_FAILING = _add(
    WeaknessFacts(
        code="keepsFailingRequests",
        problem="Keeps failing real requests",
        fix="Find out why requests kept failing",
        advice="Find out why real requests kept failing: start with the logs of your gateway or"
        " mesh",
        meaning="Your gateway or mesh counted more errors than this kind of kill has to cost.",
        page="fixes.md#errors-in-real-traffic",
        retest=Retest.RULES_IT_OUT,
        explains=Explains.FAILURES,
        onset=Onset.UNTIMED,
        needs_repeat=True,
    )
)
LOSES_DATA = _add(
    WeaknessFacts(
        code="losesData",
        problem="Loses acknowledged writes",
        fix="Persist and replicate each write",
        has_short_remedy=True,
        meaning="Your own test client (a witness) could not read back a write that had been"
        " acknowledged.",
        page="runbooks/ChaosdDataLost.md",
        retest=Retest.PASSES,
        # Losses come by chance, so any release and one lucky pass would look like a fix.
        fix_place=FixPlace.SETUP,
    )
)
LONG_OUTAGE = _add(
    WeaknessFacts(
        code="longOutage",
        problem="Is down for too long",
        fix="Shorten the outage",
        has_short_remedy=True,
        meaning="The witness saw an outage beyond its tolerance.",
        page="fixes.md#other-fixes",
        retest=Retest.PASSES,
        fix_place=FixPlace.RELEASE,
    )
)
SLOW_FAILOVER = _add(
    WeaknessFacts(
        code="slowFailover",
        problem="Fails over slowly",
        fix="Find out why the failover was slow",
        advice="Find out why the failover was slow: check its leader election timeouts, and the"
        " other pods' logs",
        meaning="The workload had no leader for too long.",
        page="fixes.md#other-fixes",
        retest=Retest.PASSES,
        fix_place=FixPlace.RELEASE,
    )
)
API_STALLS = _add(
    WeaknessFacts(
        code="apiStalls",
        problem="Stalls the Kubernetes API",
        fix="Find out why the Kubernetes API stalled",
        has_short_remedy=True,
        meaning="After a kill of etcd or an API server, an API server on another node answered no"
        " read for 10 seconds.",
        page="etcd.md#the-kubernetes-api",
        retest=Retest.PASSES,
        fix_place=FixPlace.CLUSTER,
    )
)
NOT_RECOVERED = _add(
    WeaknessFacts(
        code="notRecovered",
        problem="Doesn't recover",
        fix="Find out why it didn't recover",
        advice="Find out why it didn't recover in time: start with its Events and logs",
        meaning="The pods weren't Ready again by the policy's `deadline`.",
        page="runbooks/ChaosdNotRecovered.md",
        retest=Retest.PASSES,
    )
)
NO_CAPACITY = _add(
    WeaknessFacts(
        code="noCapacity",
        problem="No node has capacity for its new pod, or suits it",
        fix="Add capacity on nodes that the pod may use",
        advice="Add capacity on nodes that the pod may use: the scheduler found no node for it",
        meaning="The scheduler had found no node for the new pod by the policy's `deadline`.",
        page="runbooks/ChaosdNotRecovered.md",
        retest=Retest.PASSES,
        fix_place=FixPlace.CLUSTER,
    )
)
NOT_SERVED = _add(
    WeaknessFacts(
        code="notServed",
        problem="Stops serving",
        fix="Find out why it stopped serving",
        advice="Find out why it stopped serving: check its pods' logs, readiness probe and"
        " shutdown",
        meaning="Test connections or requests failed beyond the limit, and no other weakness"
        " explains that.",
        page="fixes.md#it-stopped-serving",
        retest=Retest.PASSES,
    )
)
PROBE_FAILED = _add(
    WeaknessFacts(
        code="probeFailed",
        problem="Makes a probe fail",
        fix="Find out why a probe failed",
        advice="Find out why that probe (a query or URL in chaosd's configuration) failed",
        meaning="One of your queries or URLs failed during the kill.",
        page="probes.md#which-kill-is-blamed",
        retest=Retest.PASSES,
    )
)
FALLS_WITH_OTHERS = _add(
    WeaknessFacts(
        code="fallsWithOthers",
        problem="Fails with another workload",
        fix="Tolerate the loss of a dependency's pod",
        meaning="The workload failed during several kills of another one.",
        page="fixes.md#another-workload-fails-too",
        retest=Retest.FOLLOWS_OWN_RULE,
    )
)
