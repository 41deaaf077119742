"""Lists of objects that are as large as the API server allows."""

from contextlib import suppress
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import msgspec

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.resources import PODS
from chaosd.api_client.transport import MAX_PAGE_BYTES, ApiServer
from chaosd.k8s.pods import Pod
from tests.real.kubeconfig import write_kubeconfig
from tests.support.loopback import Exchange, serving

LARGE = 30
SMALL = 2000


def test_a_page_of_huge_objects_is_read_in_smaller_ones(tmp_path: Path) -> None:
    """500 of them would not fit into chaosd's memory. After them, the pages grow again."""
    padding = "x" * 1_400_000

    def serve(exchange: Exchange) -> None:
        query = parse_qs(urlsplit(exchange.path).query)
        start = int(query.get("continue", ["0"])[0])
        end = min(start + int(query["limit"][0]), LARGE + SMALL)
        items = [
            {
                "metadata": {"name": f"{number}", "creationTimestamp": "2026-01-01T00:00:00Z"},
                "spec": {"unread": padding if number < LARGE else ""},
            }
            for number in range(start, end)
        ]
        token = f"{end}" if end < LARGE + SMALL else ""
        with suppress(ConnectionError):  # the client has had enough
            exchange.answer(msgspec.json.encode({"metadata": {"continue": token}, "items": items}))

    with serving(serve) as url:
        server = ApiServer(str(write_kubeconfig(tmp_path / "kubeconfig", url)), environ={})
        pages = list(Api(server, ServerClock()).pages(PODS, None, Pod))
        server.close()
    assert [int(pod.name) for page in pages for pod in page] == list(range(LARGE + SMALL))
    large = [sum(int(pod.name) < LARGE for pod in page) for page in pages]
    assert max(large) * len(padding) <= MAX_PAGE_BYTES
    assert max(map(len, pages)) == 500
