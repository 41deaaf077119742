"""A running daemon sends notifications."""

from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.ledger.ledger import Ledger, Verdict
from chaosd.notify.messenger import Messenger
from chaosd.sandbox.cluster import Cluster
from tests.daemon.served import FILE, Served, served, shop
from tests.notify.messages import kill
from tests.notify.receivers import webhook
from tests.support.sandbox import Rule


def owned(cluster: Cluster) -> None:
    """The shop, whose workload `web` names its owner."""
    shop(cluster)
    with cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["annotations"] = {"squad": "The Web Team"}


def messenger(found: Served) -> Messenger:
    """That of a process which has just begun to lead."""
    connection = found.daemon.connection
    return Messenger(found.daemon.context, connection.api, connection.namespace, tuple)


@pytest.mark.realtime
def test_the_owner_is_notified_once_whoever_leads(tmp_path: Path) -> None:
    """An address that fails keeps nobody else from hearing of it, and is in no log line."""
    posts: list[dict[str, Any]] = []
    folder = tmp_path / "addresses"
    folder.mkdir()
    text = f"seed: x\nownerLabel: squad\nmessages: {{addresses: {folder}}}\n{FILE}"
    with webhook(posts) as hook, served(tmp_path, text, fill=owned) as result:
        (folder / "The-Web-Team").write_text(hook)
        (folder / "platform").write_text("json://127.0.0.1:1/secret-path")
        context = result.daemon.context
        result.until(lambda: context.leading and context.current is not None, "it leads")
        bad = kill(
            context.clock.now(), verdict=Verdict.NOT_RECOVERED, closed_at=context.clock.now()
        )

        def fail(ledger: Ledger) -> Ledger:
            return replace(ledger, outcomes={**ledger.outcomes, bad.id: bad})

        context.store.change(fail)
        # Before anything more is told, it has to be written down what was.
        result.site.api.faults.add(Rule("status", verbs=("create",), path="/configmaps$"))
        first = messenger(result)
        first.step()
        result.site.api.faults.clear()
        first.step()
        messenger(result).step()
        (post,) = posts
        headline = f"NOT RECOVERED  {bad.workload}, eviction of web-1"
        assert post["title"] == f"chaosd in test <b>eu</b>: {headline}"
        assert f"About {bad.workload}:\nNext test: " in post["message"]
        failed = result.daemon.said("a message could not be sent")
        assert {(line["to"], line["level"]) for line in failed} == {("platform", "warning")}
        assert "secret-path" not in str(result.daemon.lines)


@pytest.mark.realtime
def test_a_failure_does_not_wait_for_the_retry_of_a_routine_message(tmp_path: Path) -> None:
    posts: list[dict[str, Any]] = []
    folder = tmp_path / "addresses"
    folder.mkdir()
    text = f"seed: x\nmessages: {{addresses: {folder}, kills: true}}\n{FILE}"
    with webhook(posts, status=503) as hook, served(tmp_path, text) as result:
        context = result.daemon.context
        result.until(lambda: context.leading and context.current is not None, "it leads")
        (folder / "platform").write_text(hook)
        sender, now = messenger(result), context.clock.now()
        good = kill(now - timedelta(minutes=40), closed_at=now)
        bad = kill(now, verdict=Verdict.NOT_RECOVERED, closed_at=now)
        for outcomes in ({good.id: good}, {good.id: good, bad.id: bad}):
            context.store.change(partial(replace, outcomes=outcomes))
            sender.step()
            sender.step()
        assert ["NOT RECOVERED" in post["title"] for post in posts] == [False, True]
