"""Who sent to a frozen pod. Start in ``watch``.

``summary`` decodes the helper's report, ``naming`` finds the workload behind each address,
``ports`` says what it called, and ``conduct`` what it did. No address leaves this package.
"""
