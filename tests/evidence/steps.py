"""Which steps the tests of ``explain`` leave to those of results."""

from chaosd.evidence.next_steps import Step

ONLY_AFTER_A_KILL = {
    Step.ADMIT_TO_MESH,
    Step.SEE_REPLICAS,
    Step.REPEAT_FOR_WITNESS,
    Step.NOTICE_HANG,
    Step.FIX_CALLER,
    Step.FIX_REDIAL,
    Step.REPEAT_WITH_CALLERS,
    Step.KILL_LEADER,
    Step.FREEZE_LEADER,
    Step.EVICT_LEADER,
    Step.TOLERATE_LESS,
    Step.OUTLAST_ELECTION,
    Step.AVOID_CACHE,
    Step.OTHER_PATH,
    Step.OTHER_URL,
    Step.REPEAT_AT_DOOR,
}
"""These answer something that went wrong in a kill, and ``explain`` assumes that nothing does."""
