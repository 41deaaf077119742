"""The command line. Read ``commands`` first: it lists the module of each command.

In most commands every import is lazy (``interpreter``), so no module may depend on the side effect
of an import. Rules belong in lower packages.
"""

import gc

# Objects created by imports are rarely garbage, and scanning them takes a tenth of startup.
gc.set_threshold(50_000, 20, 100)
