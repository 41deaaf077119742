"""The compact set that detects repeats in a list."""

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.seen import Seen


def test_a_key_is_new_only_the_first_time() -> None:
    def key(number: int) -> WorkloadKey:
        return WorkloadKey(f"team-{number % 7}", "Deployment", f"web-{number}")

    seen = Seen()
    assert all(seen.add(key(number)) for number in range(5000))
    assert not any(seen.add(key(number)) for number in range(5000))
    assert len(seen) == 5000
    assert key(4999) in seen
    assert key(5000) not in seen
