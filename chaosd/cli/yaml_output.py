"""``--output yaml``: the JSON document of a command, written as YAML."""

import sys

import msgspec
import typer

from chaosd.api_client.manifest_text import format_yaml


def print_yaml(value: object) -> None:
    """Print one document in ASCII. It begins with ``---``, so that several make a stream."""
    plain = msgspec.json.decode(msgspec.json.encode(value))
    typer.echo(f"---\n{format_yaml(plain, width=sys.maxsize)}", nl=False)
