"""The ``oidc`` auth-provider of a kubeconfig: its ID token, refreshed and saved as kubectl does.

The official client's version has no timeout, and hides the cause of errors. Source:
plugin/pkg/client/auth/oidc in client-go.
"""

import base64
import os
import shutil
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from http import HTTPStatus
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any
from urllib.parse import quote_plus, urlencode

import msgspec
import yaml
from msgspec import Struct

from chaosd.api_client.kubeconfig_yaml import NOT_YAML, load_yaml
from chaosd.calls import CallFailed
from chaosd.http import UNREADABLE, Reply, printable_line, url_origin

_EXPIRY_MARGIN = 10.0
"""Seconds before its expiry from which a token isn't sent any more."""

type Send = Callable[[str, Mapping[str, str], bytes | None], Reply]
"""Sends a request to the identity provider: URL, headers, and the body of a POST (None: a GET)."""


class OidcFailed(ValueError):
    """Why there is no ID token. The message holds no secret."""


class OidcConfig(Struct, rename="kebab"):
    """The ``config`` of the auth-provider."""

    id_token: str = ""
    refresh_token: str = ""
    client_id: str = ""
    client_secret: str = ""
    idp_issuer_url: str = ""
    idp_certificate_authority: str = ""
    idp_certificate_authority_data: str = ""

    def is_valid(self, now: float) -> bool:
        """Whether the ID token can still be sent at ``now`` (Unix seconds)."""
        expiry = claims_of(self.id_token).get("exp")
        return isinstance(expiry, int | float) and now + _EXPIRY_MARGIN < expiry


def claims_of(token: str) -> dict[str, Any]:
    """The claims of a JSON Web Token, unverified; empty if it isn't one."""
    with suppress(LookupError, *UNREADABLE):
        claims = token.split(".")[1]
        padded = claims + "=" * (-len(claims) % 4)
        return msgspec.json.decode(base64.urlsafe_b64decode(padded), type=dict[str, Any])
    return {}


class _Discovery(Struct):
    token_endpoint: str


class _Tokens(Struct):
    id_token: str | None = None
    refresh_token: str | None = None


class _Denial(Struct):
    """An error response from the identity provider.

    https://www.rfc-editor.org/rfc/rfc6749#section-5.2
    """

    error: str = ""


def refresh(config: OidcConfig, send: Send) -> OidcConfig:
    """Exchange the refresh token for a new ID token. Raises OidcFailed."""
    if not (config.refresh_token and config.idp_issuer_url and config.client_id):
        needed = "refresh-token, idp-issuer-url and client-id"
        raise OidcFailed(f"its id-token has expired or is missing, and a refresh needs {needed}")
    try:
        discovery = f"{config.idp_issuer_url.rstrip('/')}/.well-known/openid-configuration"
        endpoint = _read(send(discovery, {}, None), _Discovery, discovery).token_endpoint
        if config.idp_issuer_url.startswith("https:") and not endpoint.startswith("https:"):
            raise OidcFailed("its identity provider names a token endpoint without TLS")
        tokens = _read(_request_tokens(config, endpoint, send), _Tokens, endpoint)
    except CallFailed as error:
        raise OidcFailed(f"its id-token can't be refreshed: {error}") from None
    if not tokens.id_token:
        raise OidcFailed("its identity provider sent no id_token: log in with the scope openid")
    refresh_token = tokens.refresh_token or config.refresh_token
    return msgspec.structs.replace(config, id_token=tokens.id_token, refresh_token=refresh_token)


def _request_tokens(config: OidcConfig, endpoint: str, send: Send) -> Reply:
    """Send the refresh token to the provider's token endpoint, and return the response.

    Providers want the client's secret either in a header or in the form, so try both.
    """
    headers = {"Content-Type": "application/x-www-form-urlencoded", "Accept": "application/json"}
    form = {"grant_type": "refresh_token", "refresh_token": config.refresh_token}
    client = f"{quote_plus(config.client_id)}:{quote_plus(config.client_secret)}"
    basic = {"Authorization": f"Basic {base64.b64encode(client.encode()).decode()}"}
    reply = send(endpoint, headers | basic, urlencode(form).encode())
    if not HTTPStatus.BAD_REQUEST <= reply.status < HTTPStatus.INTERNAL_SERVER_ERROR:
        return reply
    form["client_id"] = config.client_id
    if config.client_secret:
        form["client_secret"] = config.client_secret
    return send(endpoint, headers, urlencode(form).encode())


def _read[T](reply: Reply, kind: type[T], url: str) -> T:
    if reply.status == HTTPStatus.OK:
        with suppress(*UNREADABLE):
            return msgspec.json.decode(reply.body, type=kind)
        raise OidcFailed(f"{url_origin(url)} doesn't answer like an OpenID Connect provider")
    code = ""
    with suppress(*UNREADABLE):
        # Not its description: some providers repeat the token there.
        code = printable_line(msgspec.json.decode(reply.body, type=_Denial).error)
    answer = f"{reply.status} {code}".strip()
    raise OidcFailed(f"{url_origin(url)} didn't refresh its id-token ({answer}): log in again")


def save_tokens(kubeconfig: Path, user: str, config: OidcConfig) -> None:
    """Write new tokens into a kubeconfig. Raises OSError, and then leaves the file as it was.

    Many providers accept a refresh token only once, so kubectl needs the new one too.
    """
    lock = Path(f"{kubeconfig}.lock")  # kubectl's own
    lock.touch(0o600, exist_ok=False)
    with ExitStack() as cleanup:
        cleanup.callback(lock.unlink, missing_ok=True)
        file = kubeconfig.resolve()
        text = _with_tokens(file.read_bytes(), user, config)
        if not os.access(file, os.W_OK):
            raise PermissionError(file)
        with NamedTemporaryFile("w", encoding="utf-8", dir=file.parent, delete=False) as copy:
            cleanup.callback(Path(copy.name).unlink, missing_ok=True)
            copy.write(text)
            copy.flush()
            os.fsync(copy.fileno())
        shutil.copymode(file, copy.name)
        owner = file.stat()
        if owner.st_uid != Path(copy.name).stat().st_uid:  # under sudo
            shutil.chown(copy.name, owner.st_uid, owner.st_gid)
        Path(copy.name).replace(file)


def _with_tokens(content: bytes, user: str, config: OidcConfig) -> str:
    """The kubeconfig with the tokens of ``user`` replaced. As with kubectl, comments are lost."""
    try:
        document = load_yaml(content)
        (entry,) = (entry for entry in document["users"] if entry["name"] == user)
        stored = entry["user"]["auth-provider"]["config"]
        stored["id-token"] = config.id_token
        stored["refresh-token"] = config.refresh_token
    except (*NOT_YAML, TypeError):
        raise OSError("the kubeconfig has changed") from None
    return yaml.safe_dump(document, sort_keys=False, allow_unicode=True)
