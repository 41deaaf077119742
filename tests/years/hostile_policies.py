"""What a hostile tenant can write into a NetworkPolicy. These count on no validation."""

from tests.years.hostile import INT32, NAME, ODD, Field

_TEXTS = ("", ODD, NAME)
_NUMBERS = (-1, 0, INT32)
_CIDRS = (*_TEXTS, "::/0", "0.0.0.0/0", "010.0.0.1/8")
_SELECTORS = (
    {},
    {"matchLabels": {ODD: ODD}},
    *(
        {"matchExpressions": [{"key": "a", "operator": operator, "values": values}]}
        for operator in ("In", "NotIn", ODD)
        for values in (None, [""], [ODD])
    ),
)

POLICY_FIELDS = [
    Field(f"spec.{path}", values, kinds=["NetworkPolicy"])
    for path, values in {
        "podSelector": _SELECTORS,
        "policyTypes": [[], [ODD]],
        "ingress": [None, [{}]],
        "ingress.from.podSelector": _SELECTORS,
        "ingress.from.namespaceSelector": _SELECTORS,
        "ingress.from.ipBlock.cidr": _CIDRS,
        "ingress.from.ipBlock": [{"cidr": "0.0.0.0/0", "except": [cidr]} for cidr in _CIDRS],
        "ingress.ports": [
            *([{"protocol": text}, {"port": text}] for text in _TEXTS),
            *([{"port": port, "endPort": end}] for port in _NUMBERS for end in _NUMBERS),
        ],
    }.items()
]
