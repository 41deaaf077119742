"""Kill after kill on a real etcd cluster: the quorum is never lost by chaosd, and no write is."""

import pytest

from tests.real.control_plane import binary
from tests.soak.__main__ import broken
from tests.soak.run import soak
from tests.support.etcd_members import require_etcd

KILLS = 50


@pytest.mark.timeout(2400)
def test_fifty_kills_lose_neither_quorum_nor_a_write() -> None:
    """By two policies, with a client that writes all the time; every refusal has its reason."""
    require_etcd()
    etcd = binary("etcd")
    assert etcd is not None
    outcome = soak(etcd, 3, KILLS)
    assert broken(outcome) == []
    assert outcome.kills >= KILLS
    assert outcome.recovered == outcome.kills + outcome.moves
    assert len(outcome.strikes) >= KILLS
    assert outcome.answered > KILLS


@pytest.mark.timeout(1200)
def test_members_that_others_break_too_keep_their_quorum() -> None:
    """Five members, two of which may be down or frozen by somebody else at any moment.

    A member may end by itself right before chaosd kills it: that kill ends no process.
    """
    require_etcd()
    etcd = binary("etcd")
    assert etcd is not None
    outcome = soak(etcd, 5, 10, troubles=7)
    assert broken(outcome) == []
    assert outcome.troubles > 0
    assert outcome.kills >= 10
    assert outcome.strikes
