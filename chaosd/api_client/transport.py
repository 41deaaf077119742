"""Choose the API server and the credentials as kubectl does, and send requests there.

The order is ``--kubeconfig``, ``KUBECONFIG``, ``~/.kube/config``. If these select no context, the
pod's service account is used. tests/api_client/test_as_kubectl.py compares all of this with the
real kubectl, which also refuses some kubeconfigs that contradict themselves. The rules:
https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig/

The official client builds the connection pool, with its proxy, and interprets ``NO_PROXY``. Its
retries are off: they would repeat a DELETE whose response was lost, and so remove the replacement
too. :mod:`chaosd.api_client.kubeconfig` says why its loader isn't used, and
:mod:`chaosd.api_client.api` why its models aren't.
"""

import base64
import os
import ssl
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Any, NamedTuple, override
from urllib.parse import unquote, urlencode, urlsplit

import urllib3
from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Query
from chaosd.api_client.exec_credentials import Credential, run_plugin
from chaosd.api_client.kubeconfig import (
    ClusterEntry,
    Kubeconfig,
    KubeconfigError,
    ResolvedContext,
    UserEntry,
    server_url,
)
from chaosd.api_client.official_client import import_client
from chaosd.api_client.oidc import OidcConfig, OidcFailed, claims_of, refresh, save_tokens
from chaosd.calls import CallFailed, SignInFailed
from chaosd.cleartext import is_private
from chaosd.http import (
    MAX_BODY_BYTES,
    Deadline,
    Reply,
    as_file,
    client_context,
    enforce_deadlines,
    exchange,
    load_certificate,
    url_origin,
)

SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_SERVICE_NAME = "kubernetes.default.svc"
_MAX_OVERLAP = 32
"""Connections that are kept to a single API server. Test reads pile up while it stalls."""
_MIN_CREDENTIAL_AGE = 30.0
"""Seconds for which credentials are kept, even if the server refuses them."""
MAX_PAGE_BYTES = 32 << 20
"""Of one page of a list. A usual one has 5 MiB, but a tenant can make each object 1.5 MiB large."""


def is_in_pod(environ: Mapping[str, str] = os.environ) -> bool:
    """Whether this process runs in a pod, by the variables that the kubelet and the chart set."""
    return bool(environ.get("KUBERNETES_SERVICE_HOST") or environ.get("POD_NAME"))


class ClusterAddress(Struct, frozen=True):
    """A cluster's address, for display. ``context`` is "" for the pod's service account."""

    server: str
    context: str

    @override
    def __str__(self) -> str:
        how = f"context {self.context}" if self.context else "service account"
        return f"{self.server} ({how})"


class Login(NamedTuple):
    """The connections and headers for one request. A header may appear more than once."""

    connections: urllib3.PoolManager
    headers: tuple[tuple[str, str], ...]


class ApiServer:
    """The transport to the API server: its address, credentials and connections. Thread-safe.

    After a 401 or a TLS failure it signs in again, at most once in 30 seconds. Kubeconfigs are read
    once, so that a running chaosd stays with its cluster.

    ``service_account`` is the folder with the pod's token. ``patience`` is how many seconds a
    credential plugin or an identity provider may take.
    """

    def __init__(
        self,
        kubeconfig: str | None = None,
        context: str | None = None,
        environ: Mapping[str, str] = os.environ,
        service_account: Path = SERVICE_ACCOUNT,
        now: Callable[[], float] = time.time,
        patience: float = 60.0,
    ) -> None:
        self._kubeconfig = kubeconfig or ""
        self._context = context or ""
        self._environ = environ
        self._service_account = service_account
        self._now = now
        self._sign_in_timeout = patience
        self._lock = threading.RLock()
        self._entry: ResolvedContext | None = None
        self._connections: urllib3.PoolManager | None = None
        self._credential: Credential | None = None
        self._token = ""
        self._pool_size: int | None = None
        self._oidc: OidcConfig | None = None
        self._signed_in_at = 0.0
        self._rejected = False

    @property
    def in_cluster(self) -> bool:
        """Whether the pod's own service account is used; raises SignInFailed."""
        has_host = bool(self._environ.get("KUBERNETES_SERVICE_HOST"))
        return has_host and not self._kubeconfig and not self._resolved_context().context

    def namespace(self) -> str | None:
        """The namespace of the pod that this process runs in; None outside a cluster."""
        return self._read_mounted("namespace") or None

    def context_namespace(self) -> str | None:
        """The namespace that the kubeconfig's context names. Raises SignInFailed."""
        return self._resolved_context().namespace or None

    def account(self) -> str:
        """The pod's service account, as ``NAMESPACE:NAME``; "" outside a cluster."""
        subject = str(claims_of(self._read_mounted("token")).get("sub", ""))
        return subject.removeprefix("system:serviceaccount:")

    def _read_mounted(self, name: str) -> str:
        with suppress(OSError):
            return (self._service_account / name).read_text().strip()
        return ""

    def where(self) -> ClusterAddress:
        """Return the cluster that requests go to. Raises SignInFailed."""
        entry = self._resolved_context()
        return ClusterAddress(entry.server, entry.context)

    def at(self, address: str) -> ApiServer:
        """Return a transport to the one API server at ``IP:PORT``. Raises SignInFailed.

        Only a pod's token is sent there, and only if the cluster's CA has certified the server as
        the Service ``kubernetes``. A certificate for the address won't do: kubelets have those.
        """
        if not self.in_cluster:
            raise SignInFailed("single API servers are called only with a pod's service account")
        entry = self._resolved_context()
        with self._as_sign_in_error():
            if not entry.cluster.authority:
                raise KubeconfigError("it has no CA certificate")
        cluster = replace(entry.cluster, tls_server_name=_SERVICE_NAME)
        server = ApiServer(None, None, self._environ, self._service_account, self._now)
        server._entry = replace(entry, server=f"https://{address}", cluster=cluster, proxy="")
        server._pool_size = _MAX_OVERLAP
        return server

    def send(
        self,
        method: str,
        path: str,
        query: Query,
        headers: Mapping[str, str],
        body: bytes | None,
        timeout: float,
    ) -> Reply:
        """Send one request; see :class:`chaosd.api_client.api.Transport`."""
        login = self.login(timeout)
        entry = self._resolved_context()
        all_headers = urllib3.HTTPHeaderDict({"User-Agent": "chaosd", **headers})
        if method == "GET" and not entry.cluster.disable_compression:
            # A plain list comes as one chunk for each item, which costs more to read than gzip.
            all_headers["Accept-Encoding"] = "gzip"
        for name, text in login.headers:
            all_headers.add(name, text)
        url = entry.server + path + ("?" + urlencode(query) if query else "")
        server = f"the API server at {entry.description}"
        deadline = Deadline(timeout)
        most = MAX_PAGE_BYTES if any(key == "limit" for key, _ in query) else None
        try:
            reply = exchange(
                login.connections, method, url, server, deadline, all_headers, body, most
            )
        except CallFailed as error:
            if isinstance(error.__cause__, ssl.SSLError):
                self.invalidate_credentials()
            raise
        if reply.status == HTTPStatus.UNAUTHORIZED:
            self.invalidate_credentials()
        return reply

    def invalidate_credentials(self) -> None:
        """Mark the credentials as rejected, so that a later request signs in again.

        That rereads certificates and runs the plugin again, at most once in 30 seconds.
        """
        self._rejected = True

    def close(self) -> None:
        """Drop the pool. urllib3 closes its connections once no request uses it."""
        self._connections = None

    def login(self, wait: float = -1) -> Login:
        """Return the current connections and credentials. Raises SignInFailed.

        ``wait`` is how many seconds to wait while another thread signs in; -1 is no limit.
        """
        if not self._lock.acquire(timeout=wait):
            raise SignInFailed("still waiting for credentials")
        try:
            entry = self._resolved_context()
            with self._as_sign_in_error():
                return Login(self._refresh_connections(entry), self._headers(entry))
        finally:
            self._lock.release()

    def _refresh_connections(self, entry: ResolvedContext) -> urllib3.PoolManager:
        """Renew expired or rejected credentials, and return the connections that use them."""
        now = self._now()
        previous = self._credential
        if self._rejected and not 0 <= now - self._signed_in_at < _MIN_CREDENTIAL_AGE:
            self._connections = None
            self._credential = None
        if entry.plugin and (self._credential is None or self._credential.until <= now):
            self._credential = run_plugin(entry, self._environ, self._sign_in_timeout)
            self._signed_in_at = now
            self._rejected = False
            if previous and previous.certificate != self._credential.certificate:
                self._connections = None
        if self._connections is None:
            self._connections = self._connect(entry)
            self._signed_in_at = now
            self._rejected = False
        return self._connections

    def _resolved_context(self) -> ResolvedContext:
        if self._entry is None:  # checked first, so that callers don't wait for another's sign-in
            with self._lock, self._as_sign_in_error():
                entry = self._resolve_context()
                entry.proxy = _proxy_url(entry.server, entry.cluster.proxy_url, self._environ)
                self._entry = entry
        return self._entry

    def _resolve_context(self) -> ResolvedContext:
        """Choose the cluster and the user, from the kubeconfigs or from the pod."""
        files = []
        merged = Kubeconfig()
        for path in self._kubeconfig_paths():
            with self._as_sign_in_error(path):
                if not _is_missing(path):
                    merged.add(path)
                    files.append(path)
        name = self._context or merged.current
        host = self._environ.get("KUBERNETES_SERVICE_HOST")
        if host and not name and (files or not self._kubeconfig):
            return self._service_account_context(f"[{host}]" if ":" in host else host)
        if not files:
            named = self._explicit_kubeconfig()
            hint = "" if named else "~/.kube/config (set KUBECONFIG, or name one with --kubeconfig)"
            raise self._sign_in_error(
                f"no cluster is configured: there is no kubeconfig {named}{hint}"
            )
        available = f"it has {', '.join(merged.contexts) or 'none'}"
        if not name:
            raise KubeconfigError(
                f"it has no current-context: name one with --context ({available})"
            )
        if name not in merged.contexts:
            raise KubeconfigError(f"there is no context {name} in it ({available})")
        context = merged.contexts[name]
        cluster = merged.clusters.get(context.cluster)
        user = merged.users.get(context.user)
        if cluster is None:
            raise KubeconfigError(
                f"its context {name} names the cluster {context.cluster}, which is not in it"
            )
        entry = ResolvedContext(name, server_url(cluster.server), cluster, user or UserEntry())
        entry.namespace = context.namespace if isinstance(context.namespace, str) else ""
        entry.user_name = context.user
        entry.user_file = merged.user_files.get(context.user, "")
        if user is None and entry.is_secure:
            raise KubeconfigError(
                f"its context {name} names the user {context.user}, which is not in it"
            )
        return entry

    def _service_account_context(self, host: str) -> ResolvedContext:
        server = f"https://{host}:{self._environ.get('KUBERNETES_SERVICE_PORT') or 443}"
        cluster = ClusterEntry(certificate_authority=str(self._service_account / "ca.crt"))
        return ResolvedContext(
            "", server, cluster, UserEntry(token_file=str(self._service_account / "token"))
        )

    def _kubeconfig_paths(self) -> list[str]:
        """List the paths where kubeconfigs may be, in order of precedence."""
        if self._kubeconfig:
            return [self._kubeconfig]
        if paths := self._environ.get("KUBECONFIG"):
            return [path for path in dict.fromkeys(paths.split(os.pathsep)) if path]
        home = self._environ.get("HOME")
        return [f"{home}/.kube/config"] if home else []

    def _explicit_kubeconfig(self) -> str:
        return self._kubeconfig or self._environ.get("KUBECONFIG", "")

    @contextmanager
    def _as_sign_in_error(self, file: str = "") -> Iterator[None]:
        """Turn errors into a SignInFailed that quotes nothing from a file with secrets."""
        try:
            yield
        except (KubeconfigError, OidcFailed) as refused:
            reason = str(refused)
        except ssl.SSLError as error:
            reason = f"a certificate or its key can't be used: {error.reason or 'no PEM'}"
        except OSError as error:
            reason = f"{error.strerror or type(error).__name__}: {error.filename or 'unnamed file'}"
        except ValueError as error:
            reason = f"unexpected content ({type(error).__name__})"
        else:
            return
        source = f"the kubeconfig {file or self._explicit_kubeconfig() or '~/.kube/config'}"
        if self._entry and not self._entry.context:
            source = "the pod's service account"
        raise self._sign_in_error(f"can't sign in with {source}: {reason}") from None

    def _sign_in_error(self, message: str) -> SignInFailed:
        return SignInFailed(message, named=bool(self._kubeconfig or self._context))

    def _connect(self, entry: ResolvedContext) -> urllib3.PoolManager:
        client = import_client()
        context = self._tls_context(entry) if entry.is_secure else None
        configuration = client.Configuration(host=entry.server)
        configuration.retries = False
        configuration.tls_server_name = entry.cluster.tls_server_name if context else ""
        # Like kubectl, let the proxy resolve host names.
        configuration.proxy = entry.proxy.replace("socks5:", "socks5h:") or None
        configuration.no_proxy = ""
        proxy = urlsplit(entry.proxy)
        if proxy.username:
            pair = f"{unquote(proxy.username)}:{unquote(proxy.password or '')}"
            configuration.proxy_headers = urllib3.make_headers(proxy_basic_auth=pair)
        configuration.proxy_ssl_context = context
        configuration.verify_ssl = not context or context.verify_mode != ssl.CERT_NONE
        if not configuration.verify_ssl:
            # The kubeconfig asks for this, so don't let urllib3 warn on every request.
            urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)
        pool: Any = client.rest.RESTClientObject(configuration).pool_manager
        pool.connection_pool_kw["ssl_context"] = context
        if self._pool_size:
            pool.connection_pool_kw["maxsize"] = self._pool_size
        return enforce_deadlines(pool)

    def _tls_context(self, entry: ResolvedContext) -> ssl.SSLContext:
        cluster = entry.cluster
        context = client_context()
        if trusted := cluster.authority:
            context.load_verify_locations(cadata=trusted.decode("ascii", "ignore"))
        elif cluster.insecure_skip_tls_verify:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        else:
            context.load_default_certs()
        certificate = self._credential.certificate if self._credential else entry.user.certificate
        if certificate:
            with as_file(certificate) as name:
                load_certificate(context, name)
        return context

    def _headers(self, entry: ResolvedContext) -> tuple[tuple[str, str], ...]:
        """Build the sign-in headers. Like kubectl, send no credentials over plain HTTP."""
        user = entry.user
        headers = entry.user.impersonation()
        if entry.is_secure and (token := self._bearer_token(entry)):
            headers.append(("Authorization", f"Bearer {token}"))
        elif entry.is_secure and user.username:
            pair = base64.b64encode(f"{user.username}:{user.password}".encode()).decode()
            headers.append(("Authorization", f"Basic {pair}"))
        if any(char < " " for _, text in headers for char in text):
            raise KubeconfigError("its credentials contain a line break")
        # http.client writes Latin-1, and Kubernetes reads UTF-8.
        return tuple((name, text.encode().decode("latin-1")) for name, text in headers)

    def _bearer_token(self, entry: ResolvedContext) -> str:
        """Return the current token. A token file is read each time, and beats an inline token."""
        user = entry.user
        if self._credential:
            return self._credential.token
        if user.token_file:
            try:
                self._token = Path(user.token_file).read_text("utf-8-sig").strip() or self._token
            except OSError:
                pass  # as with kubectl, the last token or the inline one is used
            except UnicodeDecodeError:
                raise KubeconfigError(f"{user.token_file} is not UTF-8 text") from None
            if not self._token and not user.token:
                raise KubeconfigError(f"there is no token in {user.token_file}")
            return self._token or user.token
        if user.auth_provider and not user.token and not user.username:
            return self._id_token(entry)
        return user.token

    def _id_token(self, entry: ResolvedContext) -> str:
        """The token of the ``oidc`` auth-provider, the only one that kubectl still has."""
        config = self._oidc or entry.user.oidc()
        if not config.is_valid(self._now()):
            config = _saved_oidc(entry) or config
        if not config.is_valid(self._now()):
            config = refresh(
                config, partial(self._ask_issuer, config, Deadline(self._sign_in_timeout))
            )
            # A kubeconfig that is read-only or locked must not prevent a halt.
            with suppress(OSError):
                save_tokens(Path(entry.user_file), entry.user_name, config)
        self._oidc = config
        return config.id_token

    def _ask_issuer(
        self,
        config: OidcConfig,
        deadline: Deadline,
        url: str,
        headers: Mapping[str, str],
        body: bytes | None,
    ) -> Reply:
        trust = ClusterEntry(
            certificate_authority=config.idp_certificate_authority,
            certificate_authority_data=config.idp_certificate_authority_data,
        )
        issuer = ResolvedContext(
            "", url_origin(url), trust, UserEntry(), _proxy_url(url, "", self._environ)
        )
        method = "GET" if body is None else "POST"
        with self._connect(issuer) as connections:
            return exchange(
                connections,
                method,
                url,
                issuer.description,
                deadline,
                headers,
                body,
                MAX_BODY_BYTES,
                cleartext_to=None if body is None else is_private,
            )


def _saved_oidc(entry: ResolvedContext) -> OidcConfig | None:
    """The user's tokens in the kubeconfig, if kubectl or a login has replaced them meanwhile."""
    with suppress(OSError, ValueError, KeyError):
        kubeconfig = Kubeconfig()
        kubeconfig.add(entry.user_file)
        user = kubeconfig.users[entry.user_name]
        saved = user.oidc()
        known = entry.user.oidc()
        # A token of another provider or client is not for this cluster.
        is_same = (
            saved.idp_issuer_url == known.idp_issuer_url and saved.client_id == known.client_id
        )
        if is_same and saved != known:
            entry.user.auth_provider = user.auth_provider
            return saved
    return None


def _is_missing(path: str) -> bool:
    """Whether there is no such file. Raises OSError if that can't be known.

    ``Path.exists`` would skip an unreadable kubeconfig, and the next may name another cluster.
    """
    try:
        os.stat(path)
    except FileNotFoundError, NotADirectoryError:
        return True
    return False


def _proxy_url(server: str, configured: str, environ: Mapping[str, str]) -> str:
    """Choose the proxy for a server; "" for none. ``configured`` is the kubeconfig's proxy-url."""
    if configured:
        if urlsplit(configured).scheme not in ("http", "https", "socks5"):
            raise KubeconfigError("its proxy-url must use http, https or socks5")
        return configured
    parts = urlsplit(server)
    variable = f"{parts.scheme}_proxy"
    host = parts.hostname or ""
    proxy = environ.get(variable.upper()) or environ.get(variable) or ""
    if not proxy or host in ("localhost", "::1") or host.startswith("127."):
        return ""
    no_proxy = environ.get("NO_PROXY") or environ.get("no_proxy") or ""
    if import_client().rest.should_bypass_proxies(server, no_proxy.replace("*.", ".")):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"
