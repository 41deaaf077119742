"""Real PostgreSQL, its poolers, Redis and NATS on loopback, each with a folder of its own."""

import os
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import redis

from tests.deploy.tools import ROOT
from tests.support.missing import find_program
from tests.support.ports import steady_ports
from tests.support.waiting import until

DEPLOY = ROOT / "deploy" / "witnesses"
PASSWORD = "correct-horse"
_IS_ROOT = os.getuid() == 0
_UNPRIVILEGED: dict[str, Any] = {"user": "nobody"} if _IS_ROOT else {}
"""PostgreSQL and PgBouncer refuse to run as root."""


def find_server(name: str, package: str) -> str:
    versions = sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
    return find_program(name, package, *versions)


def is_listening(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


class Process:
    """A server that can be killed and started again."""

    def __init__(self, folder: Path, port: int, command: list[str]) -> None:
        self.folder = folder
        self.port = port
        self._command = command
        self.start()

    def start(self) -> None:
        log = self.folder / "log"
        with log.open("a") as out:
            self.process = subprocess.Popen(
                self._command, stdout=out, stderr=out, cwd=self.folder, **_UNPRIVILEGED
            )
        until(lambda: is_listening(self.port), log.read_text)

    def kill(self, number: int = signal.SIGKILL) -> None:
        self.process.send_signal(number)
        self.process.wait()


class Postgres(Process):
    def kill(self, number: int = signal.SIGQUIT) -> None:
        """Crash it. Unlike SIGKILL, this ends its backends too."""
        super().kill(number)

    def psql(self, *arguments: str, script: str | None = None) -> str:
        command = [find_server("psql", "postgresql"), "-XAtq", "-v", "ON_ERROR_STOP=1"]
        command += ["-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", *arguments]
        done = subprocess.run(command, input=script, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def sql(self, statement: str) -> str:
        return self.psql("-d", "chaosd_witness", "-c", statement)

    def set(self, name: str, value: str) -> None:
        self.psql(script=f"ALTER SYSTEM SET {name} = '{value}'; SELECT pg_reload_conf();")

    def wait(self) -> None:
        command = [find_server("pg_isready", "postgresql"), "-qh127.0.0.1", f"-p{self.port}"]
        until(lambda: subprocess.run([*command, "-Upostgres"], check=False).returncode == 0)


class RedisServer(Process):
    def call(self, *command: object) -> Any:
        with redis.Redis("127.0.0.1", self.port, decode_responses=True, protocol=2) as client:
            return client.execute_command(*command)


class Servers:
    """Starts servers, and ends them all with its stack."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack

    def folder(self, files: dict[str, str] | None = None) -> Path:
        """Return a new folder that belongs to the servers' user. Pytest's are closed to it."""
        folder = Path(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="witness-")))
        for name, text in (files or {}).items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o600)
        if _IS_ROOT:
            for path in (folder, *folder.iterdir()):
                shutil.chown(path, "nobody")
        return folder

    def run(self, program: str, *arguments: str) -> None:
        command = [find_server(program, "postgresql openssl"), *arguments]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, cwd="/", **_UNPRIVILEGED)

    def certificates(self) -> Path:
        """Return a folder with two self-signed certificates for loopback: ca and other."""
        folder = self.folder()
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        uses = ["-addext", "keyUsage=digitalSignature,keyCertSign"]
        uses += ["-addext", "subjectAltName=IP:127.0.0.1"]
        for name in ("ca", "other"):
            files = ["-out", f"{folder}/{name}", "-keyout", f"{folder}/{name}.key"]
            self.run("openssl", "req", "-x509", "-subj", f"/CN={name}", *key, *uses, *files)
        return folder

    def primary(self) -> Postgres:
        """Start a new PostgreSQL, set up by the script that owners get."""
        folder = self.folder()
        self.run("initdb", "-NU", "postgres", "-A", "trust", "--no-locale", f"{folder}/data")
        rules = folder / "data" / "pg_hba.conf"
        rules.write_text(f"host all chaosd_witness 127.0.0.1/32 scram-sha-256\n{rules.read_text()}")
        server = self._postgres(folder)
        server.psql(script=(DEPLOY / "postgresql.sql").read_text())
        server.sql(f"ALTER ROLE chaosd_witness PASSWORD '{PASSWORD}'")
        return server

    def copy(self, original: Postgres, *, standby: bool) -> Postgres:
        folder = self.folder()
        source = ["-h127.0.0.1", f"-p{original.port}", "-Upostgres", *(["-R"] if standby else [])]
        self.run("pg_basebackup", *source, "-N", "-cfast", f"-D{folder}/data")
        return self._postgres(folder)

    def _postgres(self, folder: Path) -> Postgres:
        (port,) = steady_ports(1)
        command = [find_server("postgres", "postgresql"), "-Ddata", "-h127.0.0.1", f"-p{port}"]
        command += ["-F", "-cunix_socket_directories=", "-cwal_level=logical"]
        server = Postgres(folder, port, [*command, "-cshared_buffers=16MB"])
        self._stack.callback(server.kill)
        server.wait()
        return server

    def pgbouncer(self, server: Postgres) -> Process:
        (port,) = steady_ports(1)
        settings = f"""[databases]
chaosd_witness = host=127.0.0.1 port={server.port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = scram-sha-256
auth_file = users
pool_mode = transaction
default_pool_size = 3
server_round_robin = 1
server_reset_query_always = 1
"""
        folder = self.folder({"ini": settings, "users": f'"chaosd_witness" "{PASSWORD}"\n'})
        pooler = Process(folder, port, [find_server("pgbouncer", "pgbouncer"), "ini"])
        self._stack.callback(pooler.kill)
        return pooler

    def pgpool(self, primary: Postgres) -> Process:
        """Start a Pgpool that sends every query that it may to a new standby."""
        standby = self.copy(primary, standby=True)
        port, admin_port = steady_ports(2)
        folder = self.folder({"pool_passwd": f"chaosd_witness:TEXT{PASSWORD}\n", "pcp": ""})
        settings = f"""backend_clustering_mode = 'streaming_replication'
listen_addresses = '127.0.0.1'
port = {port}
pcp_listen_addresses = '127.0.0.1'
pcp_port = {admin_port}
socket_dir = '{folder}'
unix_socket_directories = '{folder}'
pcp_socket_dir = '{folder}'
logdir = '{folder}'
pid_file_name = '{folder}/pid'
sr_check_user = 'postgres'
serialize_accept = on
child_life_time = 0
write_function_list = 'nextval,setval'
"""
        for number, server in enumerate((primary, standby)):
            settings += f"backend_hostname{number} = '127.0.0.1'\n"
            settings += f"backend_port{number} = {server.port}\n"
            settings += f"backend_weight{number} = {number}\n"
        (folder / "conf").write_text(settings)
        command = [find_server("pgpool", "pgpool2"), "-n", f"-f{folder}/conf", f"-F{folder}/pcp"]
        pooler = Process(folder, port, command)
        self._stack.callback(pooler.kill, signal.SIGINT)  # which ends its children too
        return pooler

    def redis(self, *settings: str) -> RedisServer:
        """Start a Redis without persistence, with the ACL that owners get."""
        user = (DEPLOY / "redis.acl").read_text().replace("PASSWORD", PASSWORD)
        return self._redis([user, 'save ""', "repl-diskless-sync-delay 0", *settings])

    def sentinel(self, master: RedisServer, *settings: str) -> RedisServer:
        monitor = f"sentinel monitor MyMaster 127.0.0.1 {master.port} 1"
        return self._redis([monitor, *settings], "--sentinel")

    def _redis(self, settings: list[str], *flags: str) -> RedisServer:
        (port,) = steady_ports(1)
        folder = self.folder({"conf": "\n".join([f"port {port}", "bind 127.0.0.1", *settings])})
        program = os.environ.get("REDIS_SERVER") or find_server("redis-server", "redis-server")
        server = RedisServer(folder, port, [program, "conf", *flags])
        self._stack.callback(server.kill)
        return server

    def nats(self) -> Process:
        (port,) = steady_ports(1)
        command = [find_server("nats-server", "nats-server"), "-js", "-sd", "data"]
        server = Process(self.folder(), port, [*command, "-a", "127.0.0.1", "-p", str(port)])
        self._stack.callback(server.kill)
        return server


@contextmanager
def running_servers() -> Iterator[Servers]:
    with ExitStack() as stack:
        yield Servers(stack)
