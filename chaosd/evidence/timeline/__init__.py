"""The rows of the timeline on a kill's page, which show an owner what happened in which order.

For example, "Last connection accepted" before "Left its Service" shows why requests failed. Read
``rows`` first.
"""
