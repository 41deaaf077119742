"""How each kind of failure is judged. Read ``base`` first, then ``table``.

``additional`` is the interface of further checks, such as the front door.
"""
