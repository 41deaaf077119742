"""Routes to Deployment web, and a search for its front door that sends nothing."""

from chaosd.api_client.resources import GATEWAYS, HTTP_ROUTES, INGRESSES, PODS
from chaosd.config.front_door import FrontDoor
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Consent, DoorPlan, Subject
from chaosd.measure.front_door.door import NotChecked
from chaosd.measure.front_door.search import Search
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.sandbox.objects import Resource, thaw
from chaosd.sandbox.scenarios import HTTP, add
from tests.measure.kills import PROBED, web
from tests.support import scenarios
from tests.support.scenes.scene import Scene, configured, policy

HOST = "shop.example.com"
ADDRESS = "192.0.2.4"
PORT = HTTP["containerPort"]
LISTED = FrontDoor(
    ("edge", "default"), ("192.0.2.0/28", "*.lb.example.com"), ("*.example.com",), (80, 443, PORT)
)
_KINDS = {each.kind: each for each in (INGRESSES, HTTP_ROUTES, GATEWAYS)}


def _object(kind, name, spec, status, notes=None):
    namespace, name = name.split("/")
    meta = {"namespace": namespace, "name": name, "annotations": notes or {}}
    return {"kind": kind, "metadata": meta, "spec": spec, "status": status}


def ingress(name="shop/web", path="/", *, host=HOST, at=ADDRESS, notes=None, **more):
    port = {"name": more.pop("port", "http")}
    backend = {"service": {"name": more.pop("service", "web"), "port": port}}
    paths = [{"path": path, "pathType": more.pop("type", "Prefix"), "backend": backend}]
    spec = {"ingressClassName": "edge", "rules": [{"host": host, "http": {"paths": paths}}], **more}
    return _object("Ingress", name, spec, {"loadBalancer": {"ingress": [{"hostname": at}]}}, notes)


def gateway(at=ADDRESS, port=80, more=()):
    listeners = [{"name": "http", "port": port, "protocol": "HTTP"}, *more]
    spec = {"gatewayClassName": "edge", "listeners": listeners}
    return _object("Gateway", "edge/main", spec, {"addresses": [{"value": at}]})


def route(name="shop/web", path="/", *, section="", accepted="True", hosts=(HOST,), **rule):
    parent = {"name": "main", "namespace": "edge", "sectionName": section}
    parent["kind"] = rule.pop("parent", "Gateway")
    usual = {"matches": [{"path": {"value": path}}], "backendRefs": [{"name": "web", "port": PORT}]}
    spec = {"parentRefs": [parent], "hostnames": hosts, "rules": [usual | rule]}
    conditions = [{"type": kind, "status": accepted} for kind in ("Accepted", "ResolvedRefs")]
    status = {"parents": [{"parentRef": parent, "conditions": conditions}]}
    return _object("HTTPRoute", name, spec, status)


def balancer(**address):
    status = {"loadBalancer": {"ingress": [address]}}
    return _object("Service", "shop/web", {"type": "LoadBalancer"}, status)


def install(cluster, *objects):
    for item in map(thaw, objects):
        key = item["metadata"]["namespace"], item["metadata"]["name"]
        plural = "services"
        if kind := _KINDS.get(item["kind"]):
            plural = kind.full_name
            cluster.resources.setdefault(plural, Resource(kind.group, kind.plural, kind.kind))
        if not cluster.get(plural, *key):
            add(cluster, plural, *key, item)
        with cluster.edit(plural, *key) as stored:
            stored["spec"] = item["spec"] if kind else stored["spec"] | item["spec"]
            stored["status"] = item["status"]


def shop(*objects, notes=None):
    def fill(cluster):
        web(2, PROBED, notes=notes)(cluster)
        scenarios.settle(cluster)
        install(cluster, *objects)

    return Scene(configured(policy(), front_door=LISTED), fill)


def search(api, path="/api/up", **plan):
    """What was found, or why nothing may be called."""
    pods = tuple(next(api.pages(PODS, "shop", Pod)))
    key = WorkloadKey("shop", "Deployment", "web")
    subject = Subject(key, pods[0].name, 2, path=path, read_consent=lambda: Consent(pods))
    pod = read_pod_as_written(api, "shop", subject.pod)
    destination = Destination(api, subject, pod, connects=False)
    try:
        return Search(api, DoorPlan(LISTED, **plan), subject, pod, destination).find(LISTED)
    except NotChecked as refusal:
        return refusal


def find(*objects, **options):
    return search(shop(*objects).process().connection.api, **options)
