"""Measures a freeze: for how long a Service went on sending requests to a pod that hangs.

In a freeze, chaosd stops the processes of one container for a while. The container stays up and
still accepts connections, so only a readiness probe that needs an answer takes its pod out of the
Service. The policy's *tolerance* says for how many seconds requests may fail until then.

- :mod:`chaosd.measure.freeze.sampler` sends test requests, and reads the Service's endpoints.
- :mod:`chaosd.measure.freeze.time_in_service` judges them. Read it first.
- :mod:`chaosd.measure.freeze.readiness` suggests a probe that would notice sooner.
"""
