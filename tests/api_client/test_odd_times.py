"""Times that the API server stores and Python can't hold."""

import pytest

from chaosd.api_client.resources import LEASES
from chaosd.k8s.leases import Lease
from chaosd.sandbox.scenarios import add
from tests.support.lab import Lab


@pytest.mark.parametrize(
    ("time", "year"),
    [
        ("0000-01-01T00:00:00.000000Z", 1),
        ("-0001-12-31T01:00:00.000000Z", 1),
        ("10000-01-01T22:59:59.000000Z", 9999),
    ],
)
def test_one_odd_time_fails_no_list(time: str, year: int) -> None:
    """Its object stays in the list, and an annotation with the same text stays as it is."""
    lab = Lab()
    note = {"chaosd.io/paused-until": time}
    add(lab.cluster, LEASES.full_name, "a", "odd", {"spec": {"renewTime": time}})
    add(lab.cluster, LEASES.full_name, "b", "usual", {"metadata": {"annotations": note}})
    ((odd, usual),) = lab.api.pages(LEASES, None, Lease)
    assert odd.renewed is not None
    assert (odd.renewed.year, usual.annotations) == (year, note)
    assert lab.api.get(LEASES, "a", "odd", Lease) == odd
