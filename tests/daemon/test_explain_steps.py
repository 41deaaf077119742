"""Every next step leads somewhere: each test does what ``explain`` says, until it says no more."""

import re
from dataclasses import dataclass, field, replace
from datetime import timedelta
from string import Formatter

import msgspec
import yaml

from chaosd.config.front_door import FrontDoor
from chaosd.config.model import Action, BudgetMode, Select
from chaosd.config.take import Take
from chaosd.daemon.explain import explain
from chaosd.evidence.next_steps import Step
from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.k8s.owner_keys import CHECK_PATH, CHECK_SERVICE, SLOW_PATH
from chaosd.ledger.refusing_hosts import with_refusal
from chaosd.sandbox.scenarios import witness
from tests.evidence.steps import ONLY_AFTER_A_KILL
from tests.measure.front_door.routes import ADDRESS, HOST, LISTED, PORT, balancer, ingress, install
from tests.measure.reach import NEIGHBORS_ONLY, add_canary, apply_policy
from tests.support import scenarios
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.tables import named_rows

LONG = {"deadline": timedelta(minutes=5), "hold": timedelta(seconds=60)}
FREEZE = {"action": Action.FREEZE, "service_check": "requests", **LONG}
CUT = {"action": Action.CUT, **LONG}
TAKE_TWO = {"take": Take(2), "pdb": BudgetMode.BYPASS}
PATHS = {CHECK_PATH: "/orders", SLOW_PATH: "/report"}
WORST_FIRST = ["unmeasured", "recovered", "survived"]


@dataclass(frozen=True)
class Setup:
    """The workload web, and all that a step can change."""

    ports: tuple[str, ...] = ("http",)
    app_protocol: str | None = None
    services: dict = field(default_factory=lambda: {"web": {}})
    notes: dict = field(default_factory=dict)
    policy: dict = field(default_factory=dict)
    witness: dict | None = None
    routes: tuple = ()
    door: FrontDoor | None = None
    refused_days_ago: int | None = None
    keeps_data: bool = False
    in_mesh: bool = False
    behind_nginx: dict | None = None
    """The readiness probe of an application whose ports nginx has."""
    front_image: str = "nginx"
    pod_notes: dict = field(default_factory=dict)
    has_istio: bool = False
    on_host_network: bool = False
    has_vetoed_pod: bool = False
    service_status: int = 200
    network_policies: tuple = ()
    has_canary_opted_in: bool | None = None

    def annotated(self, key, value):
        return replace(self, notes=self.notes | {key: value})

    def fill(self, cluster):
        numbered = list(enumerate(self.ports, PORT))
        container = {
            "ports": [{"name": name, "containerPort": number} for number, name in numbered],
            "readinessProbe": {"exec": {"command": ["ready"]}},
        }
        kind = "statefulsets.apps" if self.keeps_data else "deployments.apps"
        create = scenarios.stateful_set if self.keeps_data else scenarios.deployment
        create(cluster, "shop", "web", 3, opt_in=True, container=container)
        with cluster.edit(kind, "shop", "web") as item:
            consent = {"chaosd.io/cut": "dns", "chaosd.io/allow-outage": "true"}
            item["metadata"]["annotations"] = consent | self.notes
            item["spec"]["template"]["spec"]["hostNetwork"] = self.on_host_network
            if self.behind_nginx:
                containers = item["spec"]["template"]["spec"]["containers"]
                containers[0]["image"] = self.front_image
                containers.append({"name": "app", "readinessProbe": self.behind_nginx})
            item["spec"]["template"]["metadata"].setdefault("annotations", {}).update(
                self.pod_notes
            )
            if self.has_istio:
                item["spec"]["template"]["spec"]["containers"].append({"name": "istio-proxy"})
            if self.in_mesh:
                item["spec"]["template"]["spec"]["containers"].append({"name": "linkerd-proxy"})
        protocol = {"appProtocol": self.app_protocol} if self.app_protocol else {}
        ports = [{"name": name, "port": number, **protocol} for number, name in numbered]
        for name, spec in self.services.items():
            scenarios.service(cluster, "shop", name, selector={"app": "web"}, ports=ports, **spec)
        if self.witness is not None:
            vars(witness(cluster, kind, "shop", "web")).update(self.witness)
        for manifest in self.network_policies:
            apply_policy(cluster, manifest)
        if self.has_canary_opted_in is not None:
            add_canary(cluster, container, opt_in=self.has_canary_opted_in)
        scenarios.namespace(cluster, HELPERS)
        scenarios.settle(cluster)
        install(cluster, *self.routes)
        for key in list(cluster.keys("pods")) if self.has_istio else ():
            with cluster.edit("pods", *key) as pod:  # as Istio's injector does
                pod["metadata"].setdefault("annotations", {}).setdefault(DEFAULT_CONTAINER, "main")
        if self.has_vetoed_pod:
            name = next(iter(cluster.all("pods", "shop")))["metadata"]["name"]
            with cluster.edit("pods", "shop", name) as pod:
                pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"

    def ask(self):
        """The best result, as ``explain`` gives it."""
        return self.explain().at_best

    def explain(self, target=""):
        keys = {"service_check": "connections"} | self.policy  # so that each step has a case
        kills = policy(select=Select(min_age=timedelta(0), names="^web$"), **keys)
        scene = Scene(configured(kills, helper=HELPER, front_door=self.door), self.fill)
        connection = scene.leader(without=("plan",)).connection
        scene.run(2)
        if self.service_status != 200:
            scene.fault(do="status", status=self.service_status, path="/services", count=99)
        ledger = scene.ledger()
        if self.refused_days_ago is not None:
            at = scene.now() - timedelta(days=self.refused_days_ago)
            ledger = msgspec.structs.replace(
                ledger, refusing_hosts=with_refusal({}, "shop", HOST, at)
            )
        answer = explain(target, connection, scene.configuration, ledger, {"web": ()}, {})
        (workload,) = answer.policies[0].eligible
        return workload


def add_path(setup, **_):
    return setup.annotated(CHECK_PATH, PATHS[CHECK_PATH])


def add_slow_path(setup):
    return setup.annotated(SLOW_PATH, PATHS[SLOW_PATH])


def add_witness(setup):
    return replace(setup, witness={"checks_data": False, "safe": None})


def name_protocol(setup):
    return add_witness(setup) if setup.ports == ("smtp",) else replace(setup, app_protocol="http")


def name_service(setup):
    setup = replace(setup, services=setup.services | {"plain": {}})
    return setup.annotated(CHECK_SERVICE, f"plain:{PORT}")


def fix_cause(setup, why):
    if "may send the request elsewhere" in why:
        return replace(setup, routes=setup.routes[:1])
    (key,) = (key for key in PATHS if key in why)
    return setup.annotated(key, PATHS[key])


def admit_chaosd(setup, workload):
    suggested = yaml.safe_load(setup.explain(workload).network_policy)
    return replace(setup, network_policies=(*setup.network_policies, suggested))


TAKE = {
    Step.ADMIT_CHAOSD: admit_chaosd,
    Step.OPT_IN_SIBLINGS: lambda setup: replace(setup, has_canary_opted_in=True),
    Step.ADD_PATH: add_path,
    Step.FIX_PATH: add_path,
    Step.PATH_PAST_PROXY: add_path,
    Step.ADD_CALLS: lambda setup: replace(
        setup, policy=setup.policy | {"service_check": "requests"}
    ),
    Step.ADD_SLOW_PATH: add_slow_path,
    Step.EVICT_WITH_SLOW_PATH: lambda setup: replace(add_slow_path(setup), policy={}),
    Step.OPT_IN: lambda setup: replace(setup, has_vetoed_pod=False),
    Step.ALLOW_SERVICES: lambda setup: replace(setup, service_status=200),
    Step.REPEAT: lambda setup: replace(setup, service_status=200),
    Step.NAME_SERVICE: name_service,
    Step.NAME_PROTOCOL: name_protocol,
    Step.NAME_PORT: lambda setup, port, **_: setup.annotated(CHECK_SERVICE, port),
    Step.NAME_APPLICATION: lambda setup, **_: replace(setup, pod_notes={DEFAULT_CONTAINER: "app"}),
    Step.HIT_APPLICATION: lambda setup, **named: replace(setup, policy=setup.policy | named),
    Step.FIX_CAUSE: fix_cause,
    Step.ADD_WITNESS: add_witness,
    Step.ADD_DATA_WITNESS: add_witness,
    Step.ADD_GRPC_WITNESS: add_witness,
    Step.HOLD_LONGER: lambda setup, **_: replace(setup, policy=setup.policy | LONG),
    Step.ADD_READ_BACK: lambda setup: replace(setup, witness=setup.witness | {"checks_data": True}),
    Step.ADD_SAFE: lambda setup: replace(setup, witness=setup.witness | {"safe": True}),
    Step.ADD_DEPENDENT_PATH: add_path,
    Step.SERVE_DEPENDENT_PATH: lambda setup, **_: replace(
        add_path(setup), ports=(*setup.ports, "http")
    ),
    Step.ADD_DOOR: lambda setup: replace(setup, door=LISTED, policy={}),
    Step.LIST_DOOR: lambda setup, **_: replace(setup, door=LISTED),
    Step.NAME_DOOR_SERVICE: lambda setup, **_: setup.annotated(CHECK_SERVICE, "www:http"),
    Step.EXEMPT_CHAOSD: lambda setup, **_: replace(setup, refused_days_ago=None),
}
"""What an owner does who reads each step. It gets the details that the step names."""

GRPC = ("grpc",)
BOTH_PATHS = [Step.ADD_PATH, Step.ADD_SLOW_PATH]
HEADLESS = {"web": {"clusterIP": "None"}}
NLB = (balancer(hostname="a.lb.example.com"),)
STICKY = ingress(notes={"nginx.ingress.kubernetes.io/affinity": "cookie"})
BEHIND_INGRESS = Setup(notes=PATHS, routes=(ingress(),), door=LISTED)
PROXY_FIRST = Setup(behind_nginx={"httpGet": {"port": 3000}}, notes=PATHS, policy=FREEZE)
CASES = {
    "a freeze of nginx": (PROXY_FIRST, [Step.NAME_APPLICATION]),
    "a crash of an unknown proxy": (
        replace(PROXY_FIRST, front_image="doorman", policy={"action": Action.CRASH}),
        [Step.NAME_APPLICATION],
    ),
    "Istio has made nginx the default": (
        replace(PROXY_FIRST, has_istio=True),
        [Step.NAME_APPLICATION],
    ),
    "its owner has made nginx the default": (
        replace(PROXY_FIRST, has_istio=True, pod_notes={DEFAULT_CONTAINER: "main"}),
        [],
    ),
    "a policy that names nginx": (
        replace(PROXY_FIRST, policy=FREEZE | {"container": "main"}),
        [Step.HIT_APPLICATION],
    ),
    "HTTP": (Setup(), BOTH_PATHS),
    "gRPC": (Setup(GRPC), [Step.ADD_CALLS, Step.ADD_WITNESS]),
    "an unknown port": (Setup(("api",)), [Step.NAME_PROTOCOL, *BOTH_PATHS]),
    "another protocol": (Setup(("smtp",)), [Step.NAME_PROTOCOL]),
    "two ports": (Setup(("http", "grpc"), notes=PATHS), [Step.NAME_PORT, Step.ADD_WITNESS]),
    "a mesh": (Setup(in_mesh=True), [Step.ADD_PATH]),
    "gRPC in a mesh": (Setup(GRPC, in_mesh=True), [Step.ADD_CALLS, Step.ADD_WITNESS]),
    "HTTP behind a proxy": (
        Setup(behind_nginx={"httpGet": {"port": 3000}}),
        [Step.ADD_CALLS, *BOTH_PATHS],
    ),
    "FastCGI behind a proxy": (
        Setup(behind_nginx={"tcpSocket": {"port": 9000}}),
        [Step.PATH_PAST_PROXY, Step.ADD_SLOW_PATH],
    ),
    "gRPC that a proxy may answer": (
        Setup(GRPC, behind_nginx={"tcpSocket": {"port": 9000}}),
        [Step.ADD_WITNESS],
    ),
    "a bad path": (Setup(notes=PATHS | {CHECK_PATH: "a b"}), [Step.FIX_CAUSE]),
    "a bad slow path": (Setup(notes=PATHS | {SLOW_PATH: "a b"}), [Step.FIX_CAUSE]),
    "a bad path in a mesh": (Setup(notes={CHECK_PATH: "a b"}, in_mesh=True), [Step.FIX_PATH]),
    "headless": (Setup(services=HEADLESS, notes=PATHS), [Step.NAME_SERVICE]),
    "a vetoed pod": (Setup(has_vetoed_pod=True, notes=PATHS), [Step.OPT_IN]),
    "a canary": (Setup(has_canary_opted_in=False), [Step.OPT_IN_SIBLINGS, *BOTH_PATHS]),
    **{
        f"a NetworkPolicy, {name}": (
            Setup(network_policies=(NEIGHBORS_ONLY,), notes=PATHS, policy=fields),
            [Step.ADMIT_CHAOSD],
        )
        for name, fields in {"an eviction": {}, "a freeze": FREEZE, "a cut": CUT}.items()
    },
    "no permission": (Setup(service_status=403, notes=PATHS), [Step.ALLOW_SERVICES]),
    "a failed read": (Setup(service_status=500, notes=PATHS), [Step.REPEAT]),
    "a worker": (Setup(services={}), [Step.ADD_WITNESS]),
    "a store": (
        Setup(("sql",), keeps_data=True),
        [Step.ADD_DATA_WITNESS, Step.ADD_READ_BACK, Step.ADD_SAFE],
    ),
    "two pods at once": (Setup(policy=TAKE_TWO), [Step.ADD_PATH, Step.EVICT_WITH_SLOW_PATH]),
    "two pods in a mesh": (Setup(policy=TAKE_TWO, in_mesh=True), [Step.ADD_PATH]),
    "a freeze of gRPC": (Setup(GRPC, policy=FREEZE), [Step.ADD_WITNESS]),
    "a freeze of gRPC that ends before its callers' limit": (
        Setup(GRPC, policy=FREEZE | {"hold": timedelta(seconds=31)}),
        [Step.HOLD_LONGER, Step.ADD_WITNESS],
    ),
    "a freeze of gRPC on the host's network": (
        Setup(GRPC, policy=FREEZE, on_host_network=True),
        [Step.ADD_GRPC_WITNESS],
    ),
    "a cut": (Setup(policy=CUT), [Step.ADD_DEPENDENT_PATH]),
    "a cut of gRPC": (Setup(GRPC, policy=CUT), [Step.SERVE_DEPENDENT_PATH]),
    "a cut of gRPC and HTTP": (Setup(("grpc", "http"), policy=CUT), [Step.ADD_DEPENDENT_PATH]),
    "a cut of a worker": (Setup((), services={}, policy=CUT), [Step.SERVE_DEPENDENT_PATH]),
    "a balancer": (Setup(routes=NLB, notes=PATHS), [Step.ADD_DOOR]),
    "a balancer for gRPC": (Setup(GRPC, routes=NLB), [Step.ADD_CALLS, Step.ADD_WITNESS]),
    "a listed balancer for gRPC": (
        Setup(GRPC, routes=NLB, door=LISTED),
        [Step.ADD_CALLS, Step.ADD_WITNESS],
    ),
    "a balancer with an IP": (Setup(routes=(balancer(ip=ADDRESS),), door=LISTED), BOTH_PATHS),
    "an unlisted balancer with an IP": (Setup(routes=(balancer(ip=ADDRESS),), notes=PATHS), []),
    "an unclear route": (replace(BEHIND_INGRESS, routes=(STICKY,)), []),
    "two balancers": (replace(BEHIND_INGRESS, routes=(ingress(), *NLB)), []),
    "an unlisted class": (
        replace(BEHIND_INGRESS, door=replace(LISTED, classes=("other",))),
        [Step.LIST_DOOR],
    ),
    "a route to another Service": (
        replace(BEHIND_INGRESS, services={"web": {}, "www": {}}, routes=(ingress(service="www"),)),
        [],
    ),
    "a route to another Service than its owner chose": (
        replace(
            BEHIND_INGRESS, services={"web": {}, "www": {}}, routes=(ingress(service="www"),)
        ).annotated(CHECK_SERVICE, "web:http"),
        [Step.NAME_DOOR_SERVICE],
    ),
    "a rival route": (
        replace(BEHIND_INGRESS, routes=(ingress(), ingress("site/home"))),
        [Step.FIX_CAUSE],
    ),
    "a host that refused": (replace(BEHIND_INGRESS, refused_days_ago=1), [Step.EXEMPT_CHAOSD]),
}


def parse_step(advice):
    """The step in a sentence of ``explain``, and its details."""
    for step in Step:
        pattern = "".join(
            re.escape(words) + (f"(?P<{name}>.+)" if name else "")
            for words, name, *_ in Formatter().parse(step.value)
        )
        if match := re.fullmatch(rf"(?:.+\. )?To check .+?, {pattern}\.", advice):
            return step, match.groupdict()
    raise AssertionError(f"not a Step: {advice}")


@named_rows(("setup", "steps"), CASES)
def test_every_next_step_leads_somewhere(setup, steps):
    best = setup.ask()
    taken = []
    while best.advice:
        step, details = parse_step(best.advice)
        assert step not in taken, f"it leads in a circle: {best.advice}"
        taken.append(step)
        setup = TAKE[step](setup, **details)
        before, best = best, setup.ask()
        assert best.text != before.text
        if step is not Step.NAME_PORT:  # a gRPC port takes no path
            assert WORST_FIRST.index(best.outcome) >= WORST_FIRST.index(before.outcome)
    assert (taken, best.outcome) == (steps, "survived")


def test_every_step_has_a_case():
    assert {step for _, steps in CASES.values() for step in steps} == set(Step) - ONLY_AFTER_A_KILL


@named_rows(
    "setup",
    {
        "a freeze without an HTTP probe": Setup(policy=FREEZE),
        "gRPC and HTTP behind a proxy": Setup(("grpc", "http"), behind_nginx={"exec": {}}),
    },
)
def test_a_path_is_suggested_where_it_decides(setup):
    before = setup.ask()
    assert CHECK_PATH in before.advice
    assert before.outcome != add_path(setup).ask().outcome == "survived"


@named_rows("route", {"bypassed": balancer(ip=ADDRESS), "unclear": STICKY})
def test_no_path_is_asked_for_a_balancer_that_cannot_be_checked(route):
    setup = Setup(routes=(route,), door=LISTED)
    assert setup.ask().load_balancer == add_path(setup).ask().load_balancer


def test_no_second_service_is_advised_for_a_node_local_one():
    best = Setup(services={"web": {"internalTrafficPolicy": "Local"}}, notes=PATHS).ask()
    assert (best.outcome, best.step) == ("recovered", None)


def test_a_witness_decides_a_freeze_that_gets_no_requests():
    setup = Setup(("dns",), policy=FREEZE)
    assert (setup.ask().outcome, "witness" in setup.ask().step) == ("unmeasured", True)
    assert add_witness(setup).ask().outcome == "survived"


def test_a_freeze_of_grpc_says_what_it_asks_of_real_callers():
    assert Setup(GRPC, policy=FREEZE).ask().real_callers.endswith("within 35 s")
    assert Setup(policy=FREEZE).ask().real_callers is None
