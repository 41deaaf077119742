"""Configurations that need different permissions from the chart."""

from typing import Any

from tests.deploy.tools import NAMESPACE, Json

ALWAYS = {"allow": "always"}
HELPER = {"namespace": "helpers", "image": "registry.example/chaosd@sha256:" + 64 * "a"}
EVERY_KIND = ["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job", "CronJob", "Pod", "Db"]
DOOR = {"classes": ["nginx"], "addresses": ["192.0.2.0/28"], "ports": [8443]}
BY_LABEL = {"labels": "role=primary"}
ENDPOINTS = {"name": "main", "endpoints": ["https://10.0.0.1:2379"]}
PODS = {"name": "main", "pods": {"namespace": "shop", "labels": "app=etcd"}}


def policy(name: str = "web", **more: Any) -> Json:
    return {
        "name": name,
        "target": "pod",
        "action": "evict",
        "schedule": {"every": "1h"},
        **more,
    }


def live(*policies: Json, **more: Any) -> Json:
    return {"dryRun": False, "windows": ALWAYS, "policies": [*policies], **more}


def kinds(*names: str) -> Json:
    return policy(select={"kinds": [*names]})


CONFIGURATIONS: dict[str, Json] = {
    "nothing": {"policies": []},
    "unsaid dry run": {"policies": [policy()]},
    "live": live(policy()),
    "front door": live(policy(), frontDoor=DOOR),
    "front door, dry run": {"policies": [policy()], "frontDoor": DOOR},
    "front door, namespaced": live(policy(), frontDoor=DOOR, namespaces=["shop"], seed="a"),
    "live bypass": live(policy(pdb="bypass")),
    "system lease": live(
        policy(member="leader", leader={"lease": "kube-system/x"}, select={"namespaces": ["shop"]})
    ),
    "both ways": live(policy(), policy("hard", pdb="bypass")),
    "one of two live": live(policy(dryRun=True), policy("hard", pdb="bypass")),
    "no policy live": live(policy(dryRun=True), policy("hard", pdb="bypass", dryRun=True)),
    "halted": live(policy(), halted=True),
    "every kind": live(kinds(*EVERY_KIND)),
    **{name: live(kinds(name)) for name in EVERY_KIND},
    "kinds of two": live(kinds("Job"), policy("other", select={"kinds": ["CronJob"]})),
    "nodes": live(policy(select={"nodes": "pool=spot"})),
    "namespaced": live(policy(), namespaces=["shop", "team"], seed="x"),
    "namespaced dry run": {"policies": [policy()], "namespaces": ["shop"], "seed": "x"},
    "namespaced bypass": live(policy(pdb="bypass"), namespaces=["shop"], seed="x"),
    "own namespace": live(policy(), namespaces=[NAMESPACE, "shop"], seed="x"),
}


CONFIGURATIONS |= {
    "in named namespaces": live(
        policy(select={"namespaces": ["shop", "team"]}),
        policy("hard", pdb="bypass", select={"namespaces": ["shop"]}),
    ),
    "in others": live(policy(select={"namespaces": ["shop", "team-*"]})),
    "in one of two": live(
        policy(select={"namespaces": ["shop"]}), namespaces=["shop", "team"], seed="x"
    ),
}


CONFIGURATIONS |= {
    f"{action} {pdb}{' dry run' * dry}": live(
        policy(target="node", action=action, pdb=pdb, dryRun=dry), helper=HELPER
    )
    for action in ("drain", "reboot", "terminate")
    for pdb in ("respect", "bypass")
    for dry in (False, True)
}


CONFIGURATIONS |= {
    "crash": live(policy(action="crash"), helper=HELPER),
    "crash and bypass": live(policy(action="crash"), policy("hard", pdb="bypass"), helper=HELPER),
    "crash dry run": live(policy(action="crash", dryRun=True), helper=HELPER),
    "namespaced crash": live(policy(action="crash"), helper=HELPER, namespaces=["shop"], seed="x"),
    "pods and nodes": live(
        policy(pdb="bypass", select={"nodes": "a=b", "kinds": ["DaemonSet"]}),
        policy("nodes", target="node", action="drain"),
    ),
}


CONFIGURATIONS |= {
    f"control plane{' dry run' * dry}": live(
        policy(target="controlPlane", action="crash", dryRun=dry), helper=HELPER
    )
    for dry in (False, True)
}


CONFIGURATIONS |= {
    "freeze": live(policy(action="freeze"), helper=HELPER),
    "freeze bypass": live(policy(action="freeze", pdb="bypass"), helper=HELPER),
    "freeze dry run": live(policy(action="freeze", dryRun=True), helper=HELPER),
    "cut": live(policy(action="cut"), helper=HELPER),
    "cut dry run": live(policy(action="cut", dryRun=True), helper=HELPER),
    "leader": live(policy(member="leader", dryRun=True, select={"namespaces": ["shop"]})),
    "leader by label": live(policy(member="follower", leader=BY_LABEL)),
}


def members(action: str = "kill", **more: Any) -> Json:
    return policy("etcd", target="etcd", action=action, clusters=["main"], **more)


CONFIGURATIONS |= {
    f"etcd {action} {pdb}{' dry run' * dry}": live(
        members(action, pdb=pdb, dryRun=dry), etcd=[ENDPOINTS], helper=HELPER
    )
    for action, pdb in (("kill", "respect"), ("kill", "bypass"), ("moveLeader", "respect"))
    for dry in (False, True)
}


CONFIGURATIONS |= {
    "etcd declared": {"etcd": [ENDPOINTS], "policies": []},
    "etcd guards pods": live(policy(), etcd=[PODS]),
    "etcd guards nodes": live(policy(target="node", action="drain"), etcd=[PODS]),
    "etcd without helper": live(members(), etcd=[PODS]),
    "etcd and pods": live(
        members(pdb="bypass"), policy(), etcd=[ENDPOINTS, {**PODS, "name": "b"}], helper=HELPER
    ),
}
