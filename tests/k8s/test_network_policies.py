"""Random NetworkPolicies, against an oracle that shares no code with chaosd."""

from collections import Counter
from itertools import product
from random import Random

import msgspec

from chaosd.k8s.network_policies import (
    Admission,
    Client,
    NetworkPolicy,
    choose_name,
    judge_ingress,
    suggest_policy,
)
from chaosd.k8s.pods import Pod
from tests.measure.pods import META
from tests.support.tables import named_rows

NAME = "kubernetes.io/metadata.name"
NAMESPACES = {"shop": {NAME: "shop", "tier": "a"}, "chaos": {NAME: "chaos", "tier": "b"}}
VALUES = {"app": ["web", "chaosd"], "tier": ["a", "b"], NAME: [*NAMESPACES]}
LABELS = [
    {key: value for key, value in (("app", app), ("tier", tier)) if value}
    for app, tier in product(("web", "chaosd", None), ("a", None))
]
PODS = [*product(NAMESPACES, LABELS)]
CALLS = [*product([*PODS, None], PODS, [("TCP", 80), ("TCP", 81), ("UDP", 80)])]
"""A caller of None is outside the cluster."""
CHAOSD = ("chaos", {"app": "chaosd", "tier": "a"})
CLIENT = Client("chaos", {"app": "chaosd"}, CHAOSD[1], NAMESPACES["chaos"], ("10.1.0.1",))
UNREAD_CLIENT = Client("chaos", {"app": "chaosd"})
PORTS = [{}, {"protocol": "UDP"}, {"port": 70, "endPort": 80}]
PORTS += [{"port": port} for port in (80, 81, "http", "other")]


def selects(selector, labels):
    return selector.get("matchLabels", {}).items() <= labels.items() and all(
        {
            "In": labels.get(term["key"]) in term["values"],
            "NotIn": labels.get(term["key"]) not in term["values"],
            "Exists": term["key"] in labels,
            "DoesNotExist": term["key"] not in labels,
        }[term["operator"]]
        for term in selector.get("matchExpressions", ())
    )


def is_peer(peer, pod):
    if pod is None or "ipBlock" in peer:
        return pod is None and "ipBlock" in peer
    namespaces = peer.get("namespaceSelector", {"matchLabels": {NAME: "shop"}})
    return selects(namespaces, NAMESPACES[pod[0]]) and selects(peer.get("podSelector", {}), pod[1])


def is_port(entry, protocol, number):
    first = entry.get("port", number)
    first = {"http": 80, "other": 0}.get(first, first)
    numbers = range(first, entry.get("endPort", first) + 1)
    return entry.get("protocol", "TCP") == protocol and number in numbers


def is_allowed(policies, caller, callee, port):
    def governing(pod, direction):
        return [
            each["spec"]
            for each in policies
            if pod and pod[0] == each["metadata"]["namespace"]
            if direction in each["spec"].get("policyTypes", ["Ingress"])
            if selects(each["spec"]["podSelector"], pod[1])
        ]

    if governing(caller, "Egress"):  # no policy here has an egress rule
        return False
    specs = governing(callee, "Ingress")
    return not specs or any(
        (not rule["from"] or any(is_peer(peer, caller) for peer in rule["from"]))
        and (not rule["ports"] or any(is_port(entry, *port) for entry in rule["ports"]))
        for spec in specs
        for rule in spec["ingress"]
    )


def draw_policies(random):
    def some(draw, *counts):
        return [draw() for _ in range(random.choice(counts))]

    def selector(*keys):
        key = random.choice(keys)
        value = random.choice(VALUES[key])
        operator = random.choice(["In", "NotIn", "Exists", "DoesNotExist"])
        term = {"key": key, "operator": operator, "values": [value] if "In" in operator else []}
        return random.choice([{}, {"matchLabels": {key: value}}, {"matchExpressions": [term]}])

    def peer():
        pods = {"podSelector": selector("app", "tier")}
        namespaces = {"namespaceSelector": selector(NAME, "tier")}
        outside = {"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8"]}}
        return random.choice([pods, namespaces, pods | namespaces, outside])

    def rule():
        return {"from": some(peer, 0, 1, 1, 2), "ports": random.sample(PORTS, random.randrange(3))}

    def spec():
        types = random.choice([[], ["Ingress"], ["Egress"], ["Ingress", "Egress"]])
        fields = {"podSelector": selector("app", "tier"), "ingress": some(rule, 0, 1, 2)}
        return fields | ({"policyTypes": types} if types else {})

    names = ("rule", "rule-2", "other")
    return [in_shop(name, each) for name, each in zip(names, some(spec, 1, 2, 3), strict=False)]


def in_shop(name, spec, **metadata):
    metadata |= {"name": name, "namespace": "shop", "uid": name}
    return {"metadata": META | metadata, "spec": spec}


def judge(policies, client, labels, **spec):
    containers = [{"ports": [{"name": "http", "containerPort": 80}]}]
    pod = msgspec.convert(in_shop("web", {"containers": containers, **spec}, labels=labels), Pod)
    return judge_ingress(msgspec.convert(policies, list[NetworkPolicy]), client, pod, 80)


def test_chaosd_is_sure_only_of_what_the_oracle_says():
    seen = Counter()
    for seed in range(300):
        policies = draw_policies(Random(seed))
        for labels in LABELS:
            is_open = is_allowed(policies, CHAOSD, ("shop", labels), ("TCP", 80))
            truth = Admission.YES if is_open else Admission.NO
            assert judge(policies, CLIENT, labels)[0] is truth, seed
            guess = judge(policies, UNREAD_CLIENT, labels)[0]
            assert guess in (truth, Admission.MAYBE), seed
            seen[guess] += 1
    assert all(seen[admission] > 50 for admission in Admission)


def test_the_suggested_policy_admits_only_chaosd_and_takes_access_from_nobody():
    suggestions = 0
    for seed in range(250):
        random = Random(seed)
        before = draw_policies(random)
        labels = random.choice(LABELS)
        client = random.choice([CLIENT, UNREAD_CLIENT])
        if not (isolating := judge(before, client, labels)[1]):
            continue
        suggestions += 1
        service = random.choice([{}, labels, random.choice(LABELS)])  # it may have just changed
        name = choose_name("rule", msgspec.convert(before, list[NetworkPolicy]))
        suggested = suggest_policy(isolating, client, 80, service, name)
        after = {each["metadata"]["name"]: each for each in (*before, suggested)}.values()
        if service.items() <= labels.items():
            assert is_allowed(after, CHAOSD, ("shop", labels), ("TCP", 80)), seed
        for caller, callee, port in CALLS:
            was_allowed = is_allowed(before, caller, callee, port)
            if was_allowed != is_allowed(after, caller, callee, port):
                assert not was_allowed, (seed, caller, callee, port)
                assert (caller[0], caller[1]["app"], port) == ("chaos", "chaosd", ("TCP", 80)), seed
    assert suggestions > 80


@named_rows(
    "peer",
    {
        "its address": {"ipBlock": {"cidr": "10.0.0.0/8"}},
        "a bad address": {"ipBlock": {"cidr": "010.0.0.0/8"}},
        "a bad selector": {"namespaceSelector": {"matchExpressions": [{"operator": "Like"}]}},
    },
)
def test_a_rule_that_networks_read_differently_may_admit_it(peer):
    policies = [in_shop("rule", {"ingress": [{"from": [peer]}]})]
    assert judge(policies, CLIENT, {})[0] is Admission.MAYBE


def test_no_policy_isolates_a_pod_on_the_hosts_network():
    assert judge([in_shop("deny", {})], CLIENT, {}, hostNetwork=True) == (Admission.YES, None)
