"""Faults and interference for a scene."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import msgspec

from chaosd.config.model import Limits
from chaosd.http import Reply
from chaosd.ledger.ledger import VERSION, Halt, LastKill, Ledger, StepState, workload_hash
from chaosd.ledger.rules import halt
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.process import Process
from tests.support.scenes.scene import START, TOO_LATE_TO_WAIT, Scene, changed, configured, policy

WEB = "shop/Deployment/web"
CART = "shop/StatefulSet/cart"
STOP = Halt("ann", "release", START)


def shop(cluster: Cluster) -> None:
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
    scenarios.stateful_set(cluster, "shop", "cart", 2, opt_in=True)


def web(replicas: int, **options: Any) -> Callable[[Cluster], None]:
    """What builds a cluster with one Deployment, shop/web."""

    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", replicas, **options)

    return fill


def one_an_hour() -> Limits:
    """A limit that a single kill uses up."""
    return Limits(per_hour=1)


def all_well(scene: Scene, process: Process) -> None:
    """Nothing is arranged."""


def halted(scene: Scene, process: Process) -> None:
    scene.rewrite(lambda ledger: halt(ledger, STOP))


def annotated(scene: Scene, process: Process) -> None:
    with scene.cluster.edit("configmaps", NAMESPACE, "chaosd-ledger") as item:
        item["metadata"]["annotations"] = {"chaosd.io/halt": ""}


def halted_by_file(scene: Scene, process: Process) -> None:
    scene.file.write(changed(scene.configuration, halted=True), "second")
    process.step("reload")


def paused(scene: Scene, process: Process) -> None:
    scene.rewrite(lambda ledger: halt(ledger, STOP, "web"))


def killed_before(scene: Scene, process: Process) -> None:
    process.attempt()
    scene.run(10)
    scene.clock.advance(1800)
    process.step("lead")


def not_healed_yet(scene: Scene, process: Process) -> None:
    process.attempt()
    process.step("observe")
    scene.clock.advance(1)


def unsettled_elsewhere(scene: Scene, process: Process) -> dict[str, Any]:
    """An intent that another process left behind, and a cluster that allows no fence; the slot is
    too old to be tried again."""
    process.attempt()

    def reopen(ledger: Ledger) -> Ledger:
        (intent,) = ledger.intents.values()
        step = msgspec.structs.replace(intent.steps[0], state=StepState.RESERVED, settled_at=None)
        intent = msgspec.structs.replace(intent, steps=(step,), result=None, settled_at=None)
        return msgspec.structs.replace(ledger, intents={intent.id: intent}, last_kills={})

    scene.rewrite(reopen)
    scene.clock.advance(1)
    scene.sandbox.api.access.deny(Denial("patch", "", "pods/status"))
    return {"at": scene.now() - TOO_LATE_TO_WAIT}


def struck_already(scene: Scene, process: Process) -> dict[str, Any]:
    at = process.attempt().intent
    scene.run(20)
    return {"at": at.reserved_at if at else None}


def late(scene: Scene, process: Process) -> dict[str, Any]:
    return {"at": scene.now() - timedelta(seconds=31)}


def spoiled(scene: Scene, process: Process) -> None:
    scene.file.spoil()
    process.step("reload")


def policy_gone(scene: Scene, process: Process) -> None:
    scene.file.write(configured(policy("other")), "second")
    process.step("reload")


def lease_ran_out(scene: Scene, process: Process) -> None:
    scene.clock.advance(13.1)


def stopping(scene: Scene, process: Process) -> None:
    process.context.work.stopping = True


def ledger_deleted(scene: Scene, process: Process) -> None:
    scene.cluster.remove("configmaps", NAMESPACE, "chaosd-ledger")


def ledger_replaced(scene: Scene, process: Process) -> None:
    item = scene.cluster.remove("configmaps", NAMESPACE, "chaosd-ledger")
    meta = {**item["metadata"], "uid": scene.cluster.new_uid()}
    scene.cluster.add("configmaps", {**item, "metadata": meta})


def ledger_damaged(scene: Scene, process: Process) -> None:
    scene.write('{"version": 1, "intents": {')


def ledger_newer(scene: Scene, process: Process) -> None:
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, version=VERSION + 1))


def ledger_full(scene: Scene, _process: Process) -> None:
    kill = LastKill(int(scene.now().timestamp()), 60)
    kills = {workload_hash(str(n)): kill for n in range(32_000)}
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, last_kills=kills))


class Undated:
    """A gateway that takes the ``Date`` out of every answer."""

    def __init__(self, transport: Any) -> None:
        self._transport = transport

    def send(self, *args: Any) -> Reply:
        reply: Reply = self._transport.send(*args)
        left = {key: text for key, text in reply.headers.items() if key != "date"}
        return Reply(reply.status, left, reply.body)


def roll_out(scene: Scene) -> None:
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["template"]["spec"]["containers"][0]["image"] = "web:next"
        item["metadata"]["generation"] += 1


def scale_up(scene: Scene) -> None:
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["replicas"] += 1
        item["metadata"]["generation"] += 1
