"""The witness of a workload, as the daemon sees it (docs/witness.md).

Start with ``claims``, which says whose witness must be asked. ``identity`` finds its pod,
``samples`` judges one reading, and ``tally`` adds the readings of a kill up. ``lost_counts``
finds the losses that are counted at any other time.
``search`` notices a witness that its workload no longer names.

``guard`` vetoes kills, with ``check`` while a victim is chosen. ``watch`` reads the witnesses
during a kill, and ``losses`` stores what they find outside one.
"""
