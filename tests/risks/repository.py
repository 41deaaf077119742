"""Manifests in files and folders, and what ``chaosd risks`` says about them."""

from copy import deepcopy
from pathlib import Path
from random import Random
from typing import Any

import yaml

from tests.cli.support import Answer, chaosd
from tests.risks.shop import Json

CASES = Path(__file__).parent / "cases"
ODD_VALUES = (None, "", "x", "nan%", "\x1b", -1, 0, 10**30, 1.5, True, [], [None], ["x"], [{}], {})


def deployment(replicas: object = 2, name: str = "web") -> str:
    return f"""\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
spec:
  replicas: {replicas}
  selector:
    matchLabels: {{app: {name}}}
  template:
    metadata:
      labels: {{app: {name}}}
    spec:
      containers:
      - name: app
        image: registry.example/web:1
        readinessProbe:
          tcpSocket: {{port: 8080}}
"""


def service(name: str = "web") -> str:
    return f"""\
apiVersion: v1
kind: Service
metadata:
  name: {name}
spec:
  selector: {{app: {name}}}
  ports:
  - port: 8080
"""


def budget(name: str = "web", limit: str = "maxUnavailable: 1") -> str:
    return f"""\
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {name}
spec:
  {limit}
  selector:
    matchLabels: {{app: web}}
"""


def documents(*texts: str) -> str:
    return "---\n".join(texts)


def app(replicas: object = 2, name: str = "web") -> str:
    """A Deployment behind a Service, without a budget."""
    return documents(deployment(replicas, name), service(name))


def write(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    return folder


def scan(path: Path | str, *options: object, stdin: str = "") -> Answer:
    return chaosd("risks", "--file", path, "--output", "json", *options, stdin=stdin)


def rules_of(answer: Answer) -> list[str]:
    return [finding["rule"] for finding in answer.json["findings"]]


def places_of(answer: Answer, folder: Path) -> list[str]:
    """Each finding as its rule and its place below ``folder``."""
    return [
        f"{finding['rule']} {finding['place'].removeprefix(f'{folder}/')}"
        for finding in answer.json["findings"]
    ]


def load(case: str) -> list[Json]:
    return list(filter(None, yaml.safe_load_all((CASES / f"{case}.yaml").read_text())))


def break_value(random: Random, value: Any) -> None:
    """Replace one value at any depth by an odd one."""
    places = []
    pending = [value]
    while pending:
        parent = pending.pop()
        for key in range(len(parent)) if isinstance(parent, list) else parent:
            places.append((parent, key))
            if isinstance(parent[key], dict | list):
                pending.append(parent[key])
    parent, key = random.choice(places)
    parent[key] = deepcopy(random.choice(ODD_VALUES))
