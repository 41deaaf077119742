"""Import the official Kubernetes client without the parts that chaosd never uses.

``import kubernetes`` also imports its kubeconfig loader, WebSockets, OAuth and ``requests``. That
takes ten times as long as the HTTP client, and every ``chaosd halt`` would wait for it. So the
package is created as importlib's documentation shows, and its ``__init__`` is put off. Plug-ins can
still use all of it.
"""

import sys
from functools import partial
from importlib import import_module
from importlib.util import find_spec, module_from_spec
from types import ModuleType
from typing import Any

_PACKAGE = "kubernetes"
_SET_BY_INIT = ("__project__", "__version__")
"""All that the package's ``__init__`` defines, apart from its subpackages."""


def import_client() -> Any:
    """Return ``kubernetes.client``, with its module ``rest``.

    Import it nowhere else: if two threads import parts of it at once, one can get a
    half-initialized module.
    """
    if _PACKAGE not in sys.modules and (spec := find_spec(_PACKAGE)):
        package = module_from_spec(spec)
        vars(package)["__getattr__"] = partial(_load_attribute, package)
        sys.modules.setdefault(_PACKAGE, package)
    import_module(f"{_PACKAGE}.client.rest")
    return import_module(f"{_PACKAGE}.client")


def _load_attribute(package: ModuleType, name: str) -> object:
    """Import a subpackage on first use, or run ``__init__`` if something else is needed."""
    if name.isidentifier() and not name.startswith("_") and find_spec(f"{_PACKAGE}.{name}"):
        return import_module(f"{_PACKAGE}.{name}")
    # `from kubernetes import *` asks for `__all__`.
    if name in (*_SET_BY_INIT, "__all__") and package.__spec__ and package.__spec__.loader:
        package.__spec__.loader.exec_module(package)
    if name not in vars(package):
        raise AttributeError(f"module {_PACKAGE!r} has no attribute {name!r}")
    return vars(package)[name]
