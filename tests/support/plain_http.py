"""httpx for plain HTTP on loopback."""

import ssl
from functools import partial
from typing import Any

import httpx

from tests.support.waiting import PATIENCE

# By default, each client loads all public CAs, which costs many times what its request does. And it
# waits for 5 s, which a busy machine can exceed.
_OPTIONS: dict[str, Any] = {"verify": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), "timeout": PATIENCE}

# uvicorn closes an idle connection after 5 s. By default, httpx reuses one for just as long, and
# a request at that moment is lost.
_LIMITS = httpx.Limits(keepalive_expiry=1)

client = partial(httpx.Client, limits=_LIMITS, **_OPTIONS)
get = partial(httpx.get, **_OPTIONS)
post = partial(httpx.post, **_OPTIONS)
