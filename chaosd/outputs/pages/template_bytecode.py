"""Bytecode for the text templates, which would otherwise be compiled by every command.

Only ``precompile`` writes it. A template is compiled as usual if its bytecode is missing or out of
date.
"""

from pathlib import Path
from typing import override

import jinja2
from jinja2.bccache import Bucket, FileSystemBytecodeCache

FOLDER = Path(__file__).with_name("__pycache__")
_SETTINGS = Path(__file__).with_name("page.py")
"""Sets up Jinja's options and filters, which the compiled code depends on."""


class TemplateBytecode(FileSystemBytecodeCache):
    """Jinja's bytecode cache, read-only unless it is ``writable``."""

    def __init__(self, folder: Path = FOLDER, *, writable: bool = False) -> None:
        super().__init__(str(folder), "%s.jinja")
        self._writable = writable

    @override
    def get_cache_key(self, name: str, filename: str | None = None) -> str:
        """Name the file after its template."""
        del filename
        return name

    @override
    def get_source_checksum(self, source: str) -> str:
        """Hash all that the bytecode depends on. Jinja itself checks Python's version."""
        settings = _SETTINGS.read_text(encoding="utf-8")
        return super().get_source_checksum(f"{jinja2.__version__}\n{settings}\n{source}")

    @override
    def dump_bytecode(self, bucket: Bucket) -> None:
        """Store a compiled template, if that was asked for."""
        if self._writable:
            super().dump_bytecode(bucket)
