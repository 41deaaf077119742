"""The questions that are asked, with their goals, and the configuration that they are about."""

from collections.abc import Iterator, Mapping
from enum import Enum
from typing import NamedTuple

from tools.benchmarks.questions.estate import NODE, TEAMS, Shape
from tools.benchmarks.questions.past import POLICY


class Reach(Enum):
    """What a question is about, which decides its goals."""

    WORKLOAD = "under a second and 30 requests"
    CLUSTER = "at most 600 requests for each 1,000 Deployments"


class Question(NamedTuple):
    """A command without ``chaosd``, or a path. The words in capitals stand for real names."""

    text: str
    reach: Reach

    @property
    def is_command(self) -> bool:
        return not self.text.startswith("/")

    @property
    def is_for_people(self) -> bool:
        """Whether its answer is text in a terminal, which should fit two screens."""
        return self.is_command and "json" not in self.text

    def spell(self, shape: Shape, kill: str) -> str:
        """The command or path, with the names of this cluster."""
        key = shape.key(0)
        names = {
            "WORKLOAD": str(key),
            "NAMESPACE": key.namespace,
            "NAME": key.name,
            "TYPO": f"{key.namespace}/Deployment/{key.name.replace('app', 'apq')}",
            "NODE": NODE,
            "POLICY": POLICY,
            "KILL": kill,
        }
        text = self.text
        for word, name in names.items():
            text = text.replace(word, name)
        return text


_ABOUT_A_WORKLOAD = (
    "explain WORKLOAD",
    "history WORKLOAD",
    "history WORKLOAD -o json",
    "history NAME",
    "history TYPO",
    "history WORKLOAD --at 14:05",
    "history WORKLOAD --at 'yesterday 2pm'",
    "report WORKLOAD",
    "report WORKLOAD -o json",
    "forgive WORKLOAD",
    "forgive NAMESPACE/NAME",
    "/why?target=WORKLOAD",
    "/why?target=WORKLOAD&at=14:05",
    "/why?target=WORKLOAD&at=yesterday+2pm",
    "/workloads?target=WORKLOAD",
    "/kills/KILL",
    "/api/v1/explain?target=WORKLOAD",
    "/api/v1/history?target=WORKLOAD",
    "/api/v1/workloads?target=WORKLOAD",
    "/api/v1/kill?id=KILL",
)
_ABOUT_THE_CLUSTER = (
    "status",
    "explain",
    "explain Node/NODE",
    "plan",
    "check",
    "check --cluster",
    "windows",
    "history",
    "history -o json",
    "report",
    "report -o json",
    "report NAMESPACE",
    "risks",
    "risks -o json",
    "risks -n NAMESPACE",
    "risks --zone each",
    "risks --zone each -o json",
    "blockers",
    "blockers -o json",
    "undo",
    "ledger show",
    "ledger show -o json",
    "halt",
    "resume",
    "/",
    "/policies",
    "/policies/POLICY",
    "/calendar",
    "/risks",
    "/workloads",
    "/metrics",
    *(
        f"/api/v1/{name}"
        for name in (
            "status",
            "policies",
            "kills",
            "days",
            "plan",
            "windows",
            "history",
            "risks",
            "workloads",
        )
    ),
)
QUESTIONS = (
    *(Question(text, Reach.WORKLOAD) for text in _ABOUT_A_WORKLOAD),
    *(Question(text, Reach.CLUSTER) for text in _ABOUT_THE_CLUSTER),
)


def write_configuration(policies: int, night: Mapping[str, str]) -> str:
    """One policy for pods selects everything. Of several, each selects some teams by their label.

    A further one drains the node that has opted in.
    """
    return "\n".join(_list_lines(policies, night)) + "\n"


def _list_lines(policies: int, night: Mapping[str, str]) -> Iterator[str]:
    yield f"seed: {night['seed']}"
    yield f"timezone: {night['zone']}"
    yield "windows: {allow: always}"
    # The daemon surveys the cluster for each mean time, and has to come to rest afterwards.
    yield "surveyEvery: 1h"
    yield "policies:"
    for number in range(policies):
        teams = ", ".join(f"team-{team:02}" for team in range(number % TEAMS, TEAMS, policies))
        yield f"  - name: team-{number:02}"
        yield "    target: pod"
        yield "    action: evict"
        yield f"    schedule: {{{'every' if number % 10 else 'meanTimeBetweenKills'}: 90d}}"
        if policies > 1:
            yield f"    select: {{labels: 'team in ({teams})'}}"
    yield "  - {name: drain, target: node, action: drain, schedule: {every: 90d}}"
