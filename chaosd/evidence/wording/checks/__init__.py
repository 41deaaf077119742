"""The words for what each check saw. Read ``base`` first, then ``table``.

Each module here has the name of the module in ``chaosd.evidence.checks`` that it speaks for.
"""
