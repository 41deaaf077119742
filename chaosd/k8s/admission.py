"""Who denied a request, as far as the API server's message says. It has no code for that."""

import re

_NAME = "([a-z0-9][-a-z0-9.]{0,252})"
_DENIERS = {
    "admission webhook": re.compile(f'(?:admission|failed calling) webhook "{_NAME}"'),
    "ValidatingAdmissionPolicy": re.compile(f"ValidatingAdmissionPolicy '{_NAME}'"),
}


def find_denier(message: str) -> str | None:
    """Name the webhook or admission policy that stopped a request; None if there is none."""
    for kind, pattern in _DENIERS.items():
        if match := pattern.search(message):
            return f"{kind} {match[1]}"
    return None
