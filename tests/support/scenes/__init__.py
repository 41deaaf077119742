"""Complete daemons over a simulated cluster, in virtual time. Start with scene.py."""
