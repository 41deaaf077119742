"""Messages to real servers on loopback."""

import email
import socket
import subprocess
import sys
import time
from email import policy
from pathlib import Path
from typing import Any

import pytest

from chaosd.notify.send import describe_invalid_addresses, read_addresses, send
from tests.notify.receivers import mail_server, webhook
from tests.support.loopback import Exchange, serving

LINES = "Add:\n  spec:\n    replicas: 2 # <two> & more"


@pytest.mark.realtime
def test_a_webhook_and_a_mailbox() -> None:
    """Lines to add keep their indentation."""
    posts: list[dict[str, Any]] = []
    mails: list[str] = []
    with webhook(posts) as hook, mail_server(mails) as box:
        assert send(hook, "shop/web", LINES) == ""
        assert send(box, "shop/web", LINES) == ""
    assert (posts[0]["title"], posts[0]["message"]) == ("shop/web", LINES)
    mail = email.message_from_string(mails[0], policy=policy.default)
    assert (mail["subject"], mail["to"]) == ("shop/web", "shop@example.com")
    assert LINES in mail.get_content().replace("\r", "")


@pytest.mark.realtime
@pytest.mark.parametrize("status", [403, 500])
def test_a_refusal_reports_only_its_status(status: int) -> None:
    """Not the address."""
    with webhook([], status) as hook:
        assert send(hook, "x", "y") == f"the service answered {status}"


@pytest.mark.realtime
def test_a_hanging_service_times_out() -> None:
    """It accepts the connection, and never answers."""
    began = time.monotonic()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        assert send(f"json://127.0.0.1:{port}", "x", "y", timeout=1.5) == "no answer within 2 s"
    assert time.monotonic() - began < 10


@pytest.mark.parametrize(
    "end", ["raise MemoryError", "import os, signal; os.kill(os.getpid(), signal.SIGKILL)"]
)
def test_a_sender_that_dies_does_not_blame_the_service(tmp_path: Path, end: str) -> None:
    """As in a pod whose memory doesn't hold Apprise."""
    (tmp_path / "apprise.py").write_text(end)
    code = "from chaosd.notify.send import send; print(send('json://127.0.0.1:1', 'x', 'y'))"
    said = subprocess.check_output([sys.executable, "-c", code], env={"PYTHONPATH": str(tmp_path)})
    assert said.startswith(b"chaosd's sending process ended")


@pytest.mark.realtime
def test_a_closed_port_is_unreachable() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert "unreachable" in send(f"json://127.0.0.1:{closed.getsockname()[1]}", "x", "y")


def test_addresses_are_read_from_a_mounted_secret(tmp_path: Path) -> None:
    """Each is a link into a hidden folder. What is wrong is said without the address."""
    (tmp_path / "..data").mkdir()
    (tmp_path / "..data" / "shop").write_text("# us\n\njson://127.0.0.1\nslack://hidden\nhidden\n")
    (tmp_path / "shop").symlink_to("..data/shop")
    addresses = read_addresses(str(tmp_path))
    assert addresses == {"shop": ["json://127.0.0.1", "slack://hidden", "hidden"]}
    whole, none = describe_invalid_addresses(addresses)
    assert whole.startswith("address 2 of shop is not a valid slack:// address")
    assert none.startswith("address 3 of shop names no service")
    assert "hidden" not in whole + none
    assert read_addresses(str(tmp_path / "missing")) == {}


@pytest.mark.parametrize("first_line", ["", "# us\r\n"])
def test_a_byte_order_mark_is_not_part_of_an_address(tmp_path: Path, first_line: str) -> None:
    (tmp_path / "shop").write_bytes(f"{first_line}json://127.0.0.1\r\n".encode("utf-8-sig"))
    assert read_addresses(str(tmp_path)) == {"shop": ["json://127.0.0.1"]}


@pytest.mark.parametrize("encoding", ["latin-1", "utf-16"])
def test_an_address_in_another_encoding_is_named(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "shop").write_bytes("json://me:sésame@127.0.0.1".encode(encoding))
    assert [*describe_invalid_addresses(read_addresses(str(tmp_path)))] == [
        "address 1 of shop is not UTF-8 text: save the file as UTF-8"
    ]


@pytest.mark.realtime
@pytest.mark.parametrize("is_redirected", [False, True])
def test_no_message_goes_over_http_to_a_public_host(is_redirected: bool) -> None:
    """The server is also the proxy, behind which a name can't be shown to be private."""
    asked = []

    def redirect(exchange: Exchange) -> None:
        exchange.body()
        asked.append(exchange.headers["Host"])
        exchange.send_response(307)
        exchange.send_header("Location", "http://hooks.invalid/token")
        exchange.end_headers()

    with serving(redirect) as proxy:
        host = proxy.removeprefix("http://") if is_redirected else "hooks.invalid"
        code = f"from chaosd.notify.send import send; print(send('json://{host}/token', 'x', 'y'))"
        said = subprocess.check_output([sys.executable, "-c", code], env={"http_proxy": proxy})
    assert b"use https" in said
    assert asked == ([host] if is_redirected else [])
