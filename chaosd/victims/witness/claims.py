"""Which workloads have a witness that must be asked, and what their owners allow. Pure."""

from collections.abc import Iterable

from msgspec import Struct

from chaosd.k8s.owner_keys import ALLOW_DATA_LOSS, WITNESS, has_consent, read_key
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.ledger.action_state import Role
from chaosd.ledger.ledger import Intent
from chaosd.ledger.witnessed import Baseline, Counters
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.hit import Hit


class Claim(Struct, frozen=True):
    """A workload that says it has a witness, and that an action would hit."""

    workload: str
    is_abrupt: bool
    """Whether its pods get less time to shut down than they ask for."""
    allows_loss: bool
    is_evicted: bool = False


def named_witness(workload: Workload, pods: Iterable[Pod] = ()) -> str | None:
    """The witness that a workload, its pod template or one of these pods of it names."""
    texts = (read_key(obj, WITNESS) for obj in (workload, *pods))
    return next((text for text in texts if text is not None), None)


def claim_of(hit: Hit) -> Claim:
    """The claim of a workload that is known to have a witness."""
    allows_loss = has_consent(hit.workload, ALLOW_DATA_LOSS)
    return Claim(str(hit.workload.key), hit.is_abrupt, allows_loss, hit.is_evicted)


def may_be_primary(role: Role | None) -> bool:
    """Whether a victim that was chosen for this role may be the one that takes writes."""
    return role is None or role.is_leader


def consent_reasons(claim: Claim, role: Role | None, counters: Counters) -> Reasons:
    """A reason if the kill can lose writes at no lag at all, and the owner hasn't allowed that."""
    is_risky = claim.is_abrupt and may_be_primary(role) and counters.synchronous is False
    if not is_risky or claim.allows_loss:
        return ()
    detail = (
        f"{claim.workload} replicates asynchronously, so the sudden loss of a pod that may be its"
        f' primary can lose writes, which needs the annotation {ALLOW_DATA_LOSS}: "true" on the'
        " workload"
    )
    return (Reason(Code.DATA_LOSS_NOT_ALLOWED, detail),)


def recheck_claims(intent: Intent, hits: Iterable[Hit]) -> Reasons:
    """Check right before a step that the intent knows each witness, and still has the consent."""
    reasons: list[Reason] = []
    for hit in hits:
        claim = claim_of(hit)
        baseline = intent.witnesses.get(claim.workload)
        if baseline is None and named_witness(hit.workload, hit.pods) is None:
            continue
        if baseline is None or _is_harsher(claim, baseline):
            detail = f"the witness of {claim.workload} was not asked when the victim was chosen"
            reasons.append(Reason(Code.CHANGED, detail))
        else:
            reasons += consent_reasons(claim, intent.role, baseline.counters)
    return tuple(reasons)


def _is_harsher(claim: Claim, baseline: Baseline) -> bool:
    """Whether a step would be more abrupt than what the witness was asked about."""
    has_come_back = baseline.is_evicted and not claim.is_evicted
    return claim.is_abrupt and (has_come_back or not baseline.is_abrupt)
