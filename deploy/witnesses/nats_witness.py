"""A witness for NATS JetStream, as an example of your own: see docs/witness.md.

Create its stream first, with as many replicas as your own streams have:

    nats stream add WITNESS --subjects witness --replicas 3 --max-age 2h --defaults
"""

import asyncio
import os
import time
import uuid

import nats
from nats.js import JetStreamContext
from nats.js.errors import NotFoundError
from prometheus_client import Counter, start_http_server

KEEP_SECONDS = 3600  # longer than any deadline, and shorter than the stream's max-age
OPERATIONS = Counter("chaosd_witness_operations", "Publishes.", ["result"])
OUTAGE = Counter("chaosd_witness_outage_seconds", "Time without an acknowledged publish.")
LOST = Counter("chaosd_witness_lost", "Acknowledged messages that a read-back didn't find.")
CHECKS = Counter("chaosd_witness_checks", "Finished read-backs.")

acknowledged: dict[bytes, tuple[int, float]] = {}
"""The sequence number and the time of each message, oldest first."""


async def write(stream: JetStreamContext) -> None:
    last_success = counted_until = time.monotonic()
    while True:
        body = uuid.uuid4().bytes
        try:
            ack = await stream.publish("witness", body, timeout=1)
            acknowledged[body] = ack.seq, time.monotonic()
        except nats.errors.Error:  # it may have been stored, but nobody promised that
            pass
        OPERATIONS.labels("ok" if body in acknowledged else "unknown").inc()
        now = time.monotonic()
        if now - last_success > 1:
            OUTAGE.inc(now - counted_until)
            counted_until = now
        if body in acknowledged:
            last_success = counted_until = now
        await asyncio.sleep(0.2)


async def is_stored(stream: JetStreamContext, body: bytes) -> bool:
    """Ask the stream's leader. After a loss, another message may have the same number."""
    try:
        return (await stream.get_msg("WITNESS", acknowledged[body][0])).data == body
    except NotFoundError as error:
        if error.err_code != 10037:  # anything but "no message found" is no answer
            raise
        return False


async def read_back(stream: JetStreamContext) -> None:
    """Read from the newest message back to one that was found before. A log loses only its end."""
    found: set[bytes] = set()
    while True:
        await asyncio.sleep(2)
        for body, (_, at) in list(acknowledged.items()):
            if time.monotonic() - at > KEEP_SECONDS:
                del acknowledged[body]
        new, missing = [], []
        try:
            for body in reversed(list(acknowledged)):
                if not await is_stored(stream, body):
                    missing.append(body)
                elif body in found:
                    break
                else:
                    new.append(body)
        except nats.errors.Error:
            continue  # an error is no check
        for body in missing:
            print(f"lost message {acknowledged.pop(body)[0]}", flush=True)  # noqa: T201
        found = (found | set(new)) & acknowledged.keys()
        LOST.inc(len(missing))
        CHECKS.inc()


async def main() -> None:
    start_http_server(int(os.environ.get("PORT", "9090")), os.environ.get("HOST", "0.0.0.0"))  # noqa: S104
    # Without pings, it would stay with a server that hangs.
    client = await nats.connect(
        os.environ["NATS_URL"].split(","),
        max_reconnect_attempts=-1,
        ping_interval=2,
        # The defaults of 2 s each would count as the server's outage.
        connect_timeout=1,
        reconnect_time_wait=0.2,
    )
    await asyncio.gather(write(client.jetstream()), read_back(client.jetstream()))


if __name__ == "__main__":
    asyncio.run(main())
