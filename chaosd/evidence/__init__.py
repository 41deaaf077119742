"""Judges the stored record of a kill, so that an owner learns whether it passed and what to fix.

A *kill* is any failure that chaosd causes, such as an eviction, a freeze or a drain.
``chaosd.measure`` samples it, and stores figures. This package reads those figures. It never
touches the cluster and stores no result, so a kill from last month is judged by today's rules.
One kill goes this way:

1. ``checks`` judge its figures, ``measurement`` combines them, ``assessment`` judges each workload,
   and ``result`` decides the result. Read ``result`` first.
2. ``fixes`` says what to fix, ``wording`` puts it into words, and ``timeline`` draws it.
3. ``fleet`` adds many kills up for the report, and ``selection`` chooses the next victims by them.

Four words recur. A *witness* is the owner's own test client. A *try* is one of chaosd's test
requests or connections. ``shown`` is the part of a kill's record that has the figures. A workload's
*setup* is the part of its manifest that decides how it takes a failure, such as its probes.
"""
