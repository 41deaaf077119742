"""What kills prove. All of it is pure, and none of it is stored.

Read ``assessment`` first: it alone decides the outcome of a kill. ``judgement`` and ``tally`` add
outcomes up for each workload, ``weaknesses`` says what to fix, and ``conclusion`` and
``answer_text`` put a kill into words. Taking samples belongs in ``chaosd.measure``.
"""
