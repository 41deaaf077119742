"""Builds the timeline on a kill's web page, which shows an owner what happened in which order.

For example, "Last connection accepted" before "Left its Service" shows why requests failed. The
modules here turn a kill's stored times into plain rows, and the page draws those. They don't decide
whether the kill passed.

``rows`` defines a row: read it first. ``context`` has what all rows of one kill share. The other
modules each build the rows of one kind of kill or check.
"""
