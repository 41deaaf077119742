"""Asks policies of every kind, with the defaults that users get, whom they spare."""

from typing import Any

from chaosd.config.model import Action
from chaosd.evidence.selection.known_failures import KnownFailures
from chaosd.evidence.selection.past_kills import PastKills, summarize_kills
from chaosd.history.records import Kill
from chaosd.ledger.shown import Shown
from chaosd.loading.load import load_text
from chaosd.reasons import Code
from chaosd.review.spare import Sparing
from chaosd.victims.target import Scope
from tests.evidence.kills import DOWN, NOW, OLD, WEB, kill

NODE = "Node/n1"
POLICIES = {
    "evict": "target: pod, action: evict",
    "follower": "target: pod, action: evict, member: follower, leader: {lease: web}",
    "leader": "target: pod, action: evict, member: leader, leader: {lease: web}",
    "take": "target: pod, action: evict, take: 2",
    "take all": "target: pod, action: evict, take: all, pdb: bypass",
    "partial drain": "target: node, action: drain, node: {partial: true}",
    "drain": "target: node, action: drain",
    "reboot": "target: node, action: reboot",
    "terminate": "target: node, action: terminate",
    "hasty": "target: pod, action: evict, gracePeriodSeconds: 1",
    "crash": "target: pod, action: crash",
    "reset": "target: node, action: reboot, pdb: bypass",
    "power off": "target: node, action: terminate, pdb: bypass",
    "freeze": "target: pod, action: freeze",
}
FULL_DRAINS = {"drain", "reboot", "terminate"}
EVICTING = {"evict", "follower", "leader", "take", "take all", "partial drain", "hasty"}
EVICTING |= FULL_DRAINS
ABRUPT = {"hasty", "crash", "reset", "power off"}
OF_SEVERAL = {"take", "take all", *FULL_DRAINS}


def find_codes(name: str, kills: list[Kill], keys: str = "", **asked: Any) -> set[Code]:
    """Return the reasons for which that policy spares a workload after these kills."""
    image = f"chaosd@sha256:{'1' * 64}"
    text = (
        f"helper: {{namespace: helpers, image: '{image}'}}\n"
        "limits: {concurrent: 9, perHour: 9, perDay: 9}\n"
        f"policies: [{{name: a, schedule: {{every: 1d}}, {POLICIES[name]}, {keys}}}]"
    )
    loaded = load_text(text, {}, NOW)
    assert loaded.configuration, loaded.problems
    (policy,) = loaded.configuration.policies
    known = KnownFailures(PastKills(summarize_kills(kills)), asked.get("forgiven", {}), NOW, "UTC")
    no_target: Any = None  # it is only asked for a revision that isn't given
    scope = Scope(loaded.configuration, policy, NOW)
    workloads, revision = [asked.get("workload", WEB)], asked.get("revision", OLD)
    reasons = Sparing.of(policy, known).reasons(no_target, scope, workloads, revision)
    return {reason.code for reason in reasons}


def list_spared(kills: list[Kill], keys: str = "", **asked: Any) -> set[str]:
    return {name for name in POLICIES if find_codes(name, kills, keys, **asked)}


def on_node(action: Action, pods: int = 1, *, without_drain: bool = False) -> Kill:
    """web failed its users when it lost so many pods with a node."""
    shown = Shown(checks={WEB: DOWN}, without_drain=without_drain)
    others = {WEB: tuple(f"web-{number}" for number in range(pods))}
    return kill(1, workload=NODE, action=action, planned=action, others=others, shown=shown)
