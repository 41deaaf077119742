"""Puts what one kill proved into words, in one place, so that all outputs say the same.

Read ``account`` first: it builds the three lines of a result. ``checks`` has the words of each
check, and ``measurement`` the long form for the report.
"""
