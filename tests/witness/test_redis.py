"""The witness against real Redis servers, with only the ACL of redis.acl.

Set REDIS_SERVER to the path of valkey-server to run them against Valkey.
"""

import asyncio
import os
import signal
from dataclasses import replace

import pytest

from chaosd.witness.credentials import Password
from chaosd.witness.link import Link
from chaosd.witness.redis import KEY, Redis, Server
from chaosd.witness.store import Rejected, Status, StoreError, Unusable
from chaosd.witness.writes import Write
from tests.support.ports import steady_ports
from tests.support.waiting import until
from tests.witness.running import QUICK, witnessing
from tests.witness.servers import PASSWORD, RedisServer, Servers

pytestmark = pytest.mark.realtime


def store(server: RedisServer, password: str = PASSWORD) -> Redis:
    return at(f"redis://chaosd-witness@127.0.0.1:{server.port}", password=password)


def at(url: str, *sentinels: RedisServer, password: str = PASSWORD) -> Redis:
    asked = [Server(f"redis://127.0.0.1:{s.port}", Password(), "--sentinel") for s in sentinels]
    return Redis(Server(url, Password(default=password), "--url"), asked)


def ask_status(database: Redis) -> Status:
    async def ask() -> Status:
        link = Link(database, timeout=30)
        try:
            return await link.open()
        finally:
            await link.close()

    with asyncio.Runner() as runner:
        before = set(os.listdir("/dev/fd"))

        def is_closed() -> bool:
            runner.run(asyncio.sleep(0))
            return before.issuperset(os.listdir("/dev/fd"))

        try:
            return runner.run(ask())
        finally:
            # With TLS, the loop closes the socket only when the server has answered close_notify.
            until(is_closed, "the connection is closed")


def test_a_restart_without_persistence_loses_every_write(servers: Servers) -> None:
    master = servers.redis()
    with witnessing(store(master)) as witness:
        assert witness.check().synchronous is False
        witness.write()
        master.kill()
        acknowledged = witness.fail().operations["ok"]
        master.start()
        assert witness.check().lost == acknowledged
    lines = witness.logged("witness.write_lost")
    assert len({line["number"] for line in lines}) == len(lines) == acknowledged
    assert lines[0]["acknowledged_at"] < lines[-1]["acknowledged_at"]


def test_a_restart_with_persistence_loses_nothing(servers: Servers) -> None:
    master = servers.redis("appendonly yes", "appendfsync always")
    with witnessing(store(master)) as witness:
        witness.check()
        master.kill()
        master.start()
        witness.write()
        assert witness.check().lost == 0


def test_a_restored_backup_loses_the_writes_after_it(servers: Servers) -> None:
    master = servers.redis()
    with witnessing(store(master)) as witness:
        witness.write()
        master.call("SAVE")
        witness.check()
        master.kill()
        acknowledged = witness.fail().operations["ok"]
        master.start()
        lost = witness.check().lost
    assert lost
    assert 5 <= acknowledged - lost < acknowledged


def test_a_server_that_is_loading_is_no_check(servers: Servers) -> None:
    slow = ("key-load-delay 100000", "loading-process-events-interval-bytes 1024")
    master = servers.redis(*slow, "rdbcompression no")
    master.call("MSET", *(part for key in range(1000) for part in (key, "x" * 1024)))
    master.call("SAVE")
    master.kill()
    master.start()
    with pytest.raises(Rejected, match="loading"):
        ask_status(store(master))


def test_a_frozen_master_keeps_a_write_whose_answer_was_lost(servers: Servers) -> None:
    master = servers.redis()
    with witnessing(store(master), timing=replace(QUICK, slots=20)) as witness:
        witness.check()
        master.process.send_signal(signal.SIGSTOP)
        witness.fail()
        master.process.send_signal(signal.SIGCONT)
        witness.write(50)
        assert witness.check().lost == 0
    assert master.call("ZCARD", KEY) <= 21
    assert master.call("TTL", KEY) == -1


def test_a_frozen_replica_is_unsafe(servers: Servers) -> None:
    master = servers.redis()
    replica = servers.redis(f"replicaof 127.0.0.1 {master.port}")
    with witnessing(store(master), replicas=1) as witness:
        witness.wait(lambda numbers: numbers.safe)
        with pytest.raises(Rejected, match="replica"):
            ask_status(store(replica))
        replica.process.send_signal(signal.SIGSTOP)
        witness.wait(lambda numbers: not numbers.safe)
        assert master.call("INFO")["connected_slaves"] == 1


def test_it_follows_sentinel_although_one_hangs(servers: Servers) -> None:
    master = servers.redis()
    replica = servers.redis(f"replicaof 127.0.0.1 {master.port}")
    until(lambda: replica.call("INFO")["master_link_status"] == "up")
    frozen = servers.redis()
    frozen.process.send_signal(signal.SIGSTOP)
    sentinel = servers.sentinel(master)
    with witnessing(at("redis://chaosd-witness@MyMaster", frozen, sentinel)) as witness:
        witness.check()
        until(lambda: sentinel.call("SENTINEL", "REPLICAS", "MyMaster"))
        until(lambda: sentinel.call("SENTINEL", "REPLICAS", "MyMaster")[0].count("ok"))
        sentinel.call("SENTINEL", "FAILOVER", "MyMaster")
        until(lambda: replica.call("INFO")["role"] == "master")
        master.kill()
        witness.write()
        witness.check()
    with pytest.raises(Rejected, match="no master called other"):
        ask_status(at("redis://other", sentinel))
    with pytest.raises(Unusable, match="names a Sentinel"):
        ask_status(at(f"redis://127.0.0.1:{sentinel.port}", password=""))


def test_a_sentinel_has_a_password_of_its_own(servers: Servers) -> None:
    sentinel = servers.sentinel(servers.redis(), "requirepass open-sesame")
    master = Server("redis://chaosd-witness@MyMaster", Password(default=PASSWORD), "--url")

    def through(password: str | None) -> Redis:
        url = f"redis://127.0.0.1:{sentinel.port}"
        return Redis(master, [Server(url, Password(default=password), "--sentinel")])

    assert ask_status(through("open-sesame")).primary
    for wrong in (PASSWORD, None):
        with pytest.raises(StoreError, match=f"^Sentinel 127.0.0.1:{sentinel.port}: "):
            ask_status(through(wrong))


def test_a_new_witness_continues_above_an_old_one_with_a_wrong_clock(servers: Servers) -> None:
    master = servers.redis()
    master.call("ZADD", KEY, *(part for slot in range(21) for part in (2**51, slot)))
    with witnessing(store(master), timing=replace(QUICK, slots=20)) as witness:
        assert witness.check().lost == 0
    assert not witness.logged("witness.check_postponed")


def test_two_witnesses_on_one_key_notice_it_and_lose_nothing(servers: Servers) -> None:
    master = servers.redis()
    timing = replace(QUICK, slots=20)
    with (
        witnessing(store(master), timing=timing, run=1) as old,
        witnessing(store(master), timing=timing, run=3) as new,
    ):
        until(lambda: False in (old.numbers.safe, new.numbers.safe))
        new.write(40)
        assert old.numbers.lost == new.numbers.lost == 0


def test_a_late_write_cannot_undo_a_newer_one(servers: Servers) -> None:
    async def write_twice(link: Link) -> dict[int, int]:
        await link.open()
        await link.write(Write(3, 2**51 + 1))
        await link.write(Write(3, 10))
        stamps = await link.read(range(2500))
        await link.close()
        return stamps

    assert asyncio.run(write_twice(Link(store(servers.redis()), 30))) == {3: 2**51 + 1}


@pytest.mark.parametrize(
    ("policy", "is_cache", "is_checked"),
    [("allkeys-lru", False, False), ("volatile-lru", False, True), ("noeviction", True, False)],
)
def test_data_is_not_checked_where_keys_may_go(
    servers: Servers, policy: str, is_cache: bool, is_checked: bool
) -> None:
    master = servers.redis("maxmemory 100mb", f"maxmemory-policy {policy}")
    with witnessing(store(master), is_cache=is_cache) as witness:
        numbers = witness.write()
    assert (numbers.lost is not None, numbers.checks is not None) == (is_checked, is_checked)
    assert numbers.synchronous is (None if is_cache else False)


def test_a_password_is_not_in_errors(servers: Servers) -> None:
    with pytest.raises(StoreError, match="invalid username-password"):
        ask_status(store(servers.redis(), "battery-staple"))
    with pytest.raises(StoreError, match=r"unknown command.*\[redacted\]"):
        ask_status(store(servers.redis('rename-command AUTH ""')))


def test_tls_is_verified_as_the_url_says(servers: Servers) -> None:
    folder = servers.certificates()
    (port,) = steady_ports(1)
    files = (f"tls-cert-file {folder}/ca", f"tls-key-file {folder}/ca.key")
    servers.redis(f"tls-port {port}", "tls-auth-clients no", *files).call("PING")
    url = f"rediss://chaosd-witness@127.0.0.1:{port}?ssl_ca_certs={folder}"
    assert ask_status(at(f"{url}/ca"))
    with pytest.raises(StoreError, match="certificate verify failed"):
        ask_status(at(f"{url}/other"))
