"""Requests an attempt as ``chaosd attempt`` does, and reads the answer."""

from chaosd.ledger.ledger import Request
from chaosd.ledger.rules import REQUEST_LIFETIME, post_request
from tests.support.scenes.scene import Scene


def ask(scene: Scene, name: str = "abcdefgh", workload: str = "", to: str = "web") -> Request:
    """Somebody's ``chaosd attempt``."""
    now = scene.now()
    request = Request(name, to, "ann", now, now + REQUEST_LIFETIME, workload)
    scene.store().change(lambda ledger: post_request(ledger, request))
    return request


def answer(scene: Scene, name: str = "abcdefgh") -> Request:
    return scene.ledger().requests[name]
