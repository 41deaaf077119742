"""``chaosd run``, the daemon, and ``chaosd sandbox``, the daemon in a simulated cluster."""

import re
from pathlib import Path
from typing import Annotated, Literal

import typer

from chaosd.api_client.transport import is_in_pod
from chaosd.cli.interpreter import import_structlog_alone
from chaosd.cli.options import BareFile, Context, Kubeconfig, Namespace
from chaosd.cli.output import UsageError
from chaosd.cli.session import Session
lazy from chaosd.cli.sandbox_run import run_sandbox
lazy from chaosd.daemon.run import run_daemon, split_address  # loads the entire daemon

Listen = Annotated[str, typer.Option(metavar="HOST:PORT", help="Serves metrics and health.")]
PagePort = Annotated[
    int, typer.Option(min=0, max=65535, help="The status page's port, on localhost.")
]
PageNames = Annotated[
    list[str] | None,
    typer.Option("--page-name", metavar="NAME", help="Serve the page under this Ingress host."),
]
OwnFile = Annotated[Path | None, typer.Option("--file", "-f", help="Your configuration.")]
_HOST_NAME = re.compile(r"[A-Za-z0-9]([-.\w]{0,251}\w)?", re.ASCII)


def run(
    bare: BareFile = None,
    listen: Listen = "0.0.0.0:8080",
    page_port: PagePort = 8081,
    page_name: PageNames = None,
    file: OwnFile = None,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
) -> None:
    """Run chaosd until SIGTERM or Ctrl-C. It reloads the file when it changes.

    In a pod it always starts. While the file is invalid or a permission is missing, it isn't Ready,
    reports why, kills nothing, and returns nodes to service. Outside a pod, an invalid file makes
    it exit 2 at once.
    """
    session = Session(file)
    session.use_file(bare)
    if session.file is None:
        raise UsageError("name the configuration file: chaosd run FILE")
    if not is_in_pod():
        _ = session.configuration  # raises if it is invalid
    import_structlog_alone()
    try:
        split_address(listen)
    except ValueError as error:
        raise UsageError(f"--listen {error}") from None
    for name in page_name or ():
        if not _HOST_NAME.fullmatch(name):
            raise UsageError(f"--page-name {name!r} must be a host name, like chaosd.example.com")
    cluster_options = (kubeconfig, context, namespace)
    code = run_daemon(session.file, cluster_options, listen, page_port, page_name or ())
    raise typer.Exit(code)


Demo = Annotated[bool, typer.Option("--demo", help="Show a few kills in a minute, and exit.")]
Speed = Annotated[
    float | None, typer.Option(min=0.1, max=60, help="The clock's speed; 1 is real time.")
]
Port = Annotated[
    int, typer.Option(min=0, max=65535, help="The API server's port; 0 picks a free one.")
]
Scenario = Annotated[
    Literal["shop", "nodes", "etcd", "control-plane", "try"],
    typer.Option(help="A shop, two pools, real etcd, a control plane, or a shop without chaosd."),
]
Etcd = Annotated[
    Path | None,
    typer.Option(help="The etcd program for that scenario. Default: the one on the PATH."),
]
SandboxPagePort = Annotated[
    int, typer.Option(min=0, max=65535, help="The status page's port; 0 picks a free one.")
]


def sandbox(
    demo: Demo = False,
    speed: Speed = None,
    file: OwnFile = None,
    port: Port = 0,
    listen: SandboxPagePort = 0,
    scenario: Scenario = "shop",
    etcd: Etcd = None,
) -> None:
    """Try chaosd in a simulated cluster, whose API also works with kubectl.

    Prints its addresses and files, and runs until Ctrl-C.
    """
    if demo and scenario != "shop":
        raise typer.BadParameter("leave out --scenario, or write shop", param_hint="--demo")
    if etcd is not None and scenario != "etcd":
        raise typer.BadParameter("it needs --scenario etcd", param_hint="--etcd")
    if scenario == "try" and (file or speed or listen):
        advice = "no chaosd runs in it, so leave out --file, --speed and --listen"
        raise typer.BadParameter(advice, param_hint="--scenario try")
    if file:
        _ = Session(file).configuration
    raise typer.Exit(run_sandbox(speed, file, port, listen, scenario, demo=demo, etcd=etcd))
