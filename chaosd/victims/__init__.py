"""Kinds of victims: what could be killed, how, and whether it is back.

Read ``target`` first: ``pod``, ``node``, ``etcd`` and ``control_plane`` each implement it.
``eligibility`` and ``opt_in`` say who is spared. ``etcd`` and ``witness`` each have a ``guard``.
Halts, windows and limits are in ``chaosd.kill``.
"""
