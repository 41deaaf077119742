"""Nodes as victims. Read ``target`` first.

``eligibility``, ``blockers`` and ``capacity`` say why a node is spared. ``drain`` plans the
evictions, and ``machine`` the reboot or termination after them. ``partial`` and ``moves`` choose
the pods of a partial drain. ``fates`` watches what becomes of the pods, and ``recovery`` whether
the node and its workloads are back.
"""
