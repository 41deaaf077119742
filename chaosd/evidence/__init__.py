"""Turns the stored record of a kill into what an owner learns: did it pass, and what to fix?

Nothing here touches the cluster, and nothing that it concludes is stored. So a kill from last month
is judged by today's rules. One kill goes this way:

1. ``checks`` judge its figures, ``measurement`` combines them, ``assessment`` judges each workload,
   and ``result`` decides the result. Read that first.
2. ``fixes`` says what to fix, ``wording`` puts it into words, and ``timeline`` draws it.
3. ``fleet`` adds many kills up for the report, and ``selection`` chooses the next victims by them.

The figures come from ``chaosd.measure``. Three words recur. A *witness* is the owner's own test
client. A *try* is one of chaosd's test requests or connections. A workload's *setup* is the part of
its manifest that decides how it takes a failure, such as its probes and replicas.
"""
