"""Documents that releases really wrote, named after their format. Never edit one.

| Files | Release | State |
| --- | --- | --- |
| *-c0165ff3-* | 0.6.0 | see below; on a simulated cluster |
| *-bf5ddc24-* | 0.5.0 | likewise |
| *-c90c51eb-* | 0.4.0 | likewise |
| *-d919e2ac-* | 0.3.0 | likewise |
| *-c37f83af-* | 0.2.0 | likewise |
| *-311aa7c9-* | 311aa7c9 | likewise |
| *-61055ed7-* | 61055ed7 | likewise |
| other ledger-4-*, helper-4-*, history-1-657edd85-* | 657edd85 | likewise |
| ledger-3-* | 8e440519 | see below; `days` is `halted`, pruned by it two days later |
| ledger-2-*, history-1-kills, history-1-sums | 0b362c58 | see below |

Formats 2 and 3. `draining`: weak/Deployment/app did not recover, and node general-1 is being
drained. `halted`: the drain is over, policy strict is paused, and everything is halted.

Format 4. `draining`: node general-1 was just tainted. `frozen`: in namespace shop, a kill of db
hurt api, two pods of cart were taken, a freeze of cache is over, and the helper pod holds one of
web. `halted`, and the history: that freeze is over too, cart is paused, and everything is halted.

Release 61055ed7. `draining` and `halted`: as in formats 2 and 3. `loss`: the witness of db lost two
writes in an eviction. `cut`: the helper pod cuts a pod of web off from DNS; in the history, that is
over. `broken`: a pod of web stayed broken after a cut.

Release 311aa7c9. `draining`, `halted` and `broken`: as before. `loss`: db lost two writes while
chaosd was down. `switchover`: a drain waits for an operator. `door`: a load balancer lagged in one
eviction of web, and answered 429 before the next.

Release 0.2.0. `draining` and `loss`: as in 61055ed7. `frozen`: the helper pod holds a pod of web.
`callers`: frontend kept sending to a frozen pod of pay, and let go after its fix; nobody called
ads; then everything was halted. Those three Service checks were scripted. The others measured web
behind a stand-in proxy. `proxied`: an eviction. `crashed`: a crash. `refuted`: the proxy answered
for a frozen application. `stranded`: an eviction in which only the proxy slept.

Release 0.3.0. `draining`, `loss` and `frozen`: as in 0.2.0. `partial`: node n1 was just tainted for
a partial drain, which may move one pod of web and must leave vetoed. `moved`: that drain is over.
`stuck`: slow missed the deadline of a full drain. `full`: no node had room for a new pod of web.
`paused` and `stalled`: a kill of etcd's leader stalled scripted API servers for 2 s, and for 12 s.

Release 0.4.0. `draining`, `halted`, `loss`, `frozen`, `cut`, `partial` and `moved`: as before, and
`sums` goes with `loss`. `stuck`: a drain waits for api, and has released two other workloads.
`healed`: api is back. `removed`: somebody removed a drained node. `errors`: a gateway counted
errors after an eviction. `doubted`: it counted them for one workload of a drain. The Service checks
of these drains were scripted. `dead`: a node was rebooted without a drain. `hangs`, `broken` and
`unused`: in a cut, a pod hung, stayed broken, or sent no packet. `packed`: a day with 1,000 kills,
1,000 dry runs and 3,020 refusals of 251 workloads, which the release's rules and store wrote. All
but the last 20 are packed.

Release 0.5.0. `draining`, `loss`, `sums`, `frozen`, `cut` and `partial`: as before. `kinds`: the
scripted kills of its tests/evidence/every_kill.py, as its store wrote them. results-* has the
result and the weaknesses that it gave each.

Release 0.6.0. The same as for 0.5.0. `early`: in an eviction of web, the new pod was Ready too
early. That check was scripted, and so was the Deployment's revision number, which that sandbox
lacked.
"""

from pathlib import Path


def names(pattern: str) -> list[str]:
    """The names of the documents that match a glob."""
    return sorted(path.name for path in Path(__file__).parent.glob(pattern))


def stored(name: str) -> str:
    """The text of one document."""
    return (Path(__file__).parent / name).read_text().removesuffix("\n")
