"""The address of each kill on the status page."""

_FORWARDED = "http://localhost:8081"


def kill_url(page_url: str | None, kill_id: str) -> str:
    """The address of a kill's page. Without ``page_url``, it works after :func:`port_forward`."""
    return f"{(page_url or _FORWARDED).rstrip('/')}/kills/{kill_id}"


def port_forward(namespace: str) -> str:
    """The command that makes the page of the chaosd in ``namespace`` reachable on localhost."""
    return f"kubectl -n {namespace} port-forward deployment/chaosd 8081"
