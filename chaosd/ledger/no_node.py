"""Recognize a replacement that found no node, in the stored cause of a failed recovery.

Every release has stored this cause only as text, so its wording must stay.
"""

from __future__ import annotations

import re

# Only the first cause is chaosd's own text. What follows quotes messages that a tenant can write.
_NO_NODE = re.compile(r"[^:]*\bpods Ready[^:]*: \S+ fits on no node\b")


def has_found_no_node(cause: str) -> bool:
    """Whether the workload stayed down because the scheduler found no node for its new pod."""
    return _NO_NODE.match(cause) is not None
