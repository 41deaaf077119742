"""The containers beside an application, and the settings of those that are proxies."""

import json
import re
from pathlib import Path
from typing import Literal

from tests.e2e.manifests import Json

Sidecar = Literal["nginx", "envoy", "apache", "logs", "exporter"]
Quirk = Literal["login", "answers", "closes", "fastcgi"]
"""A proxy asks strangers to log in, answers the application's probe path by itself, closes a
caller's connection if the application is down, or calls the application with FastCGI."""

APPLICATION_PORT = 3000
PROBE_PATH = "/healthz"
PROXY_PORTS = {"nginx": 8080, "envoy": 8443, "apache": 8080}
_ADMIN_PORT = 9901
_METRICS_PORT = 9102
_ADVICE = Path(__file__).parents[3] / "docs" / "fixes.md"
_ENVOY_TYPES = "type.googleapis.com/envoy.extensions"

_NGINX = """
daemon off;
pid /tmp/nginx.pid;
error_log stderr crit;
events {{}}
http {{
  access_log off;
  server {{
    listen {port};
    location = /proxy-up {{ return 200; }}
    {server_rules}
    location / {{
      {rules}
    }}
  }}
}}
"""
_APACHE = """
ServerName shop.example
ServerRoot /tmp
PidFile apache.pid
ErrorLog /dev/stderr
LogLevel crit
User www-data
Group www-data
{modules}
Listen {port}
# A pool that dialled again while it waits for the kill could miss the victim.
MaxKeepAliveRequests 0
Redirect 204 /proxy-up
ProxyPass /proxy-up !
ProxyPass / http://127.0.0.1:{application}/
"""


def application_command(port: int, delay: int = 0) -> list[str]:
    return ["node", "/scripts/application.js", str(port), str(delay)]


def sidecar_container(sidecar: Sidecar, quirk: Quirk | None) -> Json:
    """Envoy answers its own probe at its management port, and other proxies at the Service's."""
    if sidecar == "logs":
        return {"name": "logs", "command": ["sh", "-c", "trap exit TERM; sleep infinity & wait"]}
    port = PROXY_PORTS.get(sidecar, _METRICS_PORT)
    if sidecar == "nginx":
        command = ["nginx", "-c", f"/scripts/{_file_of(sidecar, quirk)}"]
        probe = {"httpGet": {"path": "/proxy-up", "port": port}}
    elif sidecar == "apache":
        command = ["apache2", "-DFOREGROUND", "-f", f"/scripts/{_file_of(sidecar, quirk)}"]
        probe = {"httpGet": {"path": "/proxy-up", "port": port}}
    elif sidecar == "envoy":
        command = ["envoy", "-c", f"/scripts/{_file_of(sidecar, quirk)}"]
        command += ["--concurrency", "1", "--disable-hot-restart", "--log-level", "error"]
        probe = {"httpGet": {"path": "/ready", "port": _ADMIN_PORT}}
    else:
        command = application_command(port)
        probe = {"tcpSocket": {"port": port}}
    return {
        "name": sidecar,
        "command": command,
        "ports": [{"containerPort": port}],
        "readinessProbe": probe | {"periodSeconds": 2, "timeoutSeconds": 5},
    }


def proxy_settings() -> dict[str, str]:
    """The settings of all proxies, by file name."""
    return {
        _file_of(proxy, quirk): write(quirk)
        for proxy, write in (("nginx", _nginx_settings), ("envoy", _envoy_settings))
        for quirk in (None, "login", "answers", "closes")
    } | {
        _file_of("nginx", "fastcgi"): _nginx_settings("fastcgi"),
        _file_of("apache", None): _apache_settings(),
    }


def _file_of(proxy: str, quirk: Quirk | None) -> str:
    return f"{proxy}-{quirk or 'plain'}.{'json' if proxy == 'envoy' else 'conf'}"


def _read_advice(language: str) -> str:
    """The manual's fix for ``proxyKeepsConnections``, exactly as an owner would copy it."""
    section = _ADVICE.read_text().partition("# After a crash\n")[2]
    return re.findall(rf"```{language}\n(.*?)```", section, re.DOTALL)[0]


def _nginx_settings(quirk: Quirk | None) -> str:
    forward = f"proxy_pass http://127.0.0.1:{APPLICATION_PORT};"
    rules = {
        "login": f'if ($http_authorization = "") {{ return 401; }} {forward}',
        "answers": f"if ($uri = {PROBE_PATH}) {{ return 200; }} {forward}",
        "fastcgi": (
            "include /etc/nginx/fastcgi_params;"
            " fastcgi_param SCRIPT_FILENAME /scripts/application.php;"
            f" fastcgi_pass 127.0.0.1:{APPLICATION_PORT};"
        ),
    }
    return _NGINX.format(
        port=PROXY_PORTS["nginx"],
        server_rules=_read_advice("nginx") if quirk == "closes" else "",
        rules=rules.get(quirk, forward),
    )


def _apache_settings() -> str:
    modules = "\n".join(
        f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so"
        for name in ("mpm_event", "authz_core", "alias", "proxy", "proxy_http")
    )
    return _APACHE.format(modules=modules, port=PROXY_PORTS["apache"], application=APPLICATION_PORT)


def _envoy_routes(quirk: Quirk | None) -> list[Json]:
    answer = {"direct_response": {"status": 200}}
    stranger = {"prefix": "/", "headers": [{"name": "authorization", "present_match": False}]}
    routes = {
        "login": [
            {"match": {"path": "/login"}, **answer},
            {"match": stranger, "redirect": {"path_redirect": "/login", "response_code": "FOUND"}},
        ],
        "answers": [{"match": {"path": PROBE_PATH}, **answer}],
    }
    return [*routes.get(quirk, ()), {"match": {"prefix": "/"}, "route": {"cluster": "application"}}]


def _envoy_settings(quirk: Quirk | None) -> str:
    host = {"name": "all", "domains": ["*"], "routes": _envoy_routes(quirk)}
    filters = [_extension("filters.http.router.v3.Router")]
    if quirk == "closes":
        source = {"inline_string": _read_advice("lua")}
        filters.insert(0, _extension("filters.http.lua.v3.Lua", default_source_code=source))
    http = _extension(
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix="inbound",
        route_config={"virtual_hosts": [host]},
        http_filters=filters,
    )
    certificate = {
        "certificate_chain": {"filename": "/srv/tls.crt"},
        "private_key": {"filename": "/srv/tls.key"},
    }
    tls = _extension(
        "transport_sockets.tls.v3.DownstreamTlsContext",
        common_tls_context={"tls_certificates": [certificate]},
    )
    listener = _address(PROXY_PORTS["envoy"])
    listener["filter_chains"] = [{"filters": [http], "transport_socket": tls}]
    endpoints = [{"lb_endpoints": [{"endpoint": _address(APPLICATION_PORT, "127.0.0.1")}]}]
    cluster = {
        "name": "application",
        "load_assignment": {"cluster_name": "application", "endpoints": endpoints},
    }
    resources = {"listeners": [listener], "clusters": [cluster]}
    return json.dumps({"admin": _address(_ADMIN_PORT), "static_resources": resources})


def _extension(name: str, **settings: object) -> Json:
    return {"name": name, "typed_config": {"@type": f"{_ENVOY_TYPES}.{name}", **settings}}


def _address(port: int, host: str = "0.0.0.0") -> Json:
    return {"address": {"socket_address": {"address": host, "port_value": port}}}
