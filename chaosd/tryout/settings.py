"""The configuration of ``chaosd try``. No file or environment variable has a say in it."""

import json
from dataclasses import replace
from typing import override

from chaosd.config.model import OptIn
from chaosd.interfaces import Loaded
from chaosd.k8s.meta import WorkloadKey
from chaosd.loading.load import load_text

POLICY = "try"
KIND = "Deployment"


class _OptInByName(OptIn):
    """The caller names the workload and confirms. Its labels can still veto."""

    @property
    @override
    def needs_label(self) -> bool:
        """Never."""
        return False


class TrySettings:
    """One policy that evicts a pod of ``workload``, and reads only its namespace."""

    def __init__(self, workload: WorkloadKey, seed: str, *, is_dry_run: bool) -> None:
        policy = {
            "name": POLICY,
            "target": "pod",
            "action": "evict",
            "schedule": {"every": "1h"},  # a policy needs one, but nothing follows it
            # People test a fix as soon as it is rolled out.
            "select": {"kinds": [KIND], "minAge": "0s"},
        }
        keys = {
            "dryRun": is_dry_run,
            "seed": seed,  # the default is read from kube-system
            "namespaces": [workload.namespace],
            "windows": {"allow": "always"},
            "policies": [policy],
        }
        loaded = load_text(json.dumps(keys), {})
        assert loaded.configuration, loaded.problems  # noqa: S101 - the namespace was checked
        self._loaded = Loaded(replace(loaded.configuration, opt_in=_OptInByName()))

    def load(self) -> Loaded:
        """Return the configuration, which never changes."""
        return self._loaded
