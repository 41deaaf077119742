"""``python -m tests.soak``: two soaks of a real etcd, and their figures as a table."""

import argparse
import sys

from rich.console import Console
from rich.progress import Progress

from tests.real.control_plane import binary
from tests.soak.run import Outcome, soak, spread

_SEED = 20_261_121


def main() -> int:
    """Exit 0 when every promise was kept, else 1."""
    parser = argparse.ArgumentParser(prog="python -m tests.soak", description=__doc__)
    parser.add_argument("--kills", type=int, default=500, help="with three members (500)")
    parser.add_argument(
        "--troubled-kills", type=int, default=100, help="with five members, and troubles (100)"
    )
    asked = parser.parse_args()
    etcd = binary("etcd")
    if etcd is None:
        sys.exit("there is no program etcd: `make tools` (it needs Go) builds it")
    outcomes = []
    with Progress(console=Console(stderr=True)) as progress:
        for members, kills, troubles in (
            (3, asked.kills, None),
            (5, asked.troubled_kills, _SEED),
        ):
            if not kills:
                continue
            task = progress.add_task(f"{members} members", total=kills)
            done = lambda seen, task=task: progress.update(task, completed=seen)  # noqa: E731
            outcomes.append(soak(etcd, members, kills, troubles=troubles, progress=done))
    _print(outcomes)
    return int(any(broken(outcome) for outcome in outcomes))


def broken(outcome: Outcome) -> list[str]:
    """The promises that were not kept, in words."""
    reported = []
    if outcome.fewest < outcome.quorum:
        reported.append(f"a member was struck while only {outcome.fewest} others were running")
    if outcome.lost:
        reported.append(f"{len(outcome.lost)} acknowledged writes were lost")
    if outcome.without_reason:
        reported.append(f"{outcome.without_reason} refusals have no reason")
    return reported


def _print(outcomes: list[Outcome]) -> None:
    rows = [
        (
            "",
            *(
                f"{outcome.members} members" + (", troubled" * bool(outcome.troubles))
                for outcome in outcomes
            ),
        ),
        ("---", *("---" for _ in outcomes)),
        ("kills", *(str(outcome.kills) for outcome in outcomes)),
        ("by policy", *(_counts(outcome.by_policy) for outcome in outcomes)),
        ("moves of the leader", *(str(outcome.moves) for outcome in outcomes)),
        ("troubles from outside", *(str(outcome.troubles) for outcome in outcomes)),
        ("others running at a strike, at least", *(str(outcome.fewest) for outcome in outcomes)),
        ("quorum", *(str(outcome.quorum) for outcome in outcomes)),
        (
            "recovered / not",
            *(f"{outcome.recovered} / {outcome.not_recovered}" for outcome in outcomes),
        ),
        ("writes answered", *(str(outcome.answered) for outcome in outcomes)),
        ("**answered writes lost**", *(f"**{len(outcome.lost)}**" for outcome in outcomes)),
        (
            "longest without a write, s",
            *(f"{outcome.longest_without_write:.2f}" for outcome in outcomes),
        ),
        ("seconds to recover", *(spread(outcome.recoveries) for outcome in outcomes)),
        (
            "attempts that were refused, by reason",
            *(_counts(outcome.refusals) for outcome in outcomes),
        ),
        ("minutes", *(f"{outcome.seconds / 60:.0f}" for outcome in outcomes)),
    ]
    for row in rows:
        sys.stdout.write(f"| {' | '.join(row)} |\n")
    for item in outcomes:
        for what in broken(item):
            sys.stdout.write(f"\nBROKEN, with {item.members} members: {what}\n")


def _counts(counts: dict[str, int]) -> str:
    return ", ".join(f"{name} {n}" for name, n in sorted(counts.items())) or "none"


if __name__ == "__main__":
    sys.exit(main())
