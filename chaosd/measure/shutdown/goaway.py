"""Keep a gRPC connection to the victim, to see whether GOAWAY comes before it is closed."""

import math
from contextlib import closing
from typing import override

from chaosd.evidence.codes import CUTS_REQUESTS
from chaosd.http import Deadline, describe_os_error
from chaosd.ledger.shown import Shown
from chaosd.measure.client.channel import Channel, GoAway, call_health
from chaosd.measure.client.wire import BadAnswer
from chaosd.measure.results import merge
from chaosd.measure.shutdown.holder import POLL, Holder
from chaosd.measure.shutdown.in_flight import ChannelEnd, evaluate_channel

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

    @override
    def _hold(self) -> str | None:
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
                return f"the health call failed ({describe_os_error(error).lower()})"
            self._end = None
            usual_age = min(usual_age, age)
            opened = self._clock.boot()
            self.ready.set()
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
            while not self._closed.is_set() and self._clock.boot() < self._stop.let_go:
                channel.idle(Deadline(POLL))
        except GoAway as goaway:
            return ChannelEnd(self._clock.boot(), goaway.code)
        except BadAnswer:
            raise
        except OSError:
            return ChannelEnd(self._clock.boot())
        return None

    @override
    def evaluate(self) -> Shown:
        shown = evaluate_channel(self._end, self._stop, self._why)
        return merge(shown, Shown(unknown={CUTS_REQUESTS: _NO_SLOW_CALL}))
