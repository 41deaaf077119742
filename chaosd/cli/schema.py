"""``chaosd schema``."""

import json

import typer

from chaosd.loading.schema import json_schema


def schema() -> None:
    """Print the JSON schema of the configuration, for editors."""
    typer.echo(json.dumps(json_schema(), indent=2, ensure_ascii=False))
