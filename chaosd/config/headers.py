"""The keys of extra HTTP headers, such as the tenant that Mimir asks for."""

import re
from dataclasses import dataclass
from typing import Annotated, override

from chaosd.config import types
from chaosd.config.types import Keys, Mistakes, one_of

_CREDENTIAL = re.compile("auth|cookie|credential|jwt|key|passw|secret|token")
"""Parts of the names of headers that carry a secret."""
_RESERVED = ("accept", "connection", "content-length", "host", "transfer-encoding", "user-agent")
_Name = Annotated[str, types.secret_text("header name", "X-Scope-OrgID", "^[A-Za-z0-9_-]{1,64}$")]
_Value = Annotated[str, types.secret_text("header value", "team-a", "^[!-~]([ -~]*[!-~])?$")]


@dataclass(frozen=True, slots=True)
class Header(Keys):
    """An HTTP header that is sent with each request. Set either `value` or `valueFile`."""

    __pydantic_config__ = one_of("value", "valueFile")

    name: _Name
    """Its name, such as `X-Scope-OrgID`."""
    value: _Value | None = None
    """Its value, if that is not a secret."""
    value_file: types.FilePath | None = None
    """A file with its value, read again for each request. The value is never logged."""

    @override
    def mistakes(self) -> Mistakes:
        name = self.name.lower()
        if name in _RESERVED:
            yield ("name",), f"chaosd sets {self.name} itself: remove this header"
        if self.value and _CREDENTIAL.search(name):
            advice = "put it into a Secret, and write valueFile in place of value"
            yield ("value",), f"{self.name} looks like a credential: {advice}"


def check_headers(headers: tuple[Header, ...], bearer_token_file: str | None) -> Mistakes:
    """Report each header that would replace an earlier one, or the bearer token."""
    seen = {"authorization": "bearerTokenFile"} if bearer_token_file else {}
    for number, header in enumerate(headers):
        name = header.name.lower()
        if name in seen:
            yield ("headers", number, "name"), f"{seen[name]} sets it too: keep one of them"
        seen.setdefault(name, f"headers[{number}]")
