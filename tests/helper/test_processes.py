"""Which process of the host is a container's main one."""

import re
from pathlib import Path

import pytest

from chaosd.helper.processes import Gone, Refused, main_process, names_container
from tests.helper.machines import CONTAINER, OTHER, POD, Machine, scope_of
from tests.support.tables import named_rows

ID = CONTAINER
PAUSE = "cc" * 32


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    machine = Machine(tmp_path)
    machine.process(200, 1, cgroup="0::/system.slice/containerd.service\n", command="shim")
    return machine


@named_rows(
    "path",
    {
        "containerd": f"0::{POD}/cri-containerd-{ID}.scope",
        "cgroupfs": f"0::/kubepods/burstable/pod9/{ID}",
        "CRI-O": f"0::{POD}/crio-{ID}.scope",
        "CRI-O child": f"0::{POD}/crio-{ID}.scope/container",
        "Docker": f"0::{POD}/docker-{ID}.scope",
        "under the kubelet slice": f"0::/kubelet.slice/kubelet-{POD[1:]}/cri-containerd-{ID}.scope",
        "relative path": f"0::/../../kubepods-pod9.slice/cri-containerd-{ID}.scope",
        "Podman": f"0::{POD}/libpod-{ID}.scope",
        "with colons": f"0::/system.slice/kubepods-besteffort-pod9.slice:cri-containerd:{ID}",
        "systemd inside": f"0::{POD}/cri-containerd-{ID}.scope/init.scope",
        "deleted": f"0::{POD}/cri-containerd-{ID}.scope (deleted)",
        "cgroup v1": (
            f"12:memory:/kubepods/burstable/pod9/{ID}\n1:name=systemd:/kubepods/burstable/pod9/{ID}"
        ),
        "hybrid": f"3:cpu,cpuacct:/docker/{ID}\n0::/",
        "nested container": f"0::/kubepods/pod9/{ID}/docker/{OTHER}",
    },
)
def test_a_cgroup_that_names_the_container(path: str) -> None:
    """Both versions of cgroups, both drivers, each runtime, and what the container made below."""
    assert names_container(path + "\n", ID)


@named_rows(
    "path",
    {
        "empty": "",
        "root": "0::/",
        "another container": f"0::{POD}/cri-containerd-{OTHER}.scope",
        "CRI-O monitor": f"0::{POD}/crio-conmon-{ID}.scope",
        "Podman monitor": f"0::{POD}/libpod-conmon-{ID}.scope",
        "shorter ID": f"0::{POD}/cri-containerd-{ID[:-1]}.scope",
        "digit before the ID": f"0::{POD}/cri-containerd-0{ID}.scope",
        "mount unit": f"0::{POD}/{ID}.mount",
        "unknown prefix": f"0::/system.slice/watch-{ID}.scope",
        "digit after the ID": f"0::/{ID}0",
    },
)
def test_an_unrelated_cgroup(path: str) -> None:
    """Neither another container nor the monitor that stands beside one."""
    assert not names_container(path + "\n", ID)


def test_pid_1_of_its_own_namespace_is_the_main_process(machine: Machine) -> None:
    """Not its children, and not what `kubectl exec` started beside it."""
    machine.container()
    machine.process(300, 200, inner=(40,), command="sh")
    machine.process(301, 300, inner=(41,), command="ps")
    assert main_process(machine.proc, ID).pid == 210


def test_a_container_inside_the_container_is_not_taken_for_it(machine: Machine) -> None:
    """The first process of a namespace below has its parent in the container."""
    machine.container()
    inner = f"0::{POD}/cri-containerd-{ID}.scope/docker/{OTHER}\n"
    machine.process(212, 211, inner=(9,), command="dockerd")
    machine.process(213, 212, cgroup=inner, inner=(11, 1))
    assert main_process(machine.proc, ID).pid == 210


def test_in_a_shared_pid_namespace_the_main_process_has_a_parent_outside(machine: Machine) -> None:
    """With shareProcessNamespace the pod's pause process is the first, of another cgroup."""
    machine.process(205, 200, cgroup=scope_of(PAUSE), inner=(1,), command="pause")
    machine.process(210, 200, inner=(7,))
    machine.process(211, 210, inner=(8,))
    machine.process(220, 200, cgroup=scope_of(OTHER), inner=(9,))
    result = main_process(machine.proc, ID)
    assert (result.pid, result.parent, result.inner) == (210, 200, (210, 7))


def test_in_a_shared_pid_namespace_the_oldest_process_is_the_main_one(machine: Machine) -> None:
    """Crunchy's pods: Patroni leaves PostgreSQL to pause. Pids wrap around, so they say nothing."""
    machine.process(205, 200, cgroup=scope_of(PAUSE), inner=(1,), started=990, command="pause")
    machine.process(900, 200, inner=(7,), command="patroni")
    machine.process(230, 205, inner=(90,), started=1002, command="postgres")
    machine.process(231, 230, inner=(91,), started=1003, command="postgres")
    machine.process(240, 200, inner=(99,), started=1100, command="psql")
    assert main_process(machine.proc, ID).pid == 900


def test_in_the_hosts_pid_namespace(machine: Machine) -> None:
    """A pod with hostPID has its processes' numbers once."""
    machine.process(210, 200)
    machine.process(211, 210)
    assert main_process(machine.proc, ID).inner == (210,)


@pytest.mark.parametrize(
    ("parent", "inner"),
    [
        (200, (30,)),  # what `kubectl exec` started
        (205, (30,)),  # an orphan, which pause took
        (205, (30, 1)),  # an orphan that is the first in a namespace of its own
        (1, ()),  # one that got out of the pod's namespace
    ],
)
def test_two_candidates_are_refused(machine: Machine, parent: int, inner: tuple[int, ...]) -> None:
    """In a shared pid namespace only their age could tell them apart, and it is the same."""
    machine.process(205, 200, cgroup=scope_of(PAUSE), inner=(1,), command="pause")
    machine.process(210, 200, inner=(7,))
    machine.process(230, parent, inner=inner)
    with pytest.raises(Refused, match=re.escape("can't be told: 210, 230 may be it")):
        main_process(machine.proc, ID)


def test_two_processes_with_pid_1_are_refused(machine: Machine) -> None:
    """Two namespaces, and no way to say which is the container's."""
    machine.container()
    machine.process(310, 200, inner=(1,))
    with pytest.raises(Refused, match="210, 310 may be it"):
        main_process(machine.proc, ID)


def test_processes_without_a_common_root_are_refused(machine: Machine) -> None:
    """What is read while things change may make no sense."""
    machine.process(210, 211, inner=(5,))
    machine.process(211, 210, inner=(6,))
    with pytest.raises(Refused, match="none may be it"):
        main_process(machine.proc, ID)


@pytest.mark.parametrize("state", ["Z", "X"])
def test_a_dead_process_is_ignored(machine: Machine, state: str) -> None:
    """A zombie waits to be reaped, and nothing can be done to it."""
    machine.process(210, 200, inner=(1,), state=state)
    with pytest.raises(Gone, match=f"no process of container {ID} runs here"):
        main_process(machine.proc, ID)


def test_a_process_that_exits_meanwhile_is_ignored(machine: Machine) -> None:
    """Its folder may still be listed."""
    machine.container()
    (machine.proc / "999").mkdir()
    machine.process(998, 200, inner=(1,))
    (machine.proc / "998" / "stat").unlink()
    assert main_process(machine.proc, ID).pid == 210


@pytest.mark.parametrize("command", ["a) S 1 (b", "two words", "((", "\u00fc"])
def test_a_command_may_be_called_anything(machine: Machine, command: str) -> None:
    """The numbers are those behind the last parenthesis."""
    machine.process(210, 200, inner=(1,), command=command, started=12.5)
    result = main_process(machine.proc, ID)
    assert (result.parent, result.started) == (200, 1250)


@pytest.mark.parametrize(
    ("file", "text"),
    [("stat", "210 (web) S x"), ("stat", "210 (web) S 200 0"), ("status", "Name:\tweb\n")],
)
def test_an_unreadable_process_proves_nothing(machine: Machine, file: str, text: str) -> None:
    """A kernel that writes something else, or no NSpid, gets nothing killed."""
    machine.container()
    (machine.proc / "210" / file).write_text(text)
    with pytest.raises(Refused, match=r"210 can't be read"):
        main_process(machine.proc, ID)


def test_without_a_proc_nothing_is_known(tmp_path: Path) -> None:
    """That is not the same as no process."""
    with pytest.raises(Refused, match="can't be read"):
        main_process(tmp_path / "nowhere", ID)


@pytest.mark.parametrize("below", ["{}", "cri-containerd-{}.scope", "x\r0::/{}", "x\x0c0::/{}"])
def test_a_cgroup_that_another_container_named_after_it(machine: Machine, below: str) -> None:
    """A container that may write to its own cgroup can call those below it anything."""
    machine.container()
    imitation = f"{scope_of(OTHER).strip()}/{below.format(ID)}\n"
    machine.process(300, 200, cgroup=imitation, inner=(1,))
    assert main_process(machine.proc, ID).pid == 210


def test_on_a_node_that_is_itself_a_container(machine: Machine) -> None:
    """As in kind, where the helper is inside that container too."""
    node = f"0::/docker/{OTHER}/kubepods"
    (machine.proc / "self/cgroup").write_text(f"{node}/pod1/{PAUSE}\n")
    machine.process(210, 200, cgroup=f"{node}/pod9/{ID}\n", inner=(1,))
    assert main_process(machine.proc, ID).pid == 210
