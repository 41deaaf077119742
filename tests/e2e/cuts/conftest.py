"""A namespace with a client, and a chaosd that may cut there."""

import pytest

from tests.e2e.manifests import SLEEP
from tests.e2e.release import new_release
from tests.e2e.stores.manifests import scripts_and_password
from tests.e2e.stores.place import Place


@pytest.fixture
def play(cluster, referee, tmp_path):
    """Plays ``scene(chaosd, place)``, which returns or yields its mismatches."""

    def play_once(scene):
        with new_release(cluster, tmp_path) as chaosd:
            place = Place(chaosd, "cuts")
            place.create()
            try:
                set_up(chaosd, place)
                return list(scene(chaosd, place))
            finally:
                place.remove()

    return lambda scene: referee.play(lambda: play_once(scene))


def set_up(chaosd, place):
    client = place.site.deployment(place.site.container("client", *SLEEP))
    place.apply([*scripts_and_password(), client])
    select = {"namespaces": [place.namespace], "minAge": "0s"}
    policy = chaosd.policy("cut", select=select, deadline="6m")
    primary = policy | {"name": "primary", "select": select | {"labels": "role=primary"}}
    chaosd.install(chaosd.live(policy, primary))
    place.wait_for("client")
