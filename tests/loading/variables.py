"""The names of the environment variables, by the rule in docs/configuration.md."""

import re
from collections.abc import Iterator

from chaosd.loading.schema import Json, about, keys
from chaosd.loading.sources import PREFIX


def variables() -> list[str]:
    """One for each key that isn't inside a list."""

    def walk(prefix: str, group: Json) -> Iterator[str]:
        for key, key_schema in keys(group).items():
            name = prefix + re.sub("([A-Z])", r"_\1", key).upper()
            if key_schema["type"] == "object":
                yield from walk(f"{name}__", key_schema)
            else:
                yield name

    return list(walk(PREFIX, about()))
