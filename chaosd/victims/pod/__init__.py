"""Pods as victims. Read ``target`` first, then ``actions``, which lists what can be done to one.

``drawn`` says why a pod is spared. ``take`` and ``roles`` choose several pods, or a leader.
"""
