"""The running process: the threads, scheduler, HTTP servers and signals around the engine.

Read ``process`` first, which starts them, and ``wiring``, which builds their parts. ``features``
loads the optional ones. Whether to kill is decided in ``chaosd.kill``.
"""
