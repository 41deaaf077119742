"""What is sampled during a kill. The results go into the intent's ``shown``.

Read ``sampler`` first: it takes ``samples`` of the Service and the pod, and ``results`` turns them
into the Service check and weaknesses. ``aftermath`` times the ``failover`` and compares
``bystanders``. ``chaosd.kill.measure`` says what may be measured, and ``chaosd.evidence`` what the
results prove.
"""
