"""The result of ``chaosd try``: that of ``attempt --verdict``, with steps that need no daemon."""

from datetime import datetime

from msgspec.structs import replace

from chaosd.cli.output import say, write
from chaosd.cli.requests import Answer
from chaosd.cli.session import Session
from chaosd.cli.verdict import AttemptState, as_verdict, judge_answer
from chaosd.evidence.fixes.fix_list import Fix
from chaosd.evidence.result import KillResult
from chaosd.k8s.meta import WorkloadKey
from chaosd.refusals import real_reasons
from chaosd.text import one_line
from chaosd.tryout.advice import choose_step, describe_fix, list_fixes, tell_refusal


def judge_try(answer: Answer, now: datetime, url_to_add: str | None) -> AttemptState:
    """Decide what an attempt has shown, once it was refused or has an intent."""
    request = answer.request
    if answer.intent is None:
        reasons = real_reasons(request.reasons) or request.reasons
        account = tell_refusal(WorkloadKey.parse(request.workload), reasons[0])
        return AttemptState(KillResult.NOT_KILLED, account)
    state = judge_answer(answer, now, has_service_check=True)
    step = choose_step(answer.intent, state.assessment, url_to_add)
    return replace(state, account=replace(state.account, next_step=step), more=())


def print_try(
    session: Session,
    answer: Answer,
    state: AttemptState,
    url: str | None,
    suggested_url: str | None,
) -> None:
    """Print the account and every fix, since nothing is kept to look them up later."""
    fixes = list_fixes(answer.intent, state.assessment)
    if session.json:
        verdict = as_verdict(answer.intent, state)
        # Their steps name annotations that only the daemon reads.
        spots = tuple(replace(spot, step=None) for spot in verdict.blind_spots)
        verdict = replace(verdict, blind_spots=spots)
        own = {"verdict": verdict, "url": url, "suggestedUrl": suggested_url, "fixes": fixes}
        session.print_change(answer.document | own)
        return
    cost, step, *warnings = state.account.body
    say(state.account.headline)
    say(f"  {cost}")
    if not fixes:
        say(f"  {step}")
    for fix in fixes:
        _print_fix(fix)
    for warning in warnings:
        say(f"  {warning}")


def _print_fix(fix: Fix) -> None:
    say(f"  {describe_fix(fix)}")
    if fix.remedy and fix.is_yaml:
        for line in fix.remedy.splitlines():
            write(f"    {one_line(line)}")  # wrapping would break the YAML
        say(f"  Why: {fix.seen}")
