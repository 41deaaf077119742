"""``python -m tests.years``: tries new seeds for a while, or one again."""

import argparse
import random
import sys
import time

from tests.years.crowded import CrowdedYear
from tests.years.failures import YearOfFailures
from tests.years.outages import YearOfOutages
from tests.years.partial import YearOfPartialDrains
from tests.years.tenant import YearWithTenant
from tests.years.witnessed import YearWithWitness
from tests.years.world import Broken
from tests.years.year import lived


def main() -> int:
    """Exit 0 when every promise was kept, else 1."""
    parser = argparse.ArgumentParser(prog="python -m tests.years", description=__doc__)
    parser.add_argument("--seconds", type=float, default=60, help="of trying new seeds (60)")
    parser.add_argument("--seed", type=int, help="only this one, from the beginning")
    parser.add_argument("--failures", action="store_true", help="freezes, takes and leaders")
    parser.add_argument("--tenant", action="store_true", help="beside a hostile tenant")
    parser.add_argument("--witness", action="store_true", help="a database with a witness")
    parser.add_argument("--outages", action="store_true", help="pods that fail by themselves")
    parser.add_argument("--partial", action="store_true", help="partial drains")
    parser.add_argument("--crowded", action="store_true", help="an autoscaler and a descheduler")
    asked = parser.parse_args()
    kinds = {
        "tenant": YearWithTenant,
        "failures": YearOfFailures,
        "witness": YearWithWitness,
        "outages": YearOfOutages,
        "partial": YearOfPartialDrains,
        "crowded": CrowdedYear,
    }
    kind = next((year for flag, year in kinds.items() if getattr(asked, flag)), None)
    until, broken = time.monotonic() + asked.seconds, 0
    while time.monotonic() < until:
        seed = random.randrange(10**6) if asked.seed is None else asked.seed
        try:
            reported = str(dict(lived(seed, 3, kind) if kind else lived(seed)))
        except Broken as error:
            reported, broken = str(error), broken + 1
        sys.stdout.write(f"seed {seed}: {reported}\n")
        sys.stdout.flush()
        if asked.seed is not None:
            break
    return int(broken > 0)


if __name__ == "__main__":
    sys.exit(main())
