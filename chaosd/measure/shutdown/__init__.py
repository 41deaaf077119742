"""The shutdown probe: how an evicted pod stops, and how the pod that replaces it starts.

A deploy stops and starts pods in the same way, so it can lose the same requests.
While the Service check tries the Service's address, this probe calls the *victim* (the evicted pod)
and its *successor* directly. It finds or rules out weaknesses, and suggests a fix for each. The
Service check's sampler runs it, and stores the results with the kill.

Each question has code that takes samples, and pure code that judges them:

- Did the victim stop accepting too soon, or was its successor Ready too early?
  :mod:`chaosd.measure.shutdown.stop_and_start_samples` and
  :mod:`chaosd.measure.shutdown.stop_and_start`. Start there.
- Did the victim have to be killed? :mod:`chaosd.measure.shutdown.pod_exit_samples` and
  :mod:`chaosd.measure.shutdown.pod_exit`.
- Did it finish its requests in flight? :mod:`chaosd.measure.shutdown.in_flight_samples` and
  :mod:`chaosd.measure.shutdown.in_flight`.
- Did the application stop before the proxy in front of it?
  :mod:`chaosd.measure.shutdown.kept_connection_samples` and
  :mod:`chaosd.measure.shutdown.behind_proxy`.
- Did a proxy keep its clients after a crash? :mod:`chaosd.measure.shutdown.crash_samples` and
  :mod:`chaosd.measure.shutdown.kept_connection`.

:mod:`chaosd.measure.shutdown.advice` then fits the suggested fixes to the pod.
"""
