"""Keeps a gRPC connection to a pod during its eviction, to see how the pod ends it.

A gRPC server that stops gracefully first sends GOAWAY, the HTTP/2 frame that tells clients to go
elsewhere. If it just closes the connection, calls can fail at each deploy: that is the weakness
``closesWithoutGoaway``. The sampler of an eviction runs a :class:`GoAwayWatch` on a thread from
before the kill, and stores what ``evaluate`` returns with the kill.
"""

import math
from contextlib import closing
from typing import override

from chaosd.evidence.weakness_table import CUTS_REQUESTS
from chaosd.http import Deadline, describe_os_error
from chaosd.ledger.shown import Shown
from chaosd.measure.client.channel import Channel, GoAway, call_health
from chaosd.measure.client.wire import BadAnswer
from chaosd.measure.results import merge
from chaosd.measure.shutdown.in_flight import ChannelEnd, evaluate_channel
from chaosd.measure.shutdown.victim_client import POLL, Holder

_MAX_CONNECTIONS = 20
_TIMEOUT = 1.0  # real seconds for a health call
_SETTLE = 0.25  # real seconds for a server to close its port after its connections
_NEAR_USUAL_AGE = 0.8  # gRPC varies the age at which it ends a connection by 10%
_NO_SLOW_CALL = "chaosd can't make a slow gRPC call, and a server may cancel calls after GOAWAY"


class GoAwayWatch(Holder):
    """Keeps one idle connection, on which a health call was answered.

    Servers also end connections that are old or idle. So an end counts only if no new connection
    is served after it, and if it came sooner than such ends did before.
    """

    _end: ChannelEnd | None = None
    """How the last connection ended, if that may have been the pod's shutdown."""

    @override
    def _hold(self) -> str | None:
        """Connect again after each end of a connection, until that fails. Return why it stopped."""
        peer = self._peer
        usual_age = math.inf  # of connections that it ended while it kept serving
        age = math.inf
        for _ in range(_MAX_CONNECTIONS):
            if not self._may_send:
                return None
            try:
                channel, _ = call_health(
                    peer.address, peer.port, peer.host, Deadline(_TIMEOUT), peer.sockets
                )
            except GoAway:
                return None
            except OSError as error:
                # After an end, this is how a pod that has stopped looks, and that end stays.
                return f"the health call failed ({describe_os_error(error).lower()})"
            # The pod still serves, so the last end wasn't its shutdown.
            self._end = None
            usual_age = min(usual_age, age)
            opened = self._clock.boot()
            self.ready.set()  # the kill may come
            with closing(channel):
                try:
                    end = self._wait_for_end(channel)
                except BadAnswer as error:
                    return f"chaosd closed its connection ({error})"
            if end is None:
                return "the pod still kept the connection open when chaosd stopped watching"
            age = end.at - opened
            self._end = end if age < usual_age * _NEAR_USUAL_AGE else None
            self._closed.wait(_SETTLE)
        self._end = None
        return f"the pod ended {_MAX_CONNECTIONS} connections while it kept serving"

    def _wait_for_end(self, channel: Channel) -> ChannelEnd | None:
        """Wait until the pod ends the connection; None if chaosd has to let go first."""
        try:
            while not self._closed.is_set() and self._clock.boot() < self._stop.let_go_at:
                channel.idle(Deadline(POLL))
        except GoAway as goaway:
            return ChannelEnd(self._clock.boot(), goaway.code)
        except BadAnswer:  # an OSError too, but then it is chaosd that ends the connection
            raise
        except OSError:  # closed without GOAWAY
            return ChannelEnd(self._clock.boot())
        return None

    @override
    def evaluate(self) -> Shown:
        """Judge the connection's end. Whether calls in flight are finished stays unknown."""
        shown = evaluate_channel(self._end, self._stop, self._why_given_up)
        return merge(shown, Shown(unknown={CUTS_REQUESTS: _NO_SLOW_CALL}))
