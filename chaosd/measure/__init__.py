"""What is sampled during a kill. The results go into the intent's ``shown``.

Read ``sampler`` first: it takes ``samples`` of the Service and the pod. ``service_check`` judges
the former, ``shutdown`` and ``ending`` find weaknesses in the latter, and ``results`` makes them
agree. ``aftermath`` times the ``failover`` and compares ``bystanders``. ``chaosd.kill.measure``
says what may be measured, and ``chaosd.evidence`` what the results prove.
"""
