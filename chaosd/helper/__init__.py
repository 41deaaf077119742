"""The program inside a helper pod: it carries out one order exactly once, or does nothing.

It uses only the standard library and nothing else of chaosd, so that it starts fast and is easy to
audit. Read ``__main__`` first, then ``processes`` and ``listeners``, ``freeze`` and ``thaw``, or
``cut``. During a freeze, ``reader`` feeds the pod's ``sockets`` to a ``tally`` of its callers.

It writes one line to the pod's log, which the daemon stores in the ledger. The exit codes are a
contract with daemons of other releases (see ``chaosd.victims.helper``):

- 0: the order was carried out.
- 2: the arguments are malformed.
- 3: refused, because something doesn't match the order or is uncertain. Nothing was done.
- 4: the victim doesn't exist (any more). Nothing was done.
- 5: a freeze or a cut gave up after it had begun, and is over.

An order is refused outside its time window, and if:

- ``crash``: the main process is ambiguous. In a shared PID namespace, the two oldest started
  together.
- ``freeze``: a process is already stopped. A ``hold`` over 5 minutes is a malformed argument.
- ``kill``: two processes match, the machine has restarted, or the process started less than
  5 seconds before the order. It finds only processes on the host network. A second run could kill
  again only if the node's clock went back by more than those 5 seconds.
- ``reboot``: the machine has restarted since it was chosen, or is a container (kind, k3d).
- ``cut``: the container's network is the node's or lacks the pod's address, or the kernel rejects
  the rules. Only parsed addresses and ports are passed to ``nft``.

After a freeze ends without one of these codes, processes may still be stopped. Only a thaw that
exits with 0 proves that none is. A cut is over however its helper ends. All three also write a
``report``.
"""
