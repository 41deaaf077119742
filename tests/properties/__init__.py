"""Properties of every result, tested on generated pods and kills.

``cases`` draws what a pod really is and does. ``cluster`` and ``network`` act that out in virtual
time, ``product`` lets chaosd measure and judge it, and ``oracle`` knows what rules out a pass.
"""
