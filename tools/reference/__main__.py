"""Writes the generated pages of docs/ and the chart's generated files."""

from tools.reference.files import wanted

for path, text in wanted().items():
    path.write_text(text, encoding="utf-8")
