"""The steps at the top of docs/etcd.md. Only the image's digest is filled in."""

import shlex
from pathlib import Path

from tests.e2e.cluster import Cluster
from tests.e2e.kubeadm.nodes import ROOT, ControlNodes
from tests.tools.reference.blocks import read_blocks

_PAGE = ROOT / "docs" / "etcd.md"


class Steps:
    """Runs the page's code blocks in a folder of their own."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        self._cluster = cluster
        self.folder = folder
        end = _PAGE.read_text().splitlines().index("## Declare a cluster")
        blocks = (block for block in read_blocks(_PAGE) if block.line < end)
        (
            self._namespaces,
            self._secret,
            self.configuration,
            self._install,
            self.explain,
            attempts,
            self.uninstall,
        ) = (block.text for block in blocks if block.language != "text")
        self.move_leader, self.kill_follower, self.kill_leader = attempts.splitlines()

    def install(self, nodes: ControlNodes) -> None:
        """Run steps 1 to 4."""
        (self.folder / "deploy").symlink_to(ROOT / "deploy")
        self.run(self._namespaces)
        nodes.run(nodes.names[0], self._secret)
        (self.folder / "chaosd.yaml").write_text(self.configuration)
        self.run(self._install.replace("sha256:DIGEST", self._cluster.image_digest))

    def run(self, script: str) -> str:
        """Run a step, which must succeed at the first try, and return its output as one line."""
        done = self._cluster.run("sh", "-ec", f"cd {shlex.quote(str(self.folder))}\n{script}")
        print(f"$ {script}\n{done.stderr}{done.stdout}")
        return " ".join(done.stdout.split())
