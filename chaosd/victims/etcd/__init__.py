"""Members of declared etcd clusters as victims, and the guard of their quorum.

Read in this order:

- ``health`` judges a cluster by what its members answer.
- ``clusters`` asks the members, and has the guard that decides what may be taken down.
- ``guard`` applies that decision at each stage of a kill.
- ``target`` kills a member.

``placement`` finds where members run. ``gateway`` talks to one member, with ``auth`` and
``errors``. ``backups``, ``backup_gate`` and ``snapshot`` check backups, ``drill`` restores one, and
``cost`` sums up what a kill cost.
"""
