"""API server behaviour, checked on the sandbox and (with --real) on a real one."""
