"""Corrects the findings that an earlier release's nightly scan stored."""

from collections.abc import Sequence

from msgspec.structs import replace

from chaosd.findings import Finding, Risks

_PROBE_RULES = ("no-readiness", "same-probes")
"""Their earliest patches could reorder containers, or silently make a hang last longer."""
_HARMED_WORKERS = ("no-readiness", "one-replica")
"""Their earlier patches could probe a closed port, or double a scheduler."""
_RESTARTING_RULES = (*_PROBE_RULES, "fits-nowhere", "image-gone")
"""Their earlier patches could restart a lone store, and those of probes ignored the timeout."""
_ALLOWS_SECOND_POD = frozenset({"replicas", "maxReplicas", "maxReplicaCount"})
"""Earlier patches set these to 2 without a sign that two pods can run at once."""


def upgrade_risks(
    found: Risks, *, has_safe_patches: bool, knows_workers: bool, knows_lone_stores: bool
) -> Risks:
    """Correct the proofs, and withhold the patches whose harm the scan didn't know."""
    harmful = (
        *(() if has_safe_patches else _PROBE_RULES),
        *(() if knows_workers else _HARMED_WORKERS),
        *(() if knows_lone_stores else _RESTARTING_RULES),
    )
    worst = (_without_patch(_with_corrected_proof(finding), harmful) for finding in found.worst)
    return replace(found, worst=tuple(worst))


def _with_corrected_proof(finding: Finding) -> Finding:
    """Earlier releases stored "held in 4 kills" when the pods had only come back."""
    if "held in " not in finding.proof or finding.proof.startswith("survived "):
        return finding
    proof = finding.proof.replace("held in ", "recovered from ")
    return replace(finding, proof=f"{proof}, serving not measured")


def _without_patch(finding: Finding, rules: Sequence[str]) -> Finding:
    """Withhold the fix of a finding of these ``rules``, and any that allows a second pod."""
    doubles = any(_ALLOWS_SECOND_POD.intersection(it.get("spec", ())) for it in finding.change)
    if not (doubles or (finding.rule in rules and finding.change)):
        return finding
    check = f"An older chaosd stored this. For a safe fix, run chaosd risks --rule {finding.rule}."
    return replace(finding, change=(), create=(), check=check)
