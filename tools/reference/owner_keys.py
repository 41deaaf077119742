"""docs/annotations.md, from the table of the keys that owners write."""

from pathlib import Path

from chaosd.k8s.owner_errors import MAX_LOOKALIKES
from chaosd.k8s.owner_keys import CUT, MAX_LENGTH, OWN_KEYS, TABLE, Effect, Place, Row

_PLACES = {
    Place.ANNOTATION: "annotation",
    Place.LABEL: "label",
    Place.POD_ANNOTATION: "pod annotation",
    Place.POD_LABEL: "pod label",
}


def markdown() -> str:
    """The whole page."""
    return (Path(__file__).with_suffix(".md").read_text("utf-8")).format(
        **{effect.name.lower(): _table(effect) for effect in Effect},
        exact=", ".join(f"`{key}`" for key, row in TABLE.items() if row.is_exact),
        cumulative=", ".join(f"`{key}`" for key, row in TABLE.items() if row.is_cumulative),
        own=", ".join(f"`{key}`" for key in sorted(OWN_KEYS)),
        max_length=MAX_LENGTH,
        max_cut_length=TABLE[CUT].max_length,
        max_lookalikes=MAX_LOOKALIKES,
    )


def _table(effect: Effect) -> str:
    lines = [_line(key, row) for key, row in TABLE.items() if row.effect is effect]
    return "\n".join(["| Key | Example | Where | Meaning |", "| --- | --- | --- | --- |", *lines])


def _line(key: str, row: Row) -> str:
    places = [_PLACES[place] for place in row.places]
    if row.places == tuple(Place):
        places = ["any"]
    if row.is_for_namespaces:
        places.append("namespace")
    return f'| `{key}` | `"{row.example}"` | {", ".join(places)} | {row.meaning} |'
