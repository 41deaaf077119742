"""The sandbox's own routes below /sandbox/: faults, denials, and what the cluster saw."""

import re
from collections.abc import Callable, Sized

from chaosd.sandbox.access import Access, Denial
from chaosd.sandbox.faults import Faults, Rule
from chaosd.sandbox.journal import Journal
from chaosd.sandbox.requests import ApiError, Request, bad_request, method_not_allowed

CONTROL_PATH = "/sandbox/"
MAX_RULES = 1000
"""The limit for faults, and for denials, that are active at once."""


class Control:
    """GET shows, POST adds, DELETE clears. No fault or denial applies to these requests."""

    def __init__(self, faults: Faults, access: Access, journal: Journal) -> None:
        self._faults = faults
        self._access = access
        self._journal = journal
        self._views: dict[str, Callable[[], object]] = {
            "faults": self._show_faults,
            "denials": lambda: access.denials,
            "requests": lambda: journal.requests,
            "removals": lambda: journal.removals,
        }

    def answer(self, request: Request) -> object:
        """Apply the request and return the resulting list. Raises ApiError."""
        name = request.path.removeprefix(CONTROL_PATH).strip("/")
        if name not in self._views:
            routes = ", ".join(CONTROL_PATH + route for route in self._views)
            raise ApiError(404, "NotFound", f"served here: {routes}")
        # The body is JSON whatever its type says: `curl -d` calls it a form.
        untyped = Request(request.method, request.path, body=request.body)
        match request.method, name:
            case "GET", _:
                pass
            case "POST", "faults":
                self._add_faults(untyped.json(list[Rule]))
            case "POST", "denials":
                denials = untyped.json(list[Denial])
                _check_count(self._access.denials, denials)
                self._access.deny(*denials)
            case "DELETE", "faults":
                self._faults.clear()
            case "DELETE", "denials":
                self._access.allow_all()
            case "DELETE", _:
                self._journal.clear()
            case _:
                raise method_not_allowed()
        return self._views[name]()

    def _add_faults(self, rules: list[Rule]) -> None:
        _check_count(self._faults.rules(), rules)
        try:
            self._faults.add(*rules)
        except re.error as error:
            message = f"the path {error.pattern!r} is not a regular expression: {error}"
            raise bad_request(message) from error

    def _show_faults(self) -> object:
        rules = self._faults.rules()
        return [{"rule": rule, "met": met, "struck": struck} for rule, met, struck in rules]


def _check_count(in_force: Sized, added: Sized) -> None:
    if len(in_force) + len(added) > MAX_RULES:
        raise bad_request(f"at most {MAX_RULES} rules can be in force; DELETE drops them all")
