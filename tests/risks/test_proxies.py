"""A TCP probe is no fix where a proxy would accept its connection."""

from tests.risks.shop import container, findings, read, shop
from tests.support.tables import named_rows

LINKERD = {"linkerd.io/inject": "enabled"}
ISTIO_AS_WRITTEN = {"sidecar.istio.io/rewriteAppHTTPProbers": "false"}
APP = {"name": "app", "image": "app", "ports": [{"containerPort": 3000}]}
PROBED = APP | {"readinessProbe": {"httpGet": {"path": "/", "port": 3000}}}


@named_rows(
    ("notes", "namespace_notes", "others", "instead"),
    {
        "no proxy": ({}, {}, [], None),
        "Linkerd": (LINKERD, {}, [], "Linkerd's proxy"),
        "Linkerd for the namespace": ({}, LINKERD, [], "Linkerd's proxy"),
        "Linkerd by hand": ({}, {}, [{"name": "linkerd-proxy"}], "Linkerd's proxy"),
        "opted out": ({"linkerd.io/inject": "disabled"}, LINKERD, [], None),
        "Consul": (
            {"consul.hashicorp.com/connect-inject": "true"},
            {},
            [],
            "an httpGet or exec probe. Consul",
        ),
        "Istio rewrites the probe": ({}, {}, [{"name": "istio-proxy"}], None),
        "Istio may not": (ISTIO_AS_WRITTEN, {}, [], "an exec probe. Istio"),
        "an application behind it": ({}, {}, [APP], "to container app too"),
        "a probed application behind it": ({}, {}, [PROBED], None),
        "an exporter beside it": ({}, {}, [APP | {"name": "exporter"}], None),
    },
)
def test_a_tcp_probe_is_advised_only_if_it_can_fail(notes, namespace_notes, others, instead):
    metadata = {"name": "shop", "annotations": namespace_notes}
    namespace = {"Namespace": {"apiVersion": "v1", "metadata": metadata}}
    manifests = shop(container(readinessProbe=None, image="envoy:1") | namespace)
    template = manifests["Deployment"]["spec"]["template"]
    template["metadata"]["annotations"] = notes
    template["spec"]["containers"] += others
    (finding,) = (each for each in findings(read(manifests)) if each.rule == "no-readiness")
    assert ("tcpSocket" in str(finding.change)) is (instead is None)
    assert instead is None or instead in finding.check
