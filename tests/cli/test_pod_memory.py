"""Commands beside the daemon keep to their share of memory. The cgroup is a folder of files."""

import os
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosd.cli.pod_memory import MIB, read_memory_limit, read_spare_memory
from chaosd.cli.start import take_slots
from chaosd.ledger.ledger import Ledger
from tests.cli.shop import FILE, Shop

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="pods run on Linux")
Ended = subprocess.CompletedProcess[str]


class Pod:
    """A container with 256 MiB, in which processes run."""

    def __init__(self, cgroup: Path) -> None:
        self.cgroup = cgroup
        self.prefix = uuid.uuid4().hex
        (cgroup / "memory.max").write_text(f"{256 * MIB}\n")
        self.use(70)

    def use(self, mib: int) -> None:
        (self.cgroup / "memory.stat").write_text(f"anon {mib * MIB}\nfile {150 * MIB}\nshmem 0\n")

    def python(self, code: str, *arguments: object) -> list[str]:
        start = f"from chaosd.cli.start import *; pod = {str(self.cgroup)!r}, {self.prefix!r}\n"
        return [sys.executable, "-c", start + code, *map(str, arguments)]

    def run(self, code: str, *arguments: object, **environ: str) -> Ended:
        environ = {**os.environ, "KUBERNETES_SERVICE_HOST": "127.0.0.1", **environ}
        command = self.python(code, *arguments)
        return subprocess.run(command, env=environ, capture_output=True, text=True, check=False)

    def chaosd(self, *arguments: object, **environ: str) -> Ended:
        return self.run("main(*pod)", *arguments, **environ)


@pytest.fixture
def pod(tmp_path: Path) -> Iterator[Pod]:
    """The daemon's pod."""
    pod = Pod(tmp_path)
    daemon = pod.python("share_pod('run', *pod); print(flush=True); sys.stdin.read()")
    with subprocess.Popen(daemon, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline()
        yield pod


@pytest.mark.parametrize("name", ["memory.max", "memory/memory.limit_in_bytes"])
@pytest.mark.parametrize(
    ("text", "limit"), [("268435456\n", 256 * MIB), ("max\n", None), (f"{2**63 - 4096}\n", None)]
)
def test_the_limit_is_read_from_either_cgroup_version(
    tmp_path: Path, name: str, text: str, limit: int | None
) -> None:
    (tmp_path / "memory").mkdir()
    (tmp_path / name).write_text(text)
    assert read_memory_limit(str(tmp_path)) == limit


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("memory.stat", "anon 100\nfile 5000\nshmem 20\nanon_thp 50\nactive_anon 90\n"),
        ("memory/memory.stat", "rss 7\ntotal_cache 5000\ntotal_rss 100\ntotal_shmem 20\n"),
    ],
)
def test_cached_files_count_as_spare_memory(tmp_path: Path, name: str, text: str) -> None:
    (tmp_path / "memory").mkdir()
    (tmp_path / name).write_text(text)
    assert read_spare_memory(256 * MIB, str(tmp_path)) == (256 - 48) * MIB - 120


@pytest.mark.parametrize(
    "growth",
    [
        "kept = [str(number) for number in range(4_000_000)]",
        "thread(lambda: [str(number) for number in range(4_000_000)])",
        "thread(lambda: os._exit(len(b'x' * 300_000_000)))",
    ],
    ids=["in small steps", "in a thread", "at once"],
)
def test_a_process_ends_before_it_passes_its_share(pod: Pod, growth: str) -> None:
    code = (
        "import threading\n"
        "def thread(work): (worker := threading.Thread(target=work)).start(); worker.join()\n"
        f"share = share_pod('explain', *pod)\ntry: {growth}\nexcept MemoryError: share.end()"
    )
    ended = pod.run(code)
    assert ended.returncode == 1
    assert ended.stderr == (
        "chaosd: this command needs more than its 96 MiB of memory in chaosd's pod, so it stopped."
        " Ask about one namespace or workload, run the command on your own machine, or raise the"
        " chart's resources.limits.memory\n"
    )


def test_threads_take_little_of_a_share(pod: Pod) -> None:
    """A command reads each witness on a thread of its own."""
    code = (
        "import threading; share_pod('explain', *pod); kept = b'x' * 50_000_000\n"
        "all_there = threading.Barrier(201)\n"
        "for _ in range(200): threading.Thread(target=all_there.wait, daemon=True).start()\n"
        "all_there.wait()"
    )
    ended = pod.run(code)
    assert (ended.returncode, ended.stderr) == (0, "")


def test_deeply_nested_json_does_not_overflow_the_stack_of_a_thread(pod: Pod) -> None:
    code = (
        "import msgspec; from concurrent.futures import ThreadPoolExecutor\n"
        "share_pod('explain', *pod)\n"
        "decoding = ThreadPoolExecutor().submit(msgspec.json.decode, '{\"a\":' * 100_000)\n"
        "print(type(decoding.exception()).__name__)"
    )
    ended = pod.run(code)
    assert (ended.returncode, ended.stdout) == (0, "RecursionError\n")


@pytest.mark.realtime
def test_a_scan_that_stops_does_not_exit_as_if_it_had_findings(pod: Pod, tmp_path: Path) -> None:
    file = tmp_path / "large.json"
    file.write_text('{"kind": "Pod", "spec": [' + "[]," * 3_000_000 + "[]]}")
    ended = pod.chaosd("risks", "--file", file)
    assert (ended.returncode, ended.stdout) == (2, "")
    assert ended.stderr.startswith("chaosd: this command needs more than its 96 MiB")


@pytest.mark.realtime
def test_only_halt_and_undo_run_when_the_daemon_has_grown(pod: Pod, shop: Shop) -> None:
    shop.write(Ledger())
    environ = {"KUBECONFIG": str(shop.kubeconfig), "CHAOSD_FILE": str(shop.file)}
    assert pod.chaosd("status", **environ).returncode == 0
    pod.use(205)
    status = pod.chaosd("status", **environ)
    assert status.returncode == 1
    assert "needs more memory than chaosd's pod has free" in status.stderr
    assert [pod.chaosd(name, **environ).returncode for name in ("halt", "undo")] == [0, 0]
    assert shop.ledger().halt is not None


def test_waiting_commands_leave_before_they_fill_the_pod(pod: Pod) -> None:
    pod.use(210)
    with take_slots([range(1)], pod.prefix)[0]:
        ended = [
            pod.chaosd(*words) for words in (["explain", "halt"], ["attempt", "run"], ["risks"])
        ]
    assert [process.returncode for process in ended] == [1, 1, 2]
    assert all("this one did not run" in process.stderr for process in ended)


@pytest.mark.parametrize(("command", "gives_way"), [("status", 1), ("halt", 0), ("run", 0)])
def test_ordinary_commands_leave_the_cpu_to_the_daemon(
    pod: Pod, command: str, gives_way: int
) -> None:
    ended = pod.run("share_pod(sys.argv[1], *pod); print(os.nice(0))", command)
    assert int(ended.stdout) == min(os.nice(0) + 15 * gives_way, 19)


def test_a_pod_without_a_daemon_belongs_to_the_command(tmp_path: Path) -> None:
    ended = Pod(tmp_path).run("share_pod('risks', *pod); b'x' * 150_000_000; print(os.nice(0))")
    assert int(ended.stdout) == os.nice(0)


def test_a_piped_configuration_is_checked_within_the_share(pod: Pod) -> None:
    command = pod.python("main(*pod)", "check", "-")
    environ = {**os.environ, "KUBERNETES_SERVICE_HOST": "127.0.0.1"}
    ended = subprocess.run(
        command, env=environ, input=FILE, capture_output=True, text=True, check=False
    )
    assert ended.returncode == 0, ended.stderr
