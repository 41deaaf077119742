"""Load the kinds of victims that plug-ins provide through ``chaosd.victims`` entry points."""

import sys
from collections import UserDict
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from importlib.metadata import entry_points
from typing import Any, get_origin, get_type_hints, override

from msgspec.structs import replace
from pydantic import TypeAdapter, ValidationError

from chaosd.calls import CallFailed, Unanswered
from chaosd.config import types
from chaosd.config.model import Action, TargetKind
from chaosd.loading.schema import explain_errors
from chaosd.on_demand import LOADING
from chaosd.victims.kinds import ANY_ACTION, KINDS, Kind, kind_of
from chaosd.victims.target import Target

GROUP = "chaosd.victims"


class NotInstalled(Exception):
    """No installed package provides this kind of victim, or the package can't be loaded."""


@cache
def _load_plugin(target: TargetKind) -> type[Target]:
    """Return the Target class that a plug-in provides for a kind. Raises NotInstalled."""
    for entry in entry_points(group=GROUP, name=str(target)):
        # Most commands import lazily, but a plug-in may depend on an import's side effects.
        sys.set_lazy_imports("normal")
        sys.set_lazy_imports_filter(None)
        try:
            kind: type[Target] = entry.load()
        except Exception as error:
            reason = f"{type(error).__name__}: {error}"
            raise NotInstalled(
                f"the package that provides {target} can't be used: {reason}"
            ) from error
        return kind
    raise NotInstalled(f"no installed package provides {target}")


class Absent(Target):
    """Stands in for a kind of victim that can't be loaded. Every call raises CallFailed."""

    def __init__(self, reason: str) -> None:
        self.absent = reason

    def _fail(self, *_: Any, **__: Any) -> Any:
        raise CallFailed(self.absent)

    candidates = examine = recheck = strike = fence = recovered = next = undo = _fail


class Targets(UserDict[TargetKind, Target]):
    """Targets by kind: ``own``, and on first use those that ``later`` builds, and plug-ins."""

    def __init__(
        self,
        own: Mapping[TargetKind, Target],
        reads: Any,
        pod: str,
        later: Mapping[TargetKind, Callable[[], Target]],
    ) -> None:
        super().__init__(own)
        self._later = later
        self._plugin_arguments = reads, pod

    @override
    def __iter__(self) -> Iterator[TargetKind]:
        return iter({**self.data, **self._later})

    @override
    def __len__(self) -> int:
        return len({**self.data, **self._later})

    @override
    def __contains__(self, kind: object) -> bool:
        return kind in self.data or kind in self._later

    def __missing__(self, kind: TargetKind) -> Target:
        if build := self._later.get(kind):
            with LOADING:
                return self.data.setdefault(kind, build())
        try:
            self[kind] = guard_plugin(_load_plugin(kind)(*self._plugin_arguments))
        except Exception as error:  # noqa: BLE001 - a plug-in's bug must not stop chaosd
            self[kind] = Absent(f"{kind} can't be used: {error}")
        return self[kind]


def guard_plugin(target: Target) -> Target:
    """Wrap a plug-in's methods so that a bug in them can't stop chaosd.

    An unexpected exception or return type becomes Unanswered: the call may or may not have had an
    effect.
    """

    def guard(method: Callable[..., Any], return_type: Any) -> Callable[..., Any]:
        expected = get_origin(return_type) or return_type

        def call(*args: Any, **kwargs: Any) -> Any:
            try:
                result = method(*args, **kwargs)
                result = [*result] if isinstance(result, Iterator) else result
                if isinstance(result, expected):
                    return result
                raise TypeError(f"it returned {result!r:.50}, not {expected.__name__}")
            except CallFailed:
                raise
            except Exception as error:
                reason = (
                    f"{type(target).__name__}.{method.__name__}: {type(error).__name__}: {error}"
                )
                raise Unanswered(f"plug-in error in {reason}") from error

        return call

    for name in dir(Target):
        if not name.startswith("_") and callable(method := getattr(Target, name)):
            return_type = get_type_hints(method)["return"]
            setattr(target, name, guard(getattr(target, name), return_type))
    return target


def describe_kind(target: TargetKind) -> Kind:
    """Return the actions and keys that a kind of victim supports. Raises NotInstalled."""
    if target in KINDS:
        return KINDS[target]
    kind = _load_plugin(target)
    actions = dict.fromkeys(map(Action, kind.actions), ANY_ACTION)
    return replace(kind_of(target), actions=actions, options=kind.options)


def read_options(
    kind: Kind, written: Mapping[str, Any] | None
) -> tuple[Any, list[tuple[types.KeyPath, str]]]:
    """Parse a policy's ``options`` into the kind's own class. Returns the object and any errors."""
    if kind.options is None:
        return None, [((), f"{kind.victims} have none: remove it")] if written else []
    try:
        return TypeAdapter(kind.options).validate_python(written or {}), []
    except ValidationError as error:
        return None, [*explain_errors(error, kind.options)]
    except Exception as error:  # noqa: BLE001 - a plug-in's bug must not stop chaosd
        return None, [
            ((), f"{kind.options.__name__} can't be used: {error}; report this to its author")
        ]
