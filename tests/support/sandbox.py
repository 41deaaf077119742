"""The parts of the sandbox that tests need for faults, denials, and a journal of what it saw."""

from chaosd.sandbox.access import Access, Denial
from chaosd.sandbox.api import Api
from chaosd.sandbox.faults import ConnectionLost, Faults, Rule
from chaosd.sandbox.journal import Journal, Removal, RequestRecord
from chaosd.sandbox.server import SandboxServer

__all__ = [
    "Access",
    "Api",
    "ConnectionLost",
    "Denial",
    "Faults",
    "Journal",
    "Removal",
    "RequestRecord",
    "Rule",
    "SandboxServer",
]
