"""The path of a kill. Read ``attempt`` first.

The loops here are actors: ``step()`` does what is due, and returns when to call it again. Nothing
here uses a thread, a sleep or a scheduler, so tests can drive it in virtual time.

Nothing here judges a result. ``review`` is the interface to the code that does.

The code uses these words, besides those of docs/glossary.md:

- begun, unknown: an attempt that has more steps to come, or isn't settled yet
- fence: to make a late request fail
- lock: a key, such as a workload, that only one open intent can hold
- right: an RBAC permission
- settle: to record how a step ended. No other kill starts until then.
- slot: one scheduled time of a policy
- step: one request of an intent
- strike: to send a step's request. A time is *strikeable* if the deadline fits in the window.
- swap: a compare-and-swap write
- term: the numbered period in which one chaosd process leads
"""
