"""Pieces of the history are summarized only when they change."""

from chaosd.api_client.documents import history_documents
from chaosd.history.records import Piece
from chaosd.history.store import NAMES
from chaosd.review.history_cache import PieceCache
from tests.history.kills import a_kill
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.scene import Scene


def test_only_changed_pieces_are_summarized_again_and_lost_ones_are_forgotten():
    scene = Scene()
    connected = connection(scene.sandbox, scene.clock)
    old, new, *_ = history_documents(connected.api, NAMESPACE)
    old.create(Piece(0).plus([a_kill(0)]).encode(), {})
    new.create(Piece(1).plus(map(a_kill, (1, 2))).encode(), {})
    counted = []

    def count(kills):
        counted.append(len([*kills]))
        return counted[-1:]

    cache = PieceCache(count)
    assert cache.read(connected.history) == [1, 2]
    new.swap(new.read(), Piece(1).plus(map(a_kill, (1, 2, 3))).encode())
    assert cache.read(connected.history) == [1, 3]
    assert counted == [1, 2, 3]
    new.swap(new.read(), "damaged")
    scene.cluster.remove("configmaps", NAMESPACE, NAMES[0])
    assert cache.read(connected.history) == [0]
