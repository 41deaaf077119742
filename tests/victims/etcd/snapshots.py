"""A small snapshot, encoded as etcd's gateway streams it."""

import base64
import hashlib
import json

DATABASE = b"a Secret".ljust(1024, b".")
DIGEST = hashlib.sha256(DATABASE).digest()


def to_lines(*blobs: bytes) -> bytes:
    """As etcd's gateway sends them."""
    messages = ({"result": {"blob": base64.b64encode(blob).decode()}} for blob in blobs)
    return b"".join(json.dumps(message).encode() + b"\n" for message in messages)
