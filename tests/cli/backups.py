"""Backup files, and folders for running ``chaosd check-backup`` on them."""

import hashlib
import json
import os
import struct
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner, Result

from chaosd.cli.main import app

UID = "11111111-2222-3333-4444-555555555555"
SECRET = "the-password-in-the-backup"
DATABASE = (bytes(16) + struct.pack("<I", 0xED0CDAED) + SECRET.encode()).ljust(16384, b"\0")
SNAPSHOT = DATABASE + hashlib.sha256(DATABASE).digest()


class Desk:
    """A folder of backups, one of programs, and one to work in."""

    def __init__(self, folder: Path) -> None:
        self.backups = folder / "backups"
        self.programs = folder / "programs"
        self.work = folder / "work"
        for path in (self.backups, self.programs, self.work):
            path.mkdir()
        self.save("etcd.db", SNAPSHOT)
        self.install("etcdutl", "exit 0")
        self.install("etcd", "exit 1")

    def save(self, name: str, data: bytes, at: int = 1000) -> None:
        (self.backups / name).write_bytes(data)
        os.utime(self.backups / name, (at, at))

    def install(self, name: str, script: str) -> None:
        path = self.programs / name
        path.write_text(f"#!/bin/sh\necho $$ > {path}.pid\necho {SECRET} >&2\n{script}\n")
        path.chmod(0o755)

    def command(self, *options: str, path: Path | None = None, uid: str | None = UID) -> list[str]:
        words = ["check-backup", str(path or self.backups), f"--etcd-dir={self.programs}"]
        words += [f"--work-dir={self.work}", *([f"--cluster-uid={uid}"] if uid else [])]
        return [*words, *options]

    def run(self, *options: str, path: Path | None = None, uid: str | None = UID) -> Result:
        words = self.command(*options, path=path, uid=uid)
        environ = {"ETCD_DATA_DIR": "/var/lib/etcd", "KUBECONFIG": str(self.work / "none")}
        environ |= {"KUBERNETES_SERVICE_HOST": "", "HOME": str(self.work)}
        done = CliRunner().invoke(app, words, env=environ, catch_exceptions=False)
        self.assert_clean(done.output)
        return done

    def assert_clean(self, output: str) -> None:
        """Whatever happens, no copy and no process is left, and nothing is quoted."""
        assert list(self.work.iterdir()) == []
        assert SECRET not in output
        for file in self.programs.glob("*.pid"):
            with pytest.raises(ProcessLookupError):
                os.kill(int(file.read_text() or 2**22), 0)

    def fail(self, *options: str, **more: Any) -> dict[str, Any]:
        done = self.run("--output=json", *options, **more)
        answer: dict[str, Any] = json.loads(done.stdout)
        assert (done.exit_code, answer["passed"]) == (1, False)
        return answer
