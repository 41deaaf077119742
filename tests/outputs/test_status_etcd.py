"""Declared etcd clusters in what the daemon says at `/`."""

from tests.outputs.etcd_scene import saw, standing
from tests.outputs.scene import Scene, configuration, policy
from tests.outputs.statuses import ETCD, ONE_DOWN, section, text_of, told


def test_each_cluster_is_in_the_table() -> None:
    """Whether it may lose a member now, and all that speaks against it."""
    scene = Scene(configuration(policy()))
    saw(scene, standing())
    scene.time.passes(12)
    whole = ["main", "3 of 3", "etcd-a", "12s ago", "yes"]
    assert section(text_of(scene), "ETCD")[1:] == [whole]

    saw(scene, ONE_DOWN)
    _, row, *why = section(text_of(scene), "ETCD")
    assert (row[1], row[4]) == ("2 of 3", "no")
    for code in ("etcdUnhealthy", "etcdQuorum"):
        assert any(line[0].endswith(f"[{code}]") for line in why)


def test_an_unknown_value_is_not_shown_as_a_number() -> None:
    """Nobody answers: neither how many there are nor who leads is known."""
    scene = Scene(configuration(policy()))
    saw(scene, standing("no way there"))
    _, row, *why = section(text_of(scene), "ETCD")
    assert row[1:3] == ["unknown"] * 2
    assert "no way there" in str(why)
    assert told(scene).etcd[0].known is False


def test_the_first_line_agrees_with_the_table() -> None:
    """A cluster that can miss none is no victim."""
    scene = Scene(configuration(policy("etcd", **ETCD)))
    saw(scene, standing())
    assert text_of(scene).startswith("Etcd members can be killed now, by policy etcd\n")
    saw(scene, ONE_DOWN)
    assert text_of(scene).startswith("Nothing can be killed now: etcd main: ")


def test_only_the_policies_that_can_kill_are_named() -> None:
    """What speaks against a policy is said below."""
    scene = Scene(configuration(policy(), policy("etcd", **ETCD)))
    saw(scene, ONE_DOWN)
    assert "\n  policy etcd can't kill, because etcd main: " in text_of(scene)


def test_a_cluster_that_is_not_declared_any_more_is_gone() -> None:
    """And so is the table, once there is none."""
    scene = Scene(configuration(policy()))
    saw(scene, standing())
    saw(scene)
    assert told(scene).etcd == ()
    assert "ETCD" not in text_of(scene)
