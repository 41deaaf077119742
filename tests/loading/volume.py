"""A fake ConfigMap volume."""

from pathlib import Path


class Volume:
    """A folder that changes as the kubelet changes a ConfigMap volume: the files are links into
    ``..data``, a link to a folder of their own, which is replaced by renaming a new one over it."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.number = 0
        self.path = root / "chaosd.yaml"

    def publish(self, text: str | None) -> None:
        self.number += 1
        folder = self.root / f"..2026_11_21_{self.number}"
        folder.mkdir()
        if text is not None:
            (folder / "chaosd.yaml").write_text(text)
        link = self.root / "..data_tmp"
        link.symlink_to(folder.name)
        link.rename(self.root / "..data")
        if not self.path.is_symlink():
            self.path.symlink_to(Path("..data") / "chaosd.yaml")
