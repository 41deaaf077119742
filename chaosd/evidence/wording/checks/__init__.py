"""The words for what each check saw. Read ``base`` first, then ``table``.

The words for ``chaosd.evidence.checks.cut``, for example, are in ``cut`` here.
"""
