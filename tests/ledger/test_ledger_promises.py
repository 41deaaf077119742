"""The ledger's invariants hold for any commands, in any order, from any process."""

from datetime import timedelta

import msgspec
import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from chaosd.config.model import Limits
from chaosd.kill.admission import Conditions, admit
from chaosd.kill.cooldown import gap_reasons
from chaosd.kill.limits import HOUR
from chaosd.ledger import rules
from chaosd.ledger.ledger import Halt, Leader, Ledger, Request, Step, StepState, Verdict
from chaosd.ledger.rules import Change, Refusal, by_leader, prune
from chaosd.ledger.store import decode, encode
from chaosd.schedule.times import intent_id
from tests.ledger.ledgers import NOW, SECOND, action, configuration, intent, policy, used
from tests.ledger.witness import Witness

pytestmark = pytest.mark.slow

POLICIES = {
    "web": policy("web", limits=Limits(2, 4, 2), cooldown=HOUR),
    "api": policy("api", cooldown=timedelta(0)),
    "dry": policy("dry", limits=Limits(2, 4), dry_run=True, cooldown=HOUR),
}
SETTINGS = configuration(*POLICIES.values(), limits=Limits(3, 6, 3))
GAP = timedelta(minutes=30)
WORKLOADS = [f"shop/Deployment/w{number}" for number in range(5)]
FATES = ["open", *["recovered"] * 5, "killed", "notRecovered", "refused", "failed"]


class LedgerMachine(RuleBasedStateMachine):
    """A ledger under commands of leaders old and new, of people, and through its text and back."""

    def __init__(self) -> None:
        super().__init__()
        self.ledger, self.now = Ledger(), NOW
        self.witness = Witness(SETTINGS, GAP)
        self.writers: list[Leader] = []
        self.attempts = 0

    # -------------------------------------------------------------- how commands are given

    def give(self, change: Change) -> bool:
        """Give the leader's command; older leaders are refused it. Whether it was taken."""
        for old in self.writers[:-1]:
            assert isinstance(by_leader(old, change)(self.ledger), Refusal)
        return self.change(by_leader(self.writers[-1], change))

    def change(self, change: Change) -> bool:
        """Give a command, and once more, as after a lost answer. Whether it was taken."""
        before, text = self.ledger, encode(self.ledger)
        outcome = change(before)
        assert encode(before) == text, "a command changed the ledger that it was given"
        if isinstance(outcome, Refusal):
            assert outcome.reasons
            return False
        again = change(outcome)
        assert isinstance(again, Refusal) or again == outcome, "given twice is not given once"
        self.ledger = outcome
        return True

    def an_intent(self, data: st.DataObject) -> str:
        """The id of an intent that is open, mostly, or of one that was."""
        known = list(self.ledger.intents) * 4 + list(self.witness.reserved)[-3:]
        return data.draw(st.sampled_from(known)) if known else "0" * 20

    def step(self, number: int) -> Step:
        return Step(number, intent().victim, self.now, self.now + 9 * SECOND)

    @invariant()
    def every_promise_is_kept(self) -> None:
        self.witness.look(self.ledger)
        self.witness.check_limits()
        assert used(self.ledger, self.now, dry_run=False).concurrent == len(self.witness.at_once())

    # -------------------------------------------------------------- time, leaders, text

    @initialize()
    def begin(self) -> None:
        self.lead("chaosd-0.a1")

    @rule(holder=st.sampled_from(["chaosd-0.a1", "chaosd-0.a2", "chaosd-1.b1"]))
    def lead(self, holder: str) -> None:
        assert self.change(lambda ledger: rules.lead(ledger, holder, self.now))
        writer = self.ledger.leader
        assert writer is not None
        if writer not in self.writers:
            assert all(writer.term > old.term for old in self.writers)
            self.writers.append(writer)
        assert writer == self.writers[-1]

    @rule(minutes=st.sampled_from([1, 10, 29, 30, 31, 59, 60, 61, 300, 1440, 1600]))
    def wait(self, minutes: int) -> None:
        self.now += timedelta(minutes=minutes, seconds=0.5 * (minutes % 2))

    @rule()
    def through_its_text(self) -> None:
        assert decode(encode(self.ledger)) == self.ledger

    # -------------------------------------------------------------- attempts

    @rule(
        attempts=st.lists(
            st.tuples(
                st.sampled_from(sorted(POLICIES)),
                st.sampled_from(WORKLOADS),
                st.sets(st.sampled_from(WORKLOADS), max_size=1),
                st.sampled_from(FATES),
                st.sampled_from([0, 1, 10, 29, 30, 31, 60, 61]),
            ),
            min_size=3,
            max_size=12,
        )
    )
    def attempt(self, attempts: list[tuple[str, str, set[str], str, int]]) -> None:
        """Some attempts, one after the other, and what becomes of most of them."""
        for name, workload, more, fate, minutes in attempts:
            self.attempts += 1
            action_id = action(name, workload, self.now, self.attempts)
            if self.strike(name, workload, action_id, 0, more):
                self.follow(intent_id(action_id), fate)
            self.wait(minutes)

    def follow(self, key: str, fate: str) -> None:
        if fate == "open":
            return
        now = self.now
        state = StepState(fate) if fate in ("refused", "failed") else StepState.KILLED
        settle, finish = rules.settle_step, rules.finish_steps
        self.give(lambda ledger: settle(ledger, key, 1, state, "", now))
        self.give(lambda ledger: finish(ledger, key, now))
        if fate in ("recovered", "notRecovered"):
            self.wait(1)
            verdict, now = Verdict(fate), self.now
            self.give(lambda ledger: rules.record_verdict(ledger, key, verdict, now))

    @precondition(lambda self: self.witness.reserved)
    @rule(data=st.data())
    def attempt_again(self, data: st.DataObject) -> None:
        """The same slot once more, as by another process, at once or late."""
        item = data.draw(st.sampled_from(list(self.witness.reserved.values())))
        late = (self.now - item.reserved_at) // SECOND
        self.strike(item.policy, item.workload, item.action_id, late, set())

    def strike(self, name: str, workload: str, action_id: str, late: int, more: set[str]) -> bool:
        """What the engine does: admit, look whether the workload rests, reserve."""
        item, before, at = POLICIES[name], self.ledger, self.now - late * SECOND
        if admit(Conditions(self.now, before), SETTINGS, item, action_id, at) or gap_reasons(
            before, item, workload, self.now, GAP
        ):
            return False
        wanted = msgspec.structs.replace(
            intent(name, workload, self.now, action_id=action_id, dry_run=item.dry_run),
            steps=(self.step(1),),
            locks=(workload, *sorted(more - {workload})),
        )
        if not self.give(lambda ledger: rules.reserve(ledger, wanted)):
            return False
        self.witness.reserve(before, wanted, self.now)
        self.witness.look(self.ledger)
        return True

    # -------------------------------------------------------------- what becomes of it

    @rule(
        data=st.data(),
        number=st.sampled_from([1, 1, 2]),
        state=st.sampled_from([StepState.KILLED, StepState.REFUSED, StepState.FAILED]),
        fenced=st.booleans(),
    )
    def settle(self, data: st.DataObject, number: int, state: StepState, fenced: bool) -> None:
        """By the leader, or by a person after a fence."""
        key, now = self.an_intent(data), self.now
        if fenced:
            settle = rules.settle_step
            assert self.change(lambda ledger: settle(ledger, key, number, state, "", now))
        else:
            self.give(lambda ledger: rules.settle_step(ledger, key, number, state, "", now))

    @rule(data=st.data())
    def go_on(self, data: st.DataObject) -> None:
        key = self.an_intent(data)
        answer = self.ledger.intents.get(key)
        step = self.step(len(answer.steps) + 1 if answer else 2)
        self.give(lambda ledger: rules.add_step(ledger, key, step))

    @rule(data=st.data())
    def finish(self, data: st.DataObject) -> None:
        key, now = self.an_intent(data), self.now
        self.give(lambda ledger: rules.finish_steps(ledger, key, now))

    @rule(data=st.data(), verdict=st.sampled_from(Verdict))
    def judge(self, data: st.DataObject, verdict: Verdict) -> None:
        key, now = self.an_intent(data), self.now
        was = self.ledger.intents.get(key)
        self.give(lambda ledger: rules.record_verdict(ledger, key, verdict, now))
        if was and verdict is Verdict.NOT_RECOVERED:
            assert key in self.ledger.intents

    @rule(days=st.sampled_from([0, 2]))
    def prune(self, days: int) -> None:
        keep, now = HOUR + timedelta(days=days), self.now
        assert self.give(lambda ledger: prune(ledger, now, keep))

    # -------------------------------------------------------------- people

    @rule(name=st.sampled_from(["", "web"]), times=st.sampled_from([0, 0, 0, 1, 2]))
    def halt(self, name: str, times: int) -> None:
        for who in ("ann", "bob")[:times]:
            self.halt_by(who, name)

    def halt_by(self, who: str, name: str) -> None:
        stop = Halt(who, "why", self.now)
        assert self.change(lambda ledger: rules.halt(ledger, stop, name))
        if not name:
            self.witness.halt = self.witness.halt or stop

    @rule(name=st.sampled_from(["", "web"]))
    def resume(self, name: str) -> None:
        assert self.change(lambda ledger: rules.resume(ledger, name))
        if not name:
            self.witness.halt = None

    @rule(workload=st.sampled_from(WORKLOADS))
    def forgive(self, workload: str) -> None:
        now = self.now
        self.change(lambda ledger: rules.forgive(ledger, workload, "ann", now))

    @rule(number=st.integers(0, 2))
    def wish(self, number: int) -> None:
        at = self.now
        wished = Request(f"request{number}", "web", "ann", at, at + rules.REQUEST_LIFETIME)
        assert self.change(lambda ledger: rules.post_request(ledger, wished))

    @rule()
    def grant(self) -> None:
        """Answer what waits: never what was answered."""
        for request in rules.pending_requests(self.ledger, self.now):
            assert not request.answer
            key = request.id
            assert self.give(
                lambda ledger, key=key: rules.answer_request(ledger, key, "skipped", ())  # type: ignore[misc]
            )
        assert rules.pending_requests(self.ledger, self.now) == ()


LedgerMachine.TestCase.settings = settings(max_examples=100, stateful_step_count=40)
TestLedger = LedgerMachine.TestCase
