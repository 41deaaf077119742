"""Facts in a workload's manifest that decide whether a rule applies, and whether a fix is safe.

An exemption needs a fact. A mere hint, such as a word in an image's name, only withholds a patch.
"""

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import pairwise, takewhile

from chaosd.k8s import pods
from chaosd.k8s.data import NODE_SERVICES
from chaosd.k8s.mesh import find_mesh
from chaosd.k8s.meta import Object
from chaosd.k8s.owner_keys import IGNORE_RISKS, read_written
from chaosd.k8s.owner_values import accepts_risk, parse_list
from chaosd.k8s.programs import (
    EDITIONS,
    PROGRAMS,
    STORE_COMMANDS,
    Role,
    Trait,
    is_store_image,
    names_with,
)
from chaosd.k8s.roles import role_of
from chaosd.k8s.scheduling import find_only_node
from chaosd.k8s.workers import find_job_runner, find_scheduler, find_worker_hint
from chaosd.risks.objects import Service, StatefulSet, Workload, is_metrics_name
from chaosd.risks.pod_template import Container, Mount, TemplateSpec, Variable
from chaosd.risks.ports import (
    exports_metrics,
    is_about_ports,
    list_settings,
    setting_name,
    shows_a_port,
)
from chaosd.text import clipped

_CLOUD_MANAGED_LABELS = (
    "addonmanager.kubernetes.io/mode",
    "eks.amazonaws.com/component",
    "kubernetes.azure.com/managedby",
)
"""Labels of workloads that a cloud provider manages. Changes to them would be reverted."""
_KUBEBUILDER_LABEL = "control-plane"
TELLING_KEYS = (IGNORE_RISKS, _KUBEBUILDER_LABEL, *_CLOUD_MANAGED_LABELS)
"""The labels and annotations of an object that anything here reads."""

_STORES = names_with(Trait.STORE)
_OTHER_STATEFUL = names_with(Trait.KEEPS_STATE)
_STORE_PORTS = frozenset(
    {1433, 1521, 1883, 2181, 2379, 3306, 4222, 5432, 5672, 5984, 6333, 6379, 6650, 7687, 8983}
    | {9042, 9092, 9200, 11211, 19530, 26257, 27017, 61616}
)
_STORE_VARIABLES = frozenset(
    """KAFKA_BROKER_ID KAFKA_CFG_NODE_ID KAFKA_NODE_ID MSSQL_PID PGDATA ZOO_MY_ID
    discovery.type""".split()
)
"""Settings of a store's server, which its clients have no use for."""
_STORE_PROXIES = names_with(Trait.KEEPS_NO_DATA)
_EMBEDDED_DATABASE = re.compile(r"\A(?:sqlite|jdbc:(?:h2:(?!tcp|ssl)|sqlite:))|\.sqlite3?\Z", re.I)
_DATA_PATH = re.compile(
    r"(?!/var/lib/istio/)"
    r"(?:.*/(?:data|db|uploads)/?|/(?:data|bitnami|var/opt)/.+|/var/lib/(?!nginx).+)"
)
_ELECTION_FLAG = re.compile(
    r"--?(?P<off>no-|disable-)?(?:enable-)?leader[-_.]?elect(?:ion)?(?:[-_.]enabled?)?"
    r"(?P<setting>[-_.][^=]*)?(?:=(?P<value>.*))?",
    re.IGNORECASE,
)
_ELECTION_VARIABLE = re.compile(
    r"(?:\w*?_)??(?P<off>DISABLE_)?LEADER_ELECT(?:ION)?(?:_ENABLED?)?", re.ASCII
)
_OPERATOR_VARIABLES = frozenset({"WATCH_NAMESPACE", "OPERATOR_NAME", "OPERATOR_NAMESPACE"})
_CONTROLLER_WORDS = frozenset({"operator", "controller", "scheduler"})
_PROXY_WORDS = frozenset({"proxy"}).union(
    *(row.names.split() for row in PROGRAMS if row.role is Role.PROXY)
)
"""The last words of images that only pass requests on. A web server may be the application."""
_STAND_INS = frozenset({"emulator", "emulators", "fake", "inmemory"})
_SINGLE_ROLES = frozenset(
    {"master", "leader", "coordinator", "jobmanager", "singleton", "notebook"}
)
_DATA_SETTINGS = tuple(
    """data-dir datadir data-directory db-path dbpath db-file database-path storage-path
    storage-dir storagedatapath tsdb-path store-dir in-memory inmemory""".split()
)
_BACKENDS = (
    "storage",
    "store",
    "backend",
    "database",
    "db",
    "type",
    "driver",
    "engine",
    "provider",
)
_LOCAL_BACKENDS = frozenset({"memory", "inmemory", "in-memory", "inmem", "badger", "boltdb", "h2"})
_REMOTE_URL = re.compile(
    r"hdfs:|\$\(\w+\)://[^/.]|(?:jdbc:)?(?:s3[an]?|gc?s|az(?:ure|blob)?|abfss?|wasbs?|oss|https?"
    r"|rediss?|postgres(?:ql)?|mysql|mariadb|mssql|sqlserver|mongodb|clickhouse|etcd|sftp)"
    r"(?:\+\w+)?://[^/.]",
    re.IGNORECASE,
)
"""Any other scheme may be that of an embedded store."""
_LOOPBACK_URL = re.compile(
    r"[^/]*//(?:[^/@]*@)?(?:localhost|127\.0\.0\.1|\[::1\])(?::[^/@?;]*)?(?:[/?;]|\Z)",
    re.IGNORECASE,
)
_SCRAPERS = names_with(Trait.MAY_POLL)
_SCRAPER_FLAGS = ("promscrape-config",)
_LOAD_GENERATORS = names_with(Trait.GENERATES_LOAD)
_FALSE = frozenset({"false", "f", "0", "no", "off"})
_MAX_NAME_LENGTH = 100


def ignored_rules(item: Object) -> list[str]:
    """The rules whose risks the annotation of an object, or of its pod template, accepts."""
    of_pods = item.template.metadata.annotations if isinstance(item, Workload) else None
    text = read_written((item.metadata.annotations, None, of_pods, None), IGNORE_RISKS)
    return parse_list(text) if text else []


def is_ignored(item: Object, rule: str) -> bool:
    """Whether an object's annotation accepts the risk of this rule."""
    return accepts_risk(ignored_rules(item), rule)


def is_cloud_managed(item: Object) -> bool:
    """Whether a cloud provider manages an object."""
    return any(label in item.labels for label in _CLOUD_MANAGED_LABELS)


def has_disks(workload: Workload) -> bool:
    """Whether its pods have volumes that outlive them."""
    return bool(workload.spec.volume_claim_templates) or has_shared_disk(workload.template.spec)


def has_shared_disk(spec: TemplateSpec) -> bool:
    """Whether all its pods mount the same disk, which may be attachable to one node only."""
    return any(volume.is_disk for volume in spec.volumes or ())


def node_data(spec: TemplateSpec) -> str | None:
    """The path of a hostPath volume whose content another node may not have."""
    for volume in spec.volumes or ():
        if volume.host_path is not None and not NODE_SERVICES.fullmatch(volume.host_path.path):
            return volume.host_path.path
    return None


def keeps_data(workload: Workload) -> bool:
    """Whether its pods hold data, so that they may be members of a quorum."""
    spec = workload.template.spec
    has_store = any(map(is_store, spec.containers or ()))
    return has_disks(workload) or has_store or node_data(spec) is not None


def describe_data(workload: Workload) -> str | None:
    """What suggests that its pods hold data, as a clause. This also goes by mere hints."""
    spec = workload.template.spec
    if has_disks(workload):
        return "it has a persistent volume"
    if path := node_data(spec):
        return f"it mounts {path} from its node"
    for _, container in spec.serving_containers():
        if container.image_name not in _STORE_PROXIES and (
            sign := _sign_of_store(container, ())
            or _sign_in_scratch_volumes(container, spec)
            or _sign_of_local_storage(container)
            or _sign_of_database(_product(container), container.name)
        ):
            return sign
    return "it is a StatefulSet" if isinstance(workload, StatefulSet) else None


def pinned_node(spec: TemplateSpec) -> str | None:
    """The only node that its pods may run on, if the manifest names one."""
    return spec.node_name or find_only_node(spec.node_selector, spec.node_terms)


def _product(container: Container) -> str:
    """The last word of its image that says what it is: ``mssql`` for ``mssql/server:2022``."""
    folder = container.image.partition("@")[0].rpartition("/")[0].rpartition("/")[2]
    words = container.image_words
    return next((word for word in reversed(words) if word not in EDITIONS), folder)


def is_named_as_store(container: Container) -> bool:
    """Like :func:`is_store`, but also for an image that is built on one, like ``shop-mysql``."""
    return _product(container) in _STORES


def is_store(container: Container) -> bool:
    """Whether its image is a well-known data store, and not a tool for one, like ``kafka-ui``."""
    return is_store_image(container.image_name)


def elects_leader(spec: TemplateSpec) -> bool | None:
    """Whether a flag or variable turns leader election on or off; None if there is neither.

    A setting such as ``--leader-election-namespace`` means that it is on by default.
    """
    switches = [on for container in spec.containers or () for on in _election_switches(container)]
    return all(switches) if switches else None


def _election_switches(container: Container) -> Iterator[bool]:
    words = " ".join(container.command_line).split()
    for word, following in pairwise([*words, ""]):
        if match := _ELECTION_FLAG.fullmatch(word):
            value = (match["value"] or following).strip("\"'").lower()
            yield bool(match["setting"]) or (value in _FALSE) == bool(match["off"])
    for variable in container.env or ():
        if variable.value is not None and (match := _match_election_variable(variable.name)):
            yield (str(variable.value).lower() in _FALSE) == bool(match["off"])


def _match_election_variable(name: str) -> re.Match[str] | None:
    is_candidate = "LEADER" in name and len(name) < _MAX_NAME_LENGTH
    return _ELECTION_VARIABLE.fullmatch(name) if is_candidate else None


def containers_behind(spec: TemplateSpec, service: Service) -> Sequence[Container]:
    """The containers that declare a port of this Service, or all of them if none does."""
    containers = spec.containers or ()
    targets = {port.target for port in service.ports}
    return [it for it in containers if not targets.isdisjoint(it.tcp_ports)] or containers


def doubt_about_second_pod(
    workload: Workload, service: Service, *, is_autoscaled: bool
) -> str | None:
    """What suggests that a second pod would not be a replica of the first, as a clause.

    If an autoscaler may add pods already, that outweighs what mere names suggest.
    """
    spec = workload.template.spec
    if not spec.containers:
        return "its containers are not known"
    if path := node_data(spec):
        return f"it mounts {path} from its node"
    update = workload.spec.strategy.rolling_update
    if update is not None and update.max_surge in (0, "0%"):
        return "its rollouts never run two pods at once"
    if elects_leader(spec) is False:
        return "its leader election is turned off"
    if workload.labels.get(_KUBEBUILDER_LABEL, "").endswith("controller-manager"):
        return "it is labelled as a controller, and has no flag for leader election"
    behind = containers_behind(spec, service)
    if exporter := _find_exporter(spec.containers, behind):
        return f"a second {exporter.image_name} may report every metric twice"
    fronts = _find_fronts(spec.containers, behind)
    ports = [port.target for port in service.ports if port.target in _STORE_PORTS]
    for _, container in spec.serving_containers():
        targets = ports if container in behind else []
        is_store_elsewhere = container.image_name in _STORE_PROXIES and container not in fronts
        of_store = None if is_store_elsewhere else _sign_of_store(container, targets)
        if doubt := of_store or _doubt_about(container, spec):
            return doubt
    servers = (it for it in behind if not _is_named_as_proxy(it) or it in fronts)
    by_name = () if is_autoscaled else (_sign_in_names(workload, it) for it in servers)
    of_worker = None if is_autoscaled else _sign_of_worker(workload, behind)
    return next(filter(None, (*map(_sign_in_settings, behind), *by_name, of_worker)), None)


def describe_worker(workload: Workload, container: Container) -> str | None:
    """Say why a container seems to be a worker, in words that follow "it"."""
    if runner := find_job_runner(container.command_line):
        return f"runs {runner.name}"
    word = find_worker_hint(container.command_line, workload.name, container.name)
    return word and f'has "{word}" in its name or command'


def _sign_of_worker(workload: Workload, behind: Sequence[Container]) -> str | None:
    """What suggests that its Service is only a placeholder, as some charts give every workload."""
    for container in behind:
        if sign := describe_worker(workload, container):
            return f"it {sign}, and one worker may be what limits or orders its jobs"
    spec = workload.template.spec
    if not any(shows_a_port(container) for _, container in spec.serving_containers()):
        return "it declares no port, so it may be a worker or a scheduler"
    return None


def _find_fronts(containers: Sequence[Container], behind: Sequence[Container]) -> list[Container]:
    """Find the proxies ``behind`` a Service that may forward to a program in their own pod.

    Their port and the workload's name then describe that program, which may be a store.
    """
    if len(behind) == len(containers):  # that program is then checked itself
        return []
    proxies = [container for container in behind if _role(container).may_forward]
    roles = (_role(container) for container in containers if not find_mesh(container.name))
    return proxies if proxies and not {Role.UNKNOWN, Role.BACKEND}.isdisjoint(roles) else []


def _role(container: Container) -> Role:
    return role_of(pods.Container(container.name, image=container.image))


def _is_named_as_proxy(container: Container) -> bool:
    return container.image_name in _STORE_PROXIES or _product(container) in _PROXY_WORDS


def _find_exporter(
    containers: Sequence[Container], behind: Sequence[Container]
) -> Container | None:
    """The exporter that is a pod's purpose. A sidecar reports on its own pod, so each needs one."""
    is_proxied = all(_product(container) in _PROXY_WORDS for container in behind)
    mains = containers[:1] if is_proxied else behind
    return mains[0] if all(map(exports_metrics, mains)) else None


def _sign_in_names(workload: Workload, container: Container) -> str | None:
    """What its authors call a container that serves requests, if that is no replica."""
    words = container.image_words
    if words[-1] == "local" or not _STAND_INS.isdisjoint((*words, *container.command_line)):
        return f"image {container.image_name} may be an emulator that keeps its data in the pod"
    if any(f"-{scraper}-" in f"-{container.image_name}-" for scraper in _SCRAPERS):
        return f"a second {container.image_name} would report all that it polls twice"
    if not _LOAD_GENERATORS.isdisjoint((*words, *container.command_line[:1])):
        return f"a second {container.image_name} would double the load it generates"
    subcommands = takewhile(lambda word: not word.startswith("-"), container.command_line)
    if role := next((word for word in subcommands if word in _SINGLE_ROLES), None):
        return f"it runs as {role}, which suggests that there must be only one"
    component = workload.pod_labels.get("app.kubernetes.io/component", "")
    if sign := _sign_of_database(_product(container), container.name, workload.name, component):
        return sign
    # A workload may be named after its branch.
    own_name = "" if workload.name.endswith("master") else workload.name
    for name in (_product(container), container.name, component, own_name):
        if name.rpartition("-")[2] in _SINGLE_ROLES or name == container.image_name == "hub":
            return f"the name {clipped(name)} suggests that there must be only one"
    for name in (container.name, *(port.name for port in container.ports or ())):
        if name in _STORES or name == "db":
            return f"the name {name} suggests a data store"
    return None


def _sign_of_database(*names: str) -> str | None:
    for name in names:
        word = name.rpartition("-")[2]
        if word.endswith("db") or word == "database":
            return f"the name {clipped(name)} suggests a data store"
    return None


def _sign_of_local_storage(container: Container) -> str | None:
    for name, value in list_settings(container):
        if _is_local_storage(name, value):
            return f"its setting {name} suggests data in the pod"
    return None


def _sign_in_settings(container: Container) -> str | None:
    if sign := _sign_of_local_storage(container):
        return sign
    is_database = bool({"db", "database"}.intersection(container.image_words))
    for name, value in list_settings(container):
        if value.lower() in _SINGLE_ROLES and _may_be_own_role(name, is_database=is_database):
            return f"its setting {name} suggests that there must be only one"
        if _sends_metrics(name):
            return f"its setting {name} suggests that a second pod would send every metric again"
    return None


def _sends_metrics(setting: str) -> bool:
    return setting.endswith(_SCRAPER_FLAGS) or setting == "sink"


def _may_be_own_role(setting: str, *, is_database: bool) -> bool:
    """``SPARK_MODE`` may be its own role. ``DB_ROLE`` is that of the server it connects to."""
    is_about_another = setting.startswith(("db-", "database-")) and not is_database
    return setting.endswith(("mode", "role")) and not is_about_another


def _is_local_storage(name: str, value: str) -> bool:
    if name.endswith(_DATA_SETTINGS):
        is_remote = _REMOTE_URL.match(value) and not _LOOPBACK_URL.match(value)
        return value.lower() not in _FALSE and not is_remote
    return value.lower() in _LOCAL_BACKENDS and "cache" not in name and name.endswith(_BACKENDS)


def _sign_of_store(container: Container, targets: Sequence[int | str]) -> str | None:
    """What suggests that it keeps state. A Service sends it requests on the ports ``targets``."""
    name = container.image_name
    product = _product(container)
    if product == "vault" and "agent" in container.command_line:
        return None
    if product in _STORES or not _OTHER_STATEFUL.isdisjoint((name, product)):
        shown = name if product in name else f"{product}/{name}"
        return f"image {shown} may keep state in its pod"
    for word in container.command_line[:1]:
        if word.rpartition("/")[2] in STORE_COMMANDS:
            return f"it runs {word}"
    for variable in container.env or ():
        if _names_store(variable):
            return f"its variable {variable.name} suggests a database in the pod"
    declared = (it.container_port for it in container.ports or () if not is_metrics_name(it.name))
    for port in (*declared, *targets):
        if port in _STORE_PORTS:
            return f"port {port} is usually that of a data store"
    return None


def _names_store(variable: Variable) -> bool:
    value = variable.value
    is_embedded = isinstance(value, str) and _EMBEDDED_DATABASE.search(value) is not None
    return is_embedded or variable.name in _STORE_VARIABLES


def _doubt_about(container: Container, spec: TemplateSpec) -> str | None:
    if scheduler := find_scheduler(container.command_line):
        return f"it runs {scheduler.name}, and a second one may start every periodic job twice"
    # A second pod that stays Pending would make its budget block every drain.
    for device in container.devices:
        return f"each pod needs its own {device}"
    if sign := _sign_in_scratch_volumes(container, spec):
        return sign
    # With this flag, ingress controllers serve from every pod and only write status from one.
    has_election = any(word.startswith("--election-id") for word in container.command_line)
    if may_be_controller(container) and not has_election:
        return "it may be a controller, and has no flag for leader election"
    return None


def _sign_in_scratch_volumes(container: Container, spec: TemplateSpec) -> str | None:
    scratch = {volume.name for volume in spec.volumes or () if volume.empty_dir or volume.ephemeral}
    for mount in container.volume_mounts or ():
        if mount.name in scratch and is_data_mount(mount):
            return f"each pod has its own {mount.mount_path}"
    return None


def may_be_controller(container: Container) -> bool:
    """Whether its image or its variables are like those of a controller."""
    has_variable = any(variable.name in _OPERATOR_VARIABLES for variable in container.env or ())
    is_manager = container.image_words[-2:] == ["controller", "manager"]
    return has_variable or is_manager or _product(container) in _CONTROLLER_WORDS


def is_telling_variable(variable: Variable) -> bool:
    """Whether anything here reads this variable."""
    if _is_telling_name(variable.name[:_MAX_NAME_LENGTH]) or _names_store(variable):
        return True
    value = variable.value.lower() if isinstance(variable.value, str) else ""
    return value in _LOCAL_BACKENDS or value in _SINGLE_ROLES


@lru_cache(maxsize=1024)
def _is_telling_name(name: str) -> bool:
    if name in _OPERATOR_VARIABLES or _match_election_variable(name):
        return True
    setting = setting_name(name)
    return is_about_ports(setting) or setting.endswith(_DATA_SETTINGS) or _sends_metrics(setting)


def is_data_mount(mount: Mount) -> bool:
    """Whether programs usually keep their data at this path."""
    return _DATA_PATH.fullmatch(mount.mount_path) is not None
