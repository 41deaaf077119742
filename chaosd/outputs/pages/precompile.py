"""Write the bytecode of the text templates. The image's build runs this module."""

from pathlib import Path

import jinja2

from chaosd.outputs.pages.page import text_environment
from chaosd.outputs.pages.template_bytecode import FOLDER, TemplateBytecode


def compile_templates(environment: jinja2.Environment, folder: Path = FOLDER) -> None:
    """Write the bytecode of all text templates. Raises OSError."""
    folder.mkdir(exist_ok=True)
    writer = environment.overlay(
        bytecode_cache=TemplateBytecode(folder, writable=True), cache_size=0
    )
    for name in writer.list_templates(extensions=["txt"]):
        writer.get_template(name)
    for file in folder.glob("*.jinja"):
        file.chmod(0o644)  # Jinja lets only the owner read it, and chaosd doesn't run as root


if __name__ == "__main__":
    compile_templates(text_environment())
