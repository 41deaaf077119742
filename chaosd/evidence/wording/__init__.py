"""Puts what one kill proved into sentences, in one place, so that all outputs say the same.

The rest of ``chaosd.evidence`` judges the stored record of a kill, such as the eviction of a pod.
This package takes that record and its judgement, and returns text for commands, pages, Events and
chat messages. It decides no result, and reads nothing from the cluster.

Read ``account`` first: it builds the three lines of a result (did it pass, what happened, what to
do now). ``checks`` has the clauses for what each check saw, and ``long_form`` the long form for
the report.
"""
