"""chaosd beside the real descheduler and Karpenter. Run it with ``python -m tests.neighbours``."""
