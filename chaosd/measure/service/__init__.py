"""The Service check: were a workload's callers served during a kill?

Read ``service_sampler`` first: it takes ``service_samples``, which ``kept_serving`` turns into a
result. ``service_choice`` chooses the Service and the port, and ``traffic_choice`` what may be sent
there. ``destination`` stops the traffic when that changes.
"""
