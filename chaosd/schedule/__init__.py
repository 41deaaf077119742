"""When kills are due, as arithmetic. Read ``windows`` first, then ``times``.

Nothing here knows the cluster or the ledger.
"""

import zoneinfo

# Windows follow the pinned tzdata everywhere. Python prefers the system's files, which may be years
# old: where a country has given up summer time since, windows would be open an hour off.
zoneinfo.reset_tzpath(to=())
