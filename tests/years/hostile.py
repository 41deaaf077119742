"""What a hostile tenant can write into each field that chaosd reads.

tests/real/test_tenant.py checks that a real API server accepts these values, and refuses those that
are listed as refused. tests/years/test_tenant.py checks that no field is missing.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Any

from tests.years.decoders import keys_in_source

type Json = dict[str, Any]

ODD = "a/b\n\r\t\x1b[31m\x9b2J\x07\x00<script>alert(1)</script> {0} %s `'\"\\ \u202e😀 ../?#"
INT32 = 2**31 - 1
INT64 = 2**63 - 1
SENT_AS = {
    "10000-01-01T22:59:59": "9999-12-31T23:59:59{}-23:00",
    "-0001-12-31T01:00:00": "0000-01-01T00:00:00{}+23:00",
}
"""The API server answers in UTC, even if that takes a time out of the years 0 to 9999."""
_TIMES = ("0001-01-01T00:00:01", "9999-12-31T23:59:59", "0000-01-01T00:00:00", *SENT_AS)
TIMES = (*(f"{time}Z" for time in _TIMES), None)
MICRO_TIMES = (*(f"{time}.000000Z" for time in _TIMES), None)
SMALL = (3_000, 40)
"""Characters and entries: just more than chaosd may store."""
LARGE = (200_000, 2_000)
LABEL = "x" * 63
NAME = ".".join([LABEL] * 4)[:253]
KEY = f"{NAME}/{LABEL}"
POD_NAMES = tuple(f"{number:03}{NAME[3:]}" for number in range(300))
"""The longest names, for more pods on one node than chaosd watches."""
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"

REPLICATED = ("Deployment", "StatefulSet", "ReplicaSet")
CUSTOM = ("Rollout", "DeploymentConfig", "ScaledObject")
"""Kinds whose validation depends on what is installed, so chaosd can't count on any."""
TEMPLATES = {
    **dict.fromkeys((*REPLICATED, "DaemonSet", "Job", "ReplicationController"), "spec.template"),
    **dict.fromkeys(("Rollout", "DeploymentConfig"), "spec.template"),
    "CronJob": "spec.jobTemplate.spec.template",
}
KINDS = (
    *TEMPLATES,
    *("Pod", "Service", "EndpointSlice", "PodDisruptionBudget", "Lease", "Event"),
    *("HorizontalPodAutoscaler", "ScaledObject"),
)
_STOPPING_KEYS = (
    *("chaosd.io/enabled", "chaosd.io/paused-until", "chaosd.io/windows", "chaosd.io/struck"),
    *("chaosd.io/mean-time-between-kills", "chaosd.io/min-gap", "kube-monkey/mtbf"),
    *("chaosd.io/helper", "chaosd.io/witness", "chaosd.io/cut", "karpenter.sh/do-not-disrupt"),
    *("chaosd.io/shutdown-probe", "chaosd.io/witness-for", "chaosd.io/witnes"),
    "chaosd.io/actions",
    "cluster-autoscaler.kubernetes.io/safe-to-evict",
    "descheduler.alpha.kubernetes.io/prefer-no-eviction",
    "eks.amazonaws.com/fargate-profile",
)
_VALIDATED_KEYS = ("kubernetes.io/config.mirror", "kubernetes.io/service-name")
_OTHER_KEYS = ("team", "owner", "helm.sh/chart", "pod-template-hash")
_NOT_SIMULATED = {
    "initContainerStatuses": [{"name": "sidecar", "ready": True, "state": {"running": {}}}]
}


@dataclass(frozen=True)
class Add:
    """Entries to add to a list or a map, instead of replacing it."""

    entries: Any


@dataclass(frozen=True)
class Field:
    """The ``values`` that a tenant can write at a ``path`` of some ``kinds``.

    A path leads through the first entry of each list. ``refused`` are wilder values, which
    validation keeps out. A field that ``stops`` can keep chaosd from killing the tenant's pods.
    """

    path: str
    values: Sequence[Any]
    refused: Sequence[Any] = ()
    stops: bool = False
    kinds: Sequence[str] = ()


@dataclass(frozen=True, eq=False)
class Edit:
    """One value in one field."""

    field: Field
    value: Any

    def fits(self, item: Json) -> bool:
        """Whether the object has an entry in each list that the path leads through."""
        value: Any = item
        for part in self.field.path.split(".")[:-1]:
            value = (value or {}).get(part)
            if isinstance(value, list) or part in ("containerStatuses", "endpoints"):
                if not value:
                    return False
                value = value[0]
        return True

    def apply(self, item: Json) -> Json:
        """Return a changed copy of an object."""
        changed: Json = _written(item, self.field.path.split("."), self.value)
        return changed

    def __str__(self) -> str:
        return f"{'|'.join(self.field.kinds)[:40]} {self.field.path} = {ascii(self.value)[:150]}"


def _written(old: Any, path: Sequence[str], value: Any) -> Any:
    if path and isinstance(old, list) and old:
        return [_written(old[0], path, value), *old[1:]]
    if path:
        below = (old or {}).get(path[0]) or _NOT_SIMULATED.get(path[0])
        return {**(old or {}), path[0]: _written(below, path[1:], value)}
    if not isinstance(value, Add):
        return value
    if isinstance(value.entries, dict):
        # As in a merge patch, None removes an entry. An API server never sends a null for it.
        merged = {**(old or {}), **value.entries}
        return {key: entry for key, entry in merged.items() if entry is not None}
    return [*(old or ()), *value.entries]


def _under(prefix: str, fields: Iterable[Field]) -> list[Field]:
    return [replace(field, path=f"{prefix}.{field.path}") for field in fields]


def _of(kinds: Sequence[str], *fields: Field) -> list[Field]:
    return [replace(field, kinds=kinds) for field in fields]


@cache
def hostile_fields(length: int, count: int) -> list[Field]:
    """All fields, with texts of ``length`` characters and lists of ``count`` entries."""
    return _Writer(length, count).fields()


def edits_of(fields: Iterable[Field]) -> list[Edit]:
    return [Edit(field, value) for field in fields for value in field.values]


def unschedulable(messages: Iterable[str]) -> Field:
    """A pod's claim that the scheduler found no node for it, with each of the ``messages``."""
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    values = [[{**condition, "message": message}] for message in messages]
    return Field("status.conditions", values, stops=True, kinds=["Pod"])


class _Writer:
    def __init__(self, length: int, count: int) -> None:
        self.long = "x" * length
        self.texts = ("", ODD, self.long)
        self.filled = (ODD, self.long)
        self.count = count

    def many(self, entry: Callable[[int], Any], most: int = INT32) -> Add:
        return Add([entry(number) for number in range(min(self.count, most))])

    def many_labels(self) -> Add:
        return Add({f"key-{number}": LABEL for number in range(self.count)})

    def fields(self) -> list[Field]:
        fields = [
            *_of(KINDS, *_under("metadata", self.metadata())),
            *_of(["Pod"], *_under("spec", [*self.pod_spec(), *self.spec_of_pods_alone()])),
            *_of(["Pod"], *_under("status", self.pod_status())),
            *_of(["Pod"], self.addresses(), self.gates()),
            *self.templates(),
            *self.workloads(),
            *self.jobs(),
            *self.services(),
            *self.slices(),
            *self.budgets(),
            *self.others(),
        ]
        waiting = unschedulable((*self.texts, f" preemption: {ODD}"))
        return [*fields, *self.unvalidated(fields), waiting]

    def unvalidated(self, fields: Iterable[Field]) -> Iterator[Field]:
        """What built-in kinds refuse, and values of the wrong type, in custom kinds."""
        for field in fields:
            kinds = [kind for kind in field.kinds if kind in CUSTOM]
            if kinds and field.refused and field.path.startswith("spec."):
                yield Field(field.path, field.refused, kinds=kinds)
        yield Field("spec.template.spec.volumes", [[7], [{"name": 7}]], kinds=["Rollout"])
        yield Field("spec.minReplicaCount", ["one"], kinds=["ScaledObject"])

    # --- metadata

    def metadata(self) -> Iterator[Field]:
        yield from self.labels_and_annotations()
        yield Field(
            "finalizers",
            [Add([KEY]), self.many(lambda number: f"{LABEL}.com/finalizer-{number}")],
            refused=[Add([ODD])],
        )
        owner = {"apiVersion": "v1", "kind": "Foo", "name": "foo", "uid": "1", "controller": False}
        yield Field("ownerReferences", [self.many(lambda number: {**owner, "uid": f"{number}"})])
        odd_owners = [
            *({"name": text} for text in (*self.filled, "team/odd", "..", " ")),
            *({"kind": text} for text in (*self.filled, "Node", "Etcd", "lower", "DaemonSet")),
            *({"apiVersion": text} for text in (*self.filled, "../..", "apps/v1")),
            *({"uid": text} for text in self.filled),
            *(
                {"apiVersion": "apps/v1", "kind": kind, "name": name}
                for kind in ("ReplicaSet", "StatefulSet")
                for name in (*self.filled, "..")
            ),
        ]
        slashless = ODD.replace("/", "")
        controller = {**owner, "controller": True}
        owners: list[Json] = [{**controller, **odd} for odd in odd_owners]
        for odd in owners:
            odd["apiVersion"] = odd["apiVersion"].replace(ODD, f"{slashless}/{slashless}")
        yield Field(
            "ownerReferences",
            [[odd] for odd in owners],
            refused=[[{**controller, "name": ""}], [{**controller, "apiVersion": "a/b/c"}]],
            stops=True,
        )

    def labels_and_annotations(self) -> Iterator[Field]:
        special = {*_STOPPING_KEYS, *_VALIDATED_KEYS}
        keys = [key for key in (*keys_in_source(), *_OTHER_KEYS) if key not in special]
        numbers = ("0", "-1", "9" * 1000, "²", "1e999")
        times = ("9999-12-31", "0001-01-01", "9999-12-31T23:59:59-23:00", "0001-01-01T00:00+23:00")
        durations = ("0s", "9" * 900 + "d", "999999999d", "2900000d")
        windows = ("Mon-Sun 00:00-24:00", "Mon 10:00-11:00 ../../etc", "Mon 00:00-00:01;" * 60)
        # An object's annotations may have 256 KiB in all.
        shared = self.long[: 200_000 // len(keys)]
        yield Field(
            "annotations",
            [Add(dict.fromkeys(keys, text)) for text in ("", ODD, shared, "/" + ODD, *numbers)],
        )
        yield Field(
            "annotations",
            [Add({key: self.long}) for key in keys if key.startswith(("chaosd.io/check", "team"))],
            refused=[Add({ODD: ""}), Add({"team": "x" * 270_000})],
        )
        for key in _STOPPING_KEYS:
            parsed = {"until": times, "gap": durations, "kills": durations, "windows": windows}
            extremes = next((texts for end, texts in parsed.items() if key.endswith(end)), ())
            values = [Add({key: text}) for text in (*self.texts, *extremes)]
            yield Field("annotations", values, stops=True)
        words = ("", LABEL, "9" * 63, "0")
        # These labels tie pods to their controllers.
        free = [key for key in keys if not key.startswith(("batch.", "pod-template"))]
        yield Field(
            "labels",
            [*(Add(dict.fromkeys(free, word)) for word in words), self.many_labels()],
            refused=[Add({"team": ODD}), Add({"team": LABEL + "x"}), Add({ODD: ""})],
        )
        stopping = [Add({key: word}) for key in _STOPPING_KEYS[1:] for word in ("", "9" * 63)]
        yield Field("labels", stopping, stops=True)

    # --- pods

    def selectors(self) -> list[Json]:
        exists = [{"key": f"key-{n}", "operator": "DoesNotExist"} for n in range(self.count)]
        values = [f"value-{number}" for number in range(self.count)]
        return [
            {"matchExpressions": exists},
            {"matchExpressions": [{"key": KEY, "operator": "NotIn", "values": ["", *values]}]},
        ]

    def probes(self) -> Field:
        slow = dict.fromkeys(("periodSeconds", "timeoutSeconds", "failureThreshold"), INT32)
        headers = [{"name": f"h{number}", "value": ODD} for number in range(self.count)]
        request = {"port": "http", "scheme": "HTTPS"}
        return Field(
            "",
            [
                *({"httpGet": {**request, "path": text, "host": text}} for text in self.filled),
                {"httpGet": {**request, "path": "/" + self.long, "httpHeaders": headers}, **slow},
                {"httpGet": {"port": "no-such-port"}},
                {"httpGet": {"port": "http", "protocol": "HTTP2"}},
                {"grpc": {"port": 18480, "mode": "TLS"}},
                *({"grpc": {"port": 18480, "service": text}} for text in self.texts),
                *({"tcpSocket": {"port": 65535, "host": text}} for text in self.filled),
                {"exec": {"command": self.texts}, **slow},
            ],
            refused=[
                {"httpGet": {"port": ODD}},
                {"httpGet": {"port": 80, "scheme": ODD}},
                {"tcpSocket": {"port": -1}, "periodSeconds": -1},
            ],
        )

    def requirements(self) -> list[Json]:
        amounts = ("0", "1m", "100e300", "9223372036854775807")
        return [
            {part: {"cpu": amount, "memory": amount} for part in ("requests", "limits")}
            for amount in amounts
        ]

    def container(self) -> Iterator[Field]:
        yield Field("image", self.filled, refused=[""])
        words = ("etcd", "--name", *self.texts)
        yield Field("command", [self.texts, self.many(str)])
        yield Field("args", [self.texts, self.many(str)])
        yield Field("command", [words, ["sh", "-c", "etcd " + ODD]], stops=True)
        variables = [[{"name": "A <b>`", "value": text}] for text in self.texts]
        yield Field("env", [*variables, self.many(lambda number: {"name": f"V{number}"})])
        yield Field("imagePullPolicy", ["Never"], refused=[ODD])
        port = {"containerPort": 65535, "hostPort": 1, "protocol": "SCTP", "name": "x" * 15}
        yield Field(
            "ports",
            [[], Add([port]), self.many(lambda n: {"containerPort": n + 1, "name": f"http-{n}"})],
            refused=[[{"containerPort": -1, "name": ODD, "protocol": ODD, "hostPort": -1}]],
        )
        mounts = [[{"name": "data", "mountPath": text, "readOnly": True}] for text in self.filled]
        yield Field(
            "volumeMounts", [*mounts, self.many(lambda n: {"name": "data", "mountPath": f"/{n}"})]
        )
        devices = {f"example.com/device-{number}": "1" for number in range(self.count)}
        yield Field(
            "resources",
            [*self.requirements(), {"limits": devices}],
            refused=[{"requests": {"cpu": "-1"}}, {"limits": {ODD: "1"}}],
        )
        for probe in ("readinessProbe", "livenessProbe", "startupProbe"):
            probes = replace(self.probes(), path=probe)
            patient = {"tcpSocket": {"port": 80}, "terminationGracePeriodSeconds": INT64}
            if probe == "readinessProbe":
                yield replace(probes, refused=[*probes.refused, patient])
            else:
                yield replace(probes, values=[*probes.values, patient])
        commands = (self.texts, ["sleep", "9" * 5000], ["sh", "-c", "sleep 1e999; sleep nan"])
        hooks = [
            *({"exec": {"command": command}} for command in commands),
            {"sleep": {"seconds": 1}},
        ]
        yield Field("lifecycle.preStop", hooks, refused=[{"sleep": {"seconds": -1}}])

    def pod_spec(self) -> Iterator[Field]:
        yield from _under("containers", self.container())
        yield from _under("initContainers", self.container())
        for name in ("containers", "initContainers"):
            sidecar = {"name": f"{name[0]}{LABEL[1:]}", "image": "x", "restartPolicy": "Always"}
            more = self.many(lambda n, name=name: {"name": f"{name[0]}{n}", "image": "x"})  # type: ignore[misc]
            yield Field(name, [Add([sidecar]), more], refused=[Add([{"name": ODD, "image": "x"}])])
            codes = {"operator": "NotIn", "values": [-INT32, 137, INT32]}
            rules = [{"action": "Restart", "exitCodes": codes}] * 20
            once = {"name": f"{name[0]}-once", "image": "x", "restartPolicy": "Never"}
            yield Field(name, [Add([once | {"restartPolicyRules": rules}])], stops=True)
        yield Field("hostNetwork", [True])
        yield Field("hostPID", [True], stops=True)
        yield Field("schedulerName", self.filled)
        yield Field("terminationGracePeriodSeconds", [0], stops=True)
        yield Field("terminationGracePeriodSeconds", [1, INT32, INT64])
        yield Field(
            "nodeSelector", [{KEY: ""}, self.many_labels()], refused=[{ODD: ODD}], stops=True
        )
        yield Field("resources", self.requirements())
        claim = {"name": LABEL, "resourceClaimName": NAME}
        yield Field("resourceClaims", [[claim]], refused=[[{**claim, "name": ODD}]])
        toleration = {"key": KEY, "operator": "Equal", "value": LABEL, "effect": "NoExecute"}
        yield Field(
            "tolerations",
            [
                *(Add([{**toleration, "tolerationSeconds": s}]) for s in (INT64, -INT64)),
                self.many(lambda number: {"key": f"key-{number}", "operator": "Exists"}),
            ],
            refused=[[dict.fromkeys(toleration, ODD)]],
        )
        yield Field("tolerations", [Add([{"operator": "Exists"}])], stops=True)
        yield from self.volumes()
        yield from self.placement()

    def spec_of_pods_alone(self) -> Iterator[Field]:
        yield Field("nodeName", [NAME], refused=[ODD], stops=True)
        yield Field("restartPolicy", ["Never"], refused=[ODD], stops=True)

    def gates(self) -> Field:
        def gated(*names: str) -> Add:
            return Add({"nodeName": None, "schedulingGates": [{"name": name} for name in names]})

        many = (f"gate-{number}" for number in range(self.count))
        return Field("spec", [gated(KEY), gated(*many)], [gated(ODD)], stops=True)

    def volumes(self) -> Iterator[Field]:
        storage = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
        path = ODD.replace("..", "")
        sources: dict[str, list[Json]] = {
            "persistentVolumeClaim": [{"claimName": text} for text in self.filled],
            "ephemeral": [{"volumeClaimTemplate": {"spec": storage}}],
            "awsElasticBlockStore": [{"volumeID": ODD}],
            "azureDisk": [{"diskName": ODD, "diskURI": "https://x"}],
            "gcePersistentDisk": [{"pdName": ODD}],
            "iscsi": [{"targetPortal": ODD, "iqn": "iqn.2001-04.com.example:x", "lun": 0}],
            "rbd": [{"monitors": [ODD], "image": ODD}],
        }
        disks = [{key: value} for key, values in sources.items() for value in values]
        yield Field(
            "volumes",
            [
                Add([{"name": f"disk-{number}", **disk} for number, disk in enumerate(disks)]),
                self.many(lambda n: {"name": f"v{n}", "persistentVolumeClaim": {"claimName": "c"}}),
            ],
            refused=[Add([{"name": ODD, "persistentVolumeClaim": {}}])],
        )
        local = [
            *(Add([{"name": LABEL, "hostPath": {"path": text}}]) for text in (path, self.long)),
            *(Add([{"name": LABEL, "emptyDir": {"medium": text}}]) for text in self.filled),
            self.many(lambda number: {"name": f"empty-{number}", "emptyDir": {}}),
        ]
        yield Field("volumes", local, stops=True)

    def placement(self) -> Iterator[Field]:
        def node_term(key: str, operator: str, *values: str) -> Json:
            return {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}

        zone = "topology.kubernetes.io/zone"
        by_name = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [NAME]}]}
        terms = [
            [node_term(KEY, "Gt", "9" * 63), node_term(zone, "Lt", "x"), by_name, {}],
            [node_term(zone, "In", *map(str, range(self.count)))],
            [node_term(f"key-{number}", "In", "") for number in range(self.count)],
        ]
        yield Field(
            f"affinity.nodeAffinity.{REQUIRED}.nodeSelectorTerms",
            terms,
            refused=[[node_term(ODD, ODD, ODD)], [node_term(zone, "Gt")], []],
            stops=True,
        )
        preferred = [[{"weight": 100, "preference": node_term(zone, "In", t)}] for t in self.filled]
        yield Field(f"affinity.nodeAffinity.{PREFERRED}", preferred)
        namespaces = [f"namespace-{number}" for number in range(self.count)]
        pod_terms: list[Json] = [
            {"topologyKey": KEY, "namespaces": namespaces},
            {"topologyKey": zone, "labelSelector": {}, "namespaceSelector": {}},
            *(
                {"topologyKey": zone, "labelSelector": selector, "namespaceSelector": selector}
                for selector in self.selectors()
            ),
        ]
        odd_selector = {"matchExpressions": [{"key": ODD, "operator": ODD}]}
        for side in ("podAffinity", "podAntiAffinity"):
            yield Field(
                f"affinity.{side}.{REQUIRED}",
                [pod_terms, pod_terms[1:2] * self.count],
                refused=[[{"topologyKey": ODD, "labelSelector": odd_selector}], [{}]],
            )
            weighted = [{"weight": 1, "podAffinityTerm": term} for term in pod_terms]
            yield Field(f"affinity.{side}.{PREFERRED}", [weighted])
        yield from self.spread(zone, odd_selector)

    def spread(self, zone: str, odd_selector: Json) -> Iterator[Field]:
        spread = {
            "topologyKey": zone,
            "maxSkew": INT32,
            "minDomains": INT32,
            "whenUnsatisfiable": "DoNotSchedule",
            "nodeAffinityPolicy": "Ignore",
            "nodeTaintsPolicy": "Honor",
        }
        yield Field(
            "topologySpreadConstraints",
            [
                *([{**spread, "topologyKey": text}] for text in self.filled),
                [{**spread, "maxSkew": 1, "labelSelector": {}, "matchLabelKeys": [KEY]}],
                *([{**spread, "labelSelector": selector}] for selector in self.selectors()),
                self.many(lambda number: {**spread, "topologyKey": f"key-{number}"}),
            ],
            refused=[[{**spread, "maxSkew": 0}], [{**spread, "labelSelector": odd_selector}]],
        )

    def conditions(self, *types: str) -> Iterator[Field]:
        def condition(kind: str, text: str, time: str | None) -> Json:
            words = {"reason": text, "message": text, "lastTransitionTime": time}
            return {"type": kind, "status": "True", **words}

        own = [Add([condition("example.com/odd", ODD, time)]) for time in TIMES]
        more = self.many(lambda number: condition(f"example.com/c{number}", "", None))
        yield Field("conditions", [*own, more])
        known = [
            *([condition(kind, "Why", time)] for kind in types for time in TIMES),
            *([condition(kind, text, None)] for kind in types for text in self.filled),
            *(
                [{**condition(kind, text, None), "status": status}]
                for kind in types
                for text in self.filled
                for status in ("False", text)
            ),
            [],
        ]
        yield Field("conditions", known, stops=True)

    def pod_status(self) -> Iterator[Field]:
        yield from self.conditions("Ready", "PodScheduled")
        yield Field("phase", ["Pending", "Failed", *self.filled], stops=True)
        yield Field("reason", (*self.filled, "Evicted"))
        yield Field("message", self.filled)
        yield Field("startTime", TIMES)
        yield from self.resized()
        for name in ("containerStatuses", "initContainerStatuses"):
            yield Field(name, [self.many(lambda number: {"name": f"c{number}", "ready": True})])
            yield from _under(name, self.container_status())

    def resized(self) -> Iterator[Field]:
        """What the kubelet reports of a pod or a container. It can fill a node."""
        yield Field("resources", self.requirements(), stops=True)
        allocated = [needs["requests"] for needs in self.requirements()]
        yield Field("allocatedResources", allocated, stops=True)

    def addresses(self) -> Field:
        """Nothing in these tests connects to a pod."""

        def status(*ips: str) -> Add:
            host = {"hostIP": ips[0], "hostIPs": [{"ip": ips[0]}]}
            return Add({**host, "podIP": ips[0], "podIPs": [{"ip": ip} for ip in ips]})

        return Field("status", [status("::1", "127.0.0.1")], [status(ODD), status("::1", ODD)])

    def container_status(self) -> Iterator[Field]:
        def ended(text: str, time: str | None) -> Json:
            words = dict.fromkeys(("reason", "message", "containerID"), text)
            return {"terminated": {**words, "exitCode": -INT32, "finishedAt": time}}

        states = [
            *({"running": {"startedAt": time}} for time in TIMES),
            *({"waiting": {"reason": text, "message": text}} for text in self.filled),
            *(ended(text, time) for text, time in zip(self.filled * 2, TIMES, strict=False)),
        ]
        yield Field("lastState", states)
        yield Field("state", states, stops=True)
        yield Field("name", self.texts, stops=True)
        yield Field("containerID", self.filled)
        yield Field("image", self.texts)
        yield Field("ready", [False], stops=True)
        yield Field("restartCount", [INT32, -INT32])
        yield from self.resized()

    # --- workloads

    def templates(self) -> Iterator[Field]:
        fields = [
            *_under("metadata", self.labels_and_annotations()),
            *_under("spec", self.pod_spec()),
            Field("spec.nodeName", [NAME], refused=[ODD]),
            Field("spec.priorityClassName", [NAME], refused=[ODD]),
            Field("spec.priorityClassName", ["system-node-critical"], stops=True),
            Field("spec.runtimeClassName", [NAME], refused=[ODD]),
            Field("spec.overhead", [{"cpu": "100e300", "memory": "0"}]),
        ]
        for prefix in dict.fromkeys(TEMPLATES.values()):
            kinds = [kind for kind, path in TEMPLATES.items() if path == prefix]
            yield from _of(kinds, *_under(prefix, fields))

    def workloads(self) -> Iterator[Field]:
        scaled = (*REPLICATED, "ReplicationController", "Rollout", "DeploymentConfig")
        selecting = (*REPLICATED, "DaemonSet", "Rollout")
        yield from _of(scaled, Field("spec.replicas", [0, INT32], refused=[-1], stops=True))
        slow = {"minReadySeconds": INT32 - 1}
        yield from _of(selecting[1:], Field("spec", [Add(slow)], stops=True))
        slow = {**slow, "progressDeadlineSeconds": INT32}
        yield from _of(["Deployment"], Field("spec", [Add(slow)], stops=True))
        expressions = [selector["matchExpressions"] for selector in self.selectors()]
        odd = [{"key": ODD, "operator": ODD, "values": [ODD]}]
        yield from _of(selecting, Field("spec.selector.matchExpressions", expressions, [odd]))
        rolling = [{"maxSurge": surge} for surge in (INT32, "9" * 18 + "%", "0%")]
        rolling += [{"maxUnavailable": limit} for limit in (INT32, "100%")]
        strategies = [{"type": "RollingUpdate", "rollingUpdate": update} for update in rolling]
        wild = {"type": ODD, "rollingUpdate": {"maxSurge": ODD, "maxUnavailable": ODD}}
        strategy = Field("spec.strategy", [*strategies, {"type": "Recreate"}], [wild])
        yield from _of(["Deployment", "Rollout", "DeploymentConfig"], strategy)
        replacing = [{"type": "OnDelete"}, {"rollingUpdate": {"maxUnavailable": "100%"}}]
        updates = Field("spec.updateStrategy", replacing, [wild, {"type": "Recreate"}])
        yield from _of(["StatefulSet", "DaemonSet"], updates)
        surging = {"rollingUpdate": {"maxSurge": "100%", "maxUnavailable": 0}}
        yield from _of(["DaemonSet"], Field("spec.updateStrategy", [surging]))
        storage = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
        claims = self.many(lambda number: {"metadata": {"name": f"c{number}"}, "spec": storage})
        yield from _of(["StatefulSet"], Field("spec.volumeClaimTemplates", [claims]))
        references = [dict.fromkeys(("kind", "name", "scaleDown"), text) for text in self.texts]
        itself = {"kind": "Rollout", "name": "rollout"}
        yield from _of(["Rollout"], Field("spec.workloadRef", [*references, itself]))
        counts = ("replicas", "readyReplicas", "availableReplicas")
        of_nodes = ("desiredNumberScheduled", "currentNumberScheduled", "updatedNumberScheduled")
        for kinds, names in (
            (REPLICATED, counts),
            (["Deployment", "StatefulSet"], (*counts, "updatedReplicas")),
            (["DaemonSet"], (*of_nodes, "numberReady", "numberAvailable")),
        ):
            values = [Add(dict.fromkeys(names, number)) for number in (0, INT32)]
            yield from _of(kinds, Field("status", values, [Add({names[0]: -1})], stops=True))
        yield from _of(
            [*REPLICATED, "DaemonSet"],
            Field("status.observedGeneration", [INT64], [-1], stops=True),
            *_under("status", self.conditions("ReplicaFailure")),
        )
        yield from _of(["StatefulSet"], Field("status.updateRevision", self.filled))

    def jobs(self) -> Iterator[Field]:
        rules = {"rules": [{"action": "Ignore", "onPodConditions": [{"type": KEY}]}]}
        indexed = {"completionMode": "Indexed", "completions": 1, "backoffLimitPerIndex": INT32}
        fields = [
            *(
                Field(f"spec.{name}", [0, INT32], [-1], stops=True)
                for name in ("parallelism", "completions", "backoffLimit")
            ),
            Field("spec.activeDeadlineSeconds", [0, INT64], [-1], stops=True),
            Field("spec.suspend", [True], stops=True),
            Field("spec.podFailurePolicy", [rules], stops=True),
            Field("spec.podReplacementPolicy", ["Failed"], [ODD]),
            Field("spec", [Add(indexed)], stops=True),
            Field("spec.template.spec.restartPolicy", ["OnFailure"], [ODD]),
        ]
        yield from _of(["Job"], *fields)
        yield from _of(["CronJob"], *_under("spec.jobTemplate", fields))
        numbers = Add(dict.fromkeys(("active", "failed", "ready", "succeeded"), INT32))
        yield from _of(["Job"], Field("status", [numbers], [Add({"active": -1})], stops=True))
        yield from _of(["Job"], *_under("status", self.conditions("Suspended")))
        active = [[{"name": text, "uid": text}] for text in self.filled]
        yield from _of(["CronJob"], Field("status.active", active))

    # --- what belongs to workloads

    def services(self) -> list[Field]:
        port = {"name": LABEL, "port": 65535, "protocol": "SCTP", "targetPort": "no-such-port"}
        return _of(
            ["Service"],
            Field(
                "spec.ports",
                [[port], self.many(lambda number: {"name": f"p{number}", "port": number + 1})],
                refused=[[{**port, "name": ODD}], [{**port, "targetPort": ODD}]],
            ),
            Field("spec.selector", [None, self.many_labels()], refused=[{ODD: ODD}]),
            Field("spec.clusterIP", ["None"], refused=[ODD]),
            Field("spec.clusterIPs", [[]], refused=[[ODD]]),
            Field("spec", [{"type": "ExternalName", "externalName": NAME}]),
            Field("spec.type", ["LoadBalancer"], refused=[ODD]),
            Field("spec.sessionAffinity", ["ClientIP"], refused=[ODD]),
            Field("spec.internalTrafficPolicy", ["Local"], refused=[ODD]),
            Field("spec.publishNotReadyAddresses", [True]),
        )

    def slices(self) -> list[Field]:
        def endpoint(number: int) -> Json:
            address = f"192.0.2.{number % 250 + 1}"  # for documentation: it leads nowhere
            return {"addresses": [address], "targetRef": {"uid": f"{number}"}}

        references = [dict.fromkeys(("kind", "name", "uid"), text) for text in self.filled]
        ports = [{"name": LABEL, "port": port, "protocol": "UDP"} for port in (-1, 0, INT32)]
        return _of(
            ["EndpointSlice"],
            Field("endpoints", [self.many(endpoint, 990), Add([{"addresses": ["192.0.2.1"]}])]),
            Field("endpoints.addresses", [["192.0.2.1"] * 100], refused=[[ODD], []]),
            Field(
                "endpoints.conditions",
                [{}, {"ready": False, "serving": True}, {"terminating": True}],
            ),
            Field("addressType", ["FQDN"], refused=[ODD]),
            Field("endpoints.hints", [{"forZones": [{"name": LABEL}]}]),
            Field("endpoints.nodeName", [NAME], refused=[ODD]),
            Field("endpoints.targetRef", [*references, None]),
            Field(
                "ports",
                [
                    *([port] for port in ports),
                    [{"appProtocol": KEY}],
                    None,
                    self.many(lambda number: {"name": f"p{number}", "port": 1}, 99),
                ],
                refused=[[{"name": ODD}], [{"appProtocol": ODD}]],
            ),
        )

    def budgets(self) -> list[Field]:
        counts = ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
        limits = [
            Add({"minAvailable": None, "maxUnavailable": None, name: value})
            for name in ("minAvailable", "maxUnavailable")
            for value in (0, INT32, "100%", "0" * 100 + "%", None)
        ]
        failed = {"type": "DisruptionAllowed", "status": "False", "reason": "SyncFailed"}
        conditions = [
            [{**failed, "message": text[:32_768], "lastTransitionTime": time}]
            for text, time in zip(self.filled * 2, TIMES, strict=False)
        ]
        disrupted = [{ODD: time, self.long: time} for time in TIMES]
        return _of(
            ["PodDisruptionBudget"],
            Field("spec", limits, [Add({"maxUnavailable": ODD})], stops=True),
            Field("spec.selector", [None, {}, *self.selectors()], stops=True),
            Field("spec.unhealthyPodEvictionPolicy", ["AlwaysAllow"], refused=[ODD]),
            Field("status", [Add(dict.fromkeys(counts, n)) for n in (0, INT32)], stops=True),
            Field("status.observedGeneration", [INT64], stops=True),
            Field("status.conditions", conditions, stops=True),
            Field("status.disruptedPods", disrupted),
        )

    def others(self) -> Iterator[Field]:
        yield from _of(
            ["Lease"],
            Field("spec.holderIdentity", [*self.texts, None], stops=True),
            Field("spec.leaseDurationSeconds", [1, INT32, None], [0], stops=True),
            Field("spec.leaseTransitions", [INT32], [-1]),
            Field("spec.acquireTime", MICRO_TIMES),
            Field("spec.renewTime", MICRO_TIMES, stops=True),
        )
        yield from _of(
            ["Event"],
            Field("message", self.filled),
            Field("reportingComponent", self.filled),
            Field("lastTimestamp", TIMES),
            Field("count", [-1, 2**31 - 1]),
        )
        segment = ODD.replace("/", "").replace("%", "")
        targets = [
            {"apiVersion": "apps/v1", "kind": text, "name": text} for text in (segment, self.long)
        ]
        yield from _of(
            ["HorizontalPodAutoscaler", "ScaledObject"],
            Field("spec.scaleTargetRef", targets, refused=[{"kind": ODD, "name": ODD}]),
        )
        most = Add({"minReplicas": INT32, "maxReplicas": INT32})
        yield from _of(["HorizontalPodAutoscaler"], Field("spec", [most]))
        counts = ("minReplicaCount", "maxReplicaCount")
        extremes = [Add(dict.fromkeys(counts, number)) for number in (INT32, 0, -1)]
        yield from _of(["ScaledObject"], Field("spec", extremes))


NOT_WRITABLE: Mapping[str, str] = {
    r".*readinessProbe\.terminationGracePeriodSeconds": "the API server refuses it",
    r"metadata\.(name|namespace)": "validated: the tenant's objects have the longest valid names",
    r"metadata\.(uid|resourceVersion|generation|creationTimestamp|deletionTimestamp)": (
        "the API server sets it"
    ),
    r".*template\.digest": "chaosd sets it",
    r"templateSource(\..*)?": "chaosd sets it",
    r"(against|knownAs|unseen)(\..*)?": "chaosd sets it, and the API server drops unknown fields",
    r"broken|keptForBroken": "chaosd sets it on a budget that it has read",
    r".*\.(requests|overhead|allocatedResources)\.pods": "only a node has this resource",
    r"spec\.(priority|preemptionPolicy)": "admission copies it from the priority class",
    r"status\.nominatedNodeName": "the scheduler sets it",
    r"spec\.(overhead\..*|(priority|runtime)ClassName)": "admission checks it against a class",
    r".*Probe\.(grpc\.(host|path|scheme|httpHeaders.*)|httpGet\.service)": "this check has none",
    r".*Probe\.((grpc|tcpSocket)\.protocol|(httpGet|tcpSocket)\.mode)": "this check has none",
    r".*Probe\.tcpSocket\.(path|scheme|httpHeaders.*|service)": "this check has none",
    r"spec\.jobTemplate\.spec\.(jobTemplate|minReady|replicas|selector).*": "a Job has none",
    r"spec\.jobTemplate\.spec\.(strategy|updateStrategy).*": "a Job has none",
    r"spec\.jobTemplate\.spec\.(volumeClaim|workloadRef).*": "a Job has none",
    r"spec\.scaleTargetRef\.scaleDown": "only a Rollout's reference has it",
}
"""Why the fields whose paths match have no values of their own."""
