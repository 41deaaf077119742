"""Put a scene's own parts into a process that is already wired."""


def swap(context: object, **dependencies: object) -> None:
    """Replace dependencies of a Context, which chaosd itself never does."""
    for name, dependency in dependencies.items():
        object.__setattr__(context, name, dependency)
