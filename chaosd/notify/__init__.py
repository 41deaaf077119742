"""Messages to the owners of workloads and to those who run chaosd.

Read ``notifications`` first: it decides what is due. ``messenger`` finds the recipients, and
``send`` delivers.
"""
