"""A pass counts for an application only if the kill hit it, and a guess accuses nobody."""

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fleet.progress import Progress, ServiceStatus
from chaosd.evidence.selection.past_kills import summarize_kill
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.weakness_table import STAYS_IN_SERVICE, STOPS_BEFORE_PROXY
from chaosd.evidence.wording.account import tell
from chaosd.history.old_records import upgrade_kill
from chaosd.k8s.default_container import DEFAULT_CONTAINER, name_default_container
from chaosd.k8s.programs import PROGRAMS
from chaosd.ledger.ledger import Revision
from chaosd.ledger.proxied import HitContainer, HitRole
from chaosd.ledger.shown import Method, Shown, Weakness
from chaosd.measure.service.hit_container import with_hit
from chaosd.measure.service.pod_shape import shape_of
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.behind_proxy import without_calls
from chaosd.measure.shutdown.stop_order import stop_order_of
from tests.evidence.kills import DOWN, KEPT, NOW, OLD, WEB, kill
from tests.evidence.sparing import open_failures
from tests.measure.kills import CRASH, PROBED, Kills, codes, web
from tests.measure.pod_shapes import (
    APP,
    CACHE,
    ENVOY,
    EXPORTER,
    HAPROXY,
    HTTPD,
    NGINX,
    PORT,
    SERVER,
    box,
    get,
    pod_of,
)
from tests.support.scenes.scene import policy
from tests.support.tables import named_rows

SLEEP = {"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}
PHP = box("php-fpm", 9000)
DOORMAN = box("doorman", PORT, probe=get("/up", PORT))
INVOICES = APP | {"name": "invoice-exporter"}
TRACER = {"name": "tracer", "ports": [{"containerPort": 2000, "protocol": "UDP"}]}
CLEAN = Shown(checks={WEB: replace(KEPT, method=Method.PATH)})
FAILED = Shown(checks={WEB: DOWN})


def serving_of(pod):
    return Serving("web", PORT, shape=shape_of(pod, PORT))


def kill_of(pod, action=Action.CRASH, named=None, shown=CLEAN, days=1, **more):
    container = None if action is Action.EVICT else named or name_default_container(pod)
    shown = with_hit(shown, pod, serving_of(pod), container, is_named=bool(named))
    return kill(days, action=action, shown=shown, **more)


def why_unearned(*kills, is_asked=False):
    past = [summary for each in kills for summary in summarize_kill(each)]
    return unearned_reasons(policy(after=("crash",)), past, OLD, NOW, is_asked=is_asked)


@pytest.mark.parametrize("action", [Action.CRASH, Action.FREEZE])
@named_rows(
    "containers",
    {
        "nginx before PHP": [NGINX, PHP],
        "nginx before a Unix socket": [NGINX, box("shop")],
        "nginx before an exporter of invoices": [NGINX, INVOICES],
        "Apache between Envoy and PHP": [HTTPD, PHP, ENVOY],
        "HAProxy": [HAPROXY, box("app", 8081)],
        "an unknown proxy": [DOORMAN, APP],
        "an unknown proxy before PHP": [DOORMAN, PHP],
        "a log shipper first": [box("tailer"), SERVER],
    },
)
def test_a_fault_that_may_have_missed_the_application_is_no_pass(containers, action):
    pod, application = pod_of(*containers), containers[1]["name"]
    account = tell(kill_of(pod, action))
    assert account.word == "recovered"
    assert f"{application}) in the pod annotation {DEFAULT_CONTAINER}" in account.next_step
    assert tell(kill_of(pod, action, shown=FAILED)).word == "not survived"
    assert tell(kill_of(pod_of(*containers, default=application), action)).word == "survived"


@pytest.mark.parametrize("action", [Action.EVICT, Action.CRASH, Action.FREEZE])
@named_rows(
    "containers",
    {
        "behind Envoy": [APP, CACHE, ENVOY, EXPORTER],
        "behind nginx": [APP, NGINX],
        "behind an unknown proxy": [APP, DOORMAN],
        "an exporter of invoices": [INVOICES, NGINX],
        "with helpers": [SERVER | SLEEP, EXPORTER, CACHE, box("other", 1), box("tailer")],
        "with a probed exporter": [SERVER, box("exporter", 9113, probe=get("/", 9113))],
        "with Dapr": [SERVER, box("daprd", 3500, probe=get("/v1.0/healthz", 3501))],
        "with OPA": [SERVER, box("opa", 8181, probe=get("/health", 8181))],
        "itself nginx": [NGINX | SLEEP, EXPORTER, TRACER],
        "in a mesh": [box("linkerd-proxy", 4191, probe=get("/ready", 4191)), SERVER],
    },
)
def test_common_pods_pass_without_a_remark(containers, action):
    account = tell(kill_of(pod_of(*containers), action))
    assert account.word == "survived"
    assert not account.warnings


def test_the_annotation_wins_over_every_name():
    for name in (name for row in PROGRAMS for name in row.all_names):
        front = NGINX | {"name": "front", "image": "nginx"}
        shape = shape_of(pod_of(front, APP | {"name": name}, default=name), PORT)
        assert (shape.application, shape.front, shape.path) == (name, "front", "/up")


def test_a_store_is_no_sidecar_of_its_sentinel():
    assert shape_of(pod_of(box("redis", 6379), box("sentinel", 26379))).application == "redis"


@named_rows(
    ("containers", "word"),
    {
        "they stop together": ([DOORMAN | SLEEP, APP | SLEEP], "survived"),
        "it could hide a stopped application": ([DOORMAN | SLEEP, APP], "recovered"),
    },
)
def test_an_eviction_behind_what_may_be_a_proxy(containers, word):
    account = tell(kill_of(pod_of(*containers), Action.EVICT))
    assert account.word == word
    assert "If it is app," in account.warnings[0]
    settled = tell(kill_of(pod_of(*containers, default="doorman"), Action.EVICT))
    assert settled.word == "survived"
    assert not settled.warnings


def test_a_pass_on_a_named_sidecar_says_so_and_earns_nothing():
    pod = pod_of(APP, NGINX)
    of_sidecar = kill_of(pod, named="nginx")
    assert tell(of_sidecar).word == "survived"
    assert "only about container nginx" in tell(of_sidecar).warnings[0]
    progress = Progress.of_kills(WEB, [of_sidecar], NOW)
    assert (progress.status, progress.unjudged) == (ServiceStatus.UNJUDGED, "onlyProxy")
    assert "hit a sidecar" in why_unearned(of_sidecar)[0].detail
    assert why_unearned(of_sidecar, is_asked=True)
    assert not why_unearned(kill_of(pod, named="app", days=2), of_sidecar)


@pytest.mark.parametrize("retested", ["app", "nginx"])
@pytest.mark.parametrize("failed", ["app", "nginx"])
def test_only_a_kill_of_the_same_container_confirms_a_fix(failed, retested):
    pod, changed = pod_of(APP, NGINX), Revision("9", "bbbb")
    weak = replace(FAILED, weaknesses=(Weakness(STAYS_IN_SERVICE, "it stayed"),))
    fixed = replace(CLEAN, passed={STAYS_IN_SERVICE: "it left"})
    kills = [
        kill_of(pod, Action.FREEZE, failed, weak, days=2),
        kill_of(pod, Action.FREEZE, retested, fixed, revision=changed),
    ]
    assert bool(Progress.of_kills(WEB, kills, NOW, changed).fixed) is (failed == retested)
    assert bool(open_failures(kills)) is (failed != retested)


@named_rows(
    ("hit", "word"),
    {
        "nothing recorded": (None, "survived"),
        "the application": (HitContainer("app", "app"), "survived"),
        "another container": (HitContainer("nginx", "app"), "recovered"),
        "a later release's role": (HitContainer("app", "app", HitRole("new")), "recovered"),
    },
)
def test_the_records_of_other_releases(hit, word):
    stored = kill(1, action=Action.CRASH, shown=replace(CLEAN, container=hit))
    assert tell(upgrade_kill(stored)).word == word


@named_rows(
    ("pod", "is_weak"),
    {
        "only UDP": (pod_of(NGINX | SLEEP, TRACER), False),
        "only UDP, and first": (pod_of(TRACER, NGINX | SLEEP), False),
        "an unknown sidecar": (pod_of(NGINX | SLEEP, box("agent", 2000)), False),
        "an unknown sidecar first": (pod_of(box("agent", 2000), NGINX | SLEEP), False),
        "two unknown containers": (pod_of(box("agent", 2000), SERVER | SLEEP), False),
        "the annotation": (pod_of(NGINX | SLEEP, box("agent", 2000), default="agent"), True),
        "PHP": (pod_of(NGINX | SLEEP, PHP), True),
        "the first container": (pod_of(APP, NGINX | SLEEP), True),
        "all that Envoy could call": (pod_of(ENVOY | SLEEP, EXPORTER, APP), True),
    },
)
def test_hooks_are_a_weakness_only_if_the_application_is_no_guess(pod, is_weak):
    shown = without_calls(Shown(), stop_order_of(pod, serving_of(pod)), "no request")
    assert (STOPS_BEFORE_PROXY in codes(shown)) is is_weak


@pytest.mark.realtime
def test_a_whole_kill_records_that_the_policy_named_a_sidecar(tmp_path):
    def fill(cluster):
        web(2, PROBED)(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as deployment:
            deployment["spec"]["template"]["spec"]["containers"].append(box("tailer"))

    shown = Kills(tmp_path, fill, f"{CRASH}, container: tailer").first(
        lambda check: check.tries > 0
    )
    assert shown.container == HitContainer("tailer", "main", HitRole.NAMED_SIDECAR)
