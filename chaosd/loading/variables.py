"""Apply the ``CHAOSD_*`` variables to the keys of a file, with pydantic-settings."""

from collections.abc import Mapping, Sequence
from typing import Any, override

from pydantic.fields import FieldInfo
from pydantic_settings import (
    BaseSettings,
    EnvSettingsSource,
    InitSettingsSource,
    PydanticBaseSettingsSource,
)

from chaosd.config.types import KeyPath, camel
from chaosd.loading.document import Document, Problem, read
from chaosd.loading.schema import Json

_NESTED_DELIMITER = "__"
_STOP_KEYS = ("halted", "dryRun")
_TEXT_KEYS = frozenset(
    {("cluster",), ("seed",), ("optIn", "label"), ("optIn", "value"), ("helper", "namespace")}
)
"""Keys whose texts can look like other YAML, such as a number or ``true``."""
_UNTYPED_MAP = FieldInfo.from_annotation(dict)


class _Settings(BaseSettings):
    """Merges the ``sources`` that it is given into ``merged``. Earlier sources win."""

    merged: dict[str, Any] = {}

    @classmethod
    @override
    def settings_customise_sources(  # type: ignore[override]
        cls, settings_cls: type[BaseSettings], init_settings: InitSettingsSource, **_: object
    ) -> tuple[PydanticBaseSettingsSource, ...]:
        """Use only the given sources: never ``os.environ``, a .env file or a secrets folder."""
        del settings_cls
        return tuple(init_settings()["sources"])


class VariableSource(EnvSettingsSource):
    """One ``CHAOSD_*`` variable. Each is a source of its own, so that an error can name it.

    The base class finds the variable by its prefix and nests its value by the delimiter. Three
    things differ: the value is YAML, an unknown key is kept so that validation rejects it, and the
    variable is passed in, because commands also load the variables of chaosd's Deployment.
    """

    def __init__(self, name: str, text: str, prefix: str) -> None:
        self.name = name
        parts = name.lower()[len(prefix) :].split(_NESTED_DELIMITER)
        self._keys = [camel(part) for part in parts]
        self._text = text
        self._document = _read_value(self.path, text)
        super().__init__(
            _Settings,
            case_sensitive=True,
            env_prefix=prefix,
            env_nested_delimiter=_NESTED_DELIMITER,
        )

    @property
    def path(self) -> KeyPath:
        """The key that the variable overrides, such as ``("limits", "perHour")``."""
        return tuple(self._keys)

    @property
    def problems(self) -> list[Problem]:
        """The YAML errors in the variable's value."""
        return [Problem(self.name, None, problem.message) for problem in self._document.problems]

    @override
    def _load_env_vars(self) -> Mapping[str, str]:
        """Spell the name with the keys of the file: ``CHAOSD_limits__perHour``."""
        return {self.env_prefix + _NESTED_DELIMITER.join(self._keys): self._text}

    @override
    def decode_complex_value(self, *_: object, **__: object) -> object:
        """Return the value as YAML, where the base class would parse JSON."""
        return self._document.value

    @override
    def __call__(self) -> dict[str, Any]:
        if self._document.value is None:
            return {}
        key = self._keys[0]
        text, _, _ = self.get_field_value(_UNTYPED_MAP, key)
        value = self.prepare_field_value(key, _UNTYPED_MAP, text, value_is_complex=True)
        return {"merged": {key: value}}


def _read_value(path: KeyPath, text: str) -> Document:
    """Read a variable as YAML, except that a text needs no quotes, as in ``CHAOSD_SEED=42``."""
    document = read(text)
    is_other_type = not isinstance(document.value, str | None)
    if path in _TEXT_KEYS and text.isprintable() and (document.problems or is_other_type):
        return Document(text)
    return document


class FileSource(InitSettingsSource):
    """The keys of the configuration file."""

    def __init__(self, file_keys: Json) -> None:
        super().__init__(_Settings, {"merged": file_keys})


class StopSource(InitSettingsSource):
    """``halted: true`` and ``dryRun: true`` in the file, which no variable may undo.

    Someone who edits the file to stop chaosd may not know that a variable is set.
    """

    def __init__(self, file_keys: Json) -> None:
        stops = {key: True for key in _STOP_KEYS if file_keys.get(key) is True}
        super().__init__(_Settings, {"merged": stops})


def read_variables(overrides: Mapping[str, str], prefix: str) -> list[VariableSource]:
    """Return a source for each override. A nested key comes before the map that holds it."""
    ordered = sorted(overrides.items(), reverse=True)
    return [VariableSource(name, text, prefix) for name, text in ordered]


def apply_variables(file_keys: Json, variables: Sequence[VariableSource]) -> Json:
    """Return the keys of the file, as the variables override them."""
    sources = [StopSource(file_keys), *variables, FileSource(file_keys)]
    arguments: dict[str, Any] = {"sources": sources}
    return _Settings(**arguments).merged
