"""Read and merge kubeconfig files as kubectl does.

The official client's loader ignores impersonation, writes keys to temporary files, and never
times a plugin out. https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/
"""

import base64
import re
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

import msgspec
from msgspec import Struct, field
from yaml.reader import ReaderError

from chaosd.api_client.kubeconfig_yaml import NOT_YAML, load_yaml
from chaosd.api_client.oidc import OidcConfig
from chaosd.k8s.meta import without_null


class KubeconfigError(ValueError):
    """A problem with a kubeconfig. The message is safe to show."""


class _Context(Struct):
    cluster: str = ""
    user: str = ""
    namespace: object = ""  # only `try` needs it, so a wrong type must not prevent a halt


class ClusterEntry(Struct, rename="kebab"):
    server: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: str = ""
    proxy_url: str = ""
    disable_compression: bool = False
    extensions: list[dict[str, Any]] = []

    @property
    def authority(self) -> bytes:
        """The CA certificates to trust; empty to use the system's."""
        return _read_data_or_file(self.certificate_authority_data, self.certificate_authority)


class ExecConfig(Struct, rename="camel"):
    """A user's ``exec`` entry, which says how to run a credential plugin.

    https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
    """

    command: str = ""
    args: list[str] = []
    env: list[dict[str, str]] = []
    api_version: str = ""
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: str = ""


class UserEntry(Struct, rename="kebab"):
    token: str = ""
    token_file: str = field(default="", name="tokenFile")
    username: str = ""
    password: str = ""
    client_certificate: str = ""
    client_certificate_data: str = ""
    client_key: str = ""
    client_key_data: str = ""
    as_user: str = field(default="", name="as")
    as_uid: str = ""
    as_groups: list[str] = []
    as_user_extra: dict[str, list[str]] = {}
    exec: ExecConfig | None = None
    auth_provider: dict[str, Any] | None = None

    @property
    def certificate(self) -> bytes:
        """The client certificate followed by its key; empty if there is none."""
        certificate = _read_data_or_file(self.client_certificate_data, self.client_certificate)
        return certificate and certificate + b"\n" + _read_data_or_file(
            self.client_key_data, self.client_key
        )

    def oidc(self) -> OidcConfig:
        provider = self.auth_provider or {}
        name = provider.get("name", "")
        if name != "oidc":
            raise KubeconfigError(
                f"chaosd can't use its auth-provider {name}: use a credential plugin"
            )
        return convert_to(provider.get("config") or {}, OidcConfig, "auth-provider")

    def impersonation(self) -> list[tuple[str, str]]:
        """Build the headers that make a request act as another user.

        https://kubernetes.io/docs/reference/access-authn-authz/user-impersonation/
        """
        headers = [("Impersonate-User", self.as_user), ("Impersonate-Uid", self.as_uid)]
        headers += [("Impersonate-Group", group) for group in self.as_groups]
        for key, values in self.as_user_extra.items():
            name = "Impersonate-Extra-" + quote(key, safe="!#$&'*+^`|")
            headers += [(name, text) for text in values]
        return [(name, text) for name, text in headers if text]


class ResolvedContext(Struct):
    """A context with its cluster and user.

    ``context`` is "" for the pod's service account. ``server`` has no trailing slash. ``proxy`` is
    a URL, or "". ``user_file`` is the kubeconfig that defines the user.
    """

    context: str
    server: str
    cluster: ClusterEntry
    user: UserEntry
    proxy: str = ""
    user_name: str = ""
    user_file: str = ""
    namespace: str = ""

    @property
    def description(self) -> str:
        """The server, and the proxy without its password."""
        proxy = re.sub(r"//[^/]*@", "//", self.proxy)
        return f"{self.server} through the proxy {proxy}" if proxy else self.server

    @property
    def is_secure(self) -> bool:
        return self.server.startswith("https:")

    @property
    def plugin(self) -> ExecConfig | None:
        """The credential plugin to run; None if there is none, or it isn't needed."""
        user = self.user
        certificate = user.client_certificate or user.client_certificate_data
        has_credentials = user.token or user.token_file or user.username or certificate
        return user.exec if self.is_secure and not has_credentials else None


class _Named(Struct):
    name: str = ""
    context: _Context = field(default_factory=_Context)
    cluster: ClusterEntry = field(default_factory=ClusterEntry)
    user: UserEntry = field(default_factory=UserEntry)


class _File(Struct, rename="kebab"):
    api_version: str = field(default="v1", name="apiVersion")
    kind: str = "Config"
    current_context: str = ""
    contexts: list[_Named] = []
    clusters: list[_Named] = []
    users: list[_Named] = []


class Kubeconfig:
    """Several kubeconfig files, merged. The first file that defines a name wins."""

    def __init__(self) -> None:
        self.current = ""
        self.contexts: dict[str, _Context] = {}
        self.clusters: dict[str, ClusterEntry] = {}
        self.users: dict[str, UserEntry] = {}
        self.user_files: dict[str, str] = {}

    def add(self, path: str) -> None:
        """Read one more file. Paths in it are relative to its folder."""
        content = Path(path).read_bytes()
        try:
            loaded = load_yaml(content)
        except ReaderError as error:
            line = content.count(b"\n", 0, error.position) + 1
            raise KubeconfigError(f"not text at line {line}: save the file as UTF-8") from None
        except NOT_YAML as error:
            mark = getattr(error, "problem_mark", None)
            where = f" at line {mark.line + 1}" if mark else ""
            raise KubeconfigError(f"not valid YAML{where}") from None
        file = convert_to({} if loaded is None else loaded, _File)
        if file.api_version not in ("", "v1") or file.kind not in ("", "Config"):
            raise KubeconfigError(
                "it is not a kubeconfig: expected apiVersion: v1 and kind: Config"
            )
        self.current = self.current or file.current_context
        self.contexts = _by_name("context", file.contexts) | self.contexts
        clusters = _by_name("cluster", file.clusters)
        users = _by_name("user", file.users)
        for entry in (*clusters.values(), *users.values()):
            _make_paths_absolute(entry, Path(path).absolute().parent)
        self.clusters = clusters | self.clusters
        self.users = users | self.users
        self.user_files = dict.fromkeys(users, path) | self.user_files


def _by_name(kind: str, entries: list[_Named]) -> dict[str, Any]:
    by_name = {entry.name: getattr(entry, kind) for entry in entries}
    if len(by_name) < len(entries):
        raise KubeconfigError(f"two {kind}s have the same name")
    return by_name


def _make_paths_absolute(entry: ClusterEntry | UserEntry, folder: Path) -> None:
    for name in ("certificate_authority", "client_certificate", "client_key", "token_file"):
        if text := getattr(entry, name, ""):
            setattr(entry, name, str(folder / text))
    if isinstance(entry, UserEntry) and entry.exec and "/" in entry.exec.command:
        entry.exec.command = str(folder / entry.exec.command)


def convert_to[T](value: Any, type_: type[T], what: str = "") -> T:
    """Convert a value to a type. As in Go, null counts as absent."""
    try:
        return msgspec.convert(without_null(value), type_)
    except msgspec.ValidationError as error:
        raise KubeconfigError(f"{what}: {error}".removeprefix(": ")) from None


def _read_data_or_file(data: str, path: str) -> bytes:
    """Decode the Base64 ``data``, or else read ``path``; empty if neither is set."""
    if data:
        return base64.b64decode(re.sub(r"[\r\n]", "", data), validate=True)
    return Path(path).read_bytes() if path else b""


def server_url(server: str) -> str:
    parts = urlsplit(server)
    if parts.scheme not in ("http", "https") or not parts.netloc or "@" in parts.netloc:
        raise KubeconfigError("its server must have the form https://HOST:PORT")
    return f"{parts.scheme}://{parts.netloc}{parts.path.rstrip('/')}"
