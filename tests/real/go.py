"""The environment of the Go programs that tests start."""

from pathlib import Path

RARE_GC = {"GOGC": "400", "GOMEMLIMIT": "1GiB"}
"""Trades memory for CPU. See https://go.dev/doc/gc-guide#GOGC"""


def tool_environment(kubeconfig: Path) -> dict[str, str]:
    """Variables for kubectl and Helm. Their cache is removed with the kubeconfig's folder."""
    return {**RARE_GC, "KUBECACHEDIR": str(kubeconfig.with_name("cache"))}
