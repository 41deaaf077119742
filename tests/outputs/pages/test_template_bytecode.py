"""The bytecode of templates is used only while it fits their source."""

from pathlib import Path

from jinja2 import DictLoader, Environment

from chaosd.outputs.pages.precompile import compile_templates
from chaosd.outputs.pages.template_bytecode import TemplateBytecode


def make_environment(folder: Path, source: str, **options: bool) -> Environment:
    loader = DictLoader({"a.txt": source})
    return Environment(loader=loader, bytecode_cache=TemplateBytecode(folder), **options)


def test_bytecode_is_used_until_the_template_changes(tmp_path: Path) -> None:
    """Escaping is compiled in, so it shows which code ran."""
    compile_templates(make_environment(tmp_path, "{{ text }}", autoescape=True), tmp_path)
    assert make_environment(tmp_path, "{{ text }}").get_template("a.txt").render(text="<") == "&lt;"
    assert make_environment(tmp_path, "{{ text }}!").get_template("a.txt").render(text="<") == "<!"


def test_another_user_can_read_it(tmp_path: Path) -> None:
    compile_templates(make_environment(tmp_path, "text"), tmp_path)
    (file,) = tmp_path.iterdir()
    assert file.stat().st_mode & 0o777 == 0o644


def test_rendering_writes_nothing(tmp_path: Path) -> None:
    assert make_environment(tmp_path, "text").get_template("a.txt").render() == "text"
    assert [*tmp_path.iterdir()] == []
