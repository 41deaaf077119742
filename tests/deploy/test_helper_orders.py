"""Which orders the chart's admission policy allows a helper pod to have."""

import json
import re

import pytest
import yaml

from chaosd.actions import ACTIONS, Need
from tests.deploy.tools import Helm, Json
from tests.support.tables import named_rows

HELPER = {"namespace": "helpers", "image": "registry.example/chaosd@sha256:" + 64 * "a"}
ETCD = [
    {"name": "hosts", "endpoints": ["https://10.0.0.1:2379"]},
    {"name": "pods", "pods": {"namespace": "shop", "labels": "app=etcd"}},
]
ALL = "crash cut freeze kill reboot thaw"
FROM_A_CONFIG_MAP = {"valueFrom": {"configMapKeyRef": {"name": "mine", "key": "value"}}}


def config(action: str, *, top: Json | None = None, **keys: object) -> Json:
    policy: Json = {"name": "one", "target": "pod", "action": action, "schedule": {"every": "1h"}}
    policy |= keys
    top = {"dryRun": False} if top is None else top
    return {"config": {"helper": HELPER, "etcd": ETCD, "policies": [policy], **top}}


def env(name: str, **source: object) -> Json:
    return {"extraEnv": [{"name": name, **source}]}


def allowed_orders(helm: Helm, values: Json) -> list[str]:
    validations = helm.one("ValidatingAdmissionPolicy", values)["spec"]["validations"]
    rules = "\n".join(validation["expression"] for validation in validations)
    (allowed,) = re.findall(r"variables\.order in (\[.*?\])", rules)
    return list(json.loads(allowed))


@named_rows(
    ("values", "orders"),
    {
        "evict": (config("evict"), "thaw"),
        "cut": (config("cut"), "cut thaw"),
        "cut as a dry run": (config("cut", dryRun=True), "thaw"),
        "freeze": (config("freeze"), "freeze thaw"),
        "freeze in a file": (
            {"configFile": yaml.safe_dump(config("freeze")["config"])},
            "freeze thaw",
        ),
        "control plane crash": (config("crash", target="controlPlane"), "crash thaw"),
        "reboot": (config("reboot", target="node"), "reboot thaw"),
        "etcd in pods": (config("kill", target="etcd", clusters=["pods"]), "crash thaw"),
        "etcd on hosts": (config("kill", target="etcd", clusters=["hosts"]), "crash kill thaw"),
        "freeze as a dry run": (config("freeze", dryRun=True), "thaw"),
        "dry run by default": (config("freeze", top={}), "thaw"),
        "live by a variable": (
            config("freeze", top={}) | env("CHAOSD_DRY_RUN", value=False),
            "freeze thaw",
        ),
        "maybe live by a ConfigMap": (
            config("freeze", top={}) | env("CHAOSD_DRY_RUN", **FROM_A_CONFIG_MAP),
            "freeze thaw",
        ),
        "dry run despite a variable": (
            config("freeze", top={"dryRun": True}) | env("CHAOSD_DRY_RUN", value=False),
            "thaw",
        ),
        "policies from a ConfigMap": (
            config("evict") | env("CHAOSD_POLICIES", **FROM_A_CONFIG_MAP),
            ALL,
        ),
        "etcd from a variable": (
            config("kill", target="etcd", clusters=["x"]) | env("CHAOSD_ETCD", value="[]"),
            "crash kill thaw",
        ),
        "another file is mounted": (
            config("evict")
            | {"extraVolumeMounts": [{"name": "mine", "mountPath": "/etc/chaosd/chaosd.yaml"}]},
            ALL,
        ),
    },
)
def test_only_the_orders_that_live_policies_may_need_and_always_a_thaw(
    helm: Helm, values: Json, orders: str
) -> None:
    assert allowed_orders(helm, values) == orders.split()


@pytest.mark.parametrize(
    "action", [str(action) for action, facts in ACTIONS.items() if facts.helper is Need.ALWAYS]
)
def test_the_chart_knows_every_action_that_needs_a_helper(helm: Helm, action: str) -> None:
    unseen = config("evict") | env("CHAOSD_POLICIES", **FROM_A_CONFIG_MAP)
    assert action in allowed_orders(helm, config(action))
    assert action in allowed_orders(helm, unseen)
