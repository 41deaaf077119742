"""The command line. Read ``commands`` first: it lists the module of each command.

Slow imports (Kubernetes, the daemon) wait until they are needed. Rules belong in lower packages.
"""

import gc

# Objects created by imports are rarely garbage, and scanning them takes a tenth of startup.
gc.set_threshold(50_000, 20, 100)
