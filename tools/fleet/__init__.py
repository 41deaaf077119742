"""A company's services under config/fleet.yaml, in virtual time. Start with ``simulation.py``."""
