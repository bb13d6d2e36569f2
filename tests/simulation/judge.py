"""Observes a simulation and checks each of `properties/` at the relevant events.

It trusts no replica: it compares commits across nodes by hash, and acknowledgements with the disks' content.
"""

from __future__ import annotations

import errno
from collections import Counter
from typing import TYPE_CHECKING

from cluster.model import Member
from cluster.replica.effects import Committed, Done, Outcome, PromiseRecord, Record, Refused
from cluster.replica.messages import Point
from cluster.replica.replica import Phase
from cluster.replica.sync import FORKED
from tests.history.check import Verdict
from tests.history.check import judge as judge_history
from tests.simulation.properties import always, sometimes
from tests.simulation.properties.at_rest import AT_REST
from tests.simulation.properties.eventually import EVENTUALLY

if TYPE_CHECKING:
    from tests.simulation.process import Process
    from tests.simulation.requests import Request
    from tests.simulation.world import World

AT_COMMITS = (
    always.a1_committed_prefixes_agree,
    always.a3_committed_epochs_never_fall, always.a7_only_members_make_a_majority,
    always.a8_another_cluster_changes_nothing, always.a9_a_request_happens_at_most_once,
    always.a10_fencing_tokens_rise,
)  # fmt: skip


class Violation(AssertionError):
    def __init__(self, name: str, violation: str) -> None:
        super().__init__(f"{name.replace('_', ' ')}: {violation}")
        self.name = name


class Judge:
    """Unless `strict`, violations are only recorded, so that clients can observe their effects."""

    def __init__(self, world: World, strict: bool) -> None:
        self.world, self.strict = world, strict
        self.order: dict[int, Point] = {}  # index → committed point
        self.bodies: dict[bytes, bytes] = {}  # hash → body of every entry that was ever handed to a disk
        self.applied_at: dict[str, int] = {}  # request id → index
        self.never: dict[str, str] = {}  # request ID → the failure that its client received
        self.electorate: dict[int, int] = {}
        self.electorate_before: dict[int, dict[int, int]] = {}
        self.ever_configured: set[int] = set()
        self.wiped: set[int] = set()  # may have held what they acknowledged, and lost it
        self.writable: dict[int, bytes] = {}  # epoch → the session it is written in
        self.promised: dict[Member, int] = {}
        self.committed: dict[Member, int] = {}
        self.lock_tokens: dict[str, tuple[int, int]] = {}
        self.tokens: dict[str, int] = {}  # request id → the token it got
        self.history = Verdict()
        self.answers = 0
        self.noted: list[str] = []
        self.coverage: Counter[str] = Counter()

    def saw(self, what: str) -> None:
        self.coverage[what] += 1

    def report(self, name: str, violation: str | None) -> None:
        if violation is None:
            return
        if self.strict:
            raise Violation(name, violation)
        self.noted.append(str(Violation(name, violation)))

    def commit_index(self) -> int:
        """The highest index that any node has committed."""
        return len(self.order)

    # --- always -----------------------------------------------------------------------------------------------------

    def saw_commits(self, process: Process, committed: tuple[Committed, ...]) -> None:
        if self.world.is_foreign(process):
            return
        if self.world.told is not None:
            named = [f"{one.remembered.request_id} at {one.point.index}" for one in committed if one.remembered]
            self.world.tell(f"node {process.member.node_id} commits to {committed[-1].point.index}: {', '.join(named)}")
        for one in committed:
            for check in AT_COMMITS:
                violation = check(self, process, one)
                if violation is not None:
                    self.report(check.__name__, violation)
            if one.electorate is not None and one.point.index == self.commit_index():
                self.electorate = one.electorate
        self.report("a4_a_commit_index_never_goes_back", always.a4_a_commit_index_never_goes_back(self, process))
        self.report("a11_limits_hold", always.a11_limits_hold(self, process))

    def saw_read(self, process: Process) -> None:
        violation = always.a6_what_readers_see_is_a_committed_prefix(self, process)
        self.report("a6_what_readers_see_is_a_committed_prefix", violation)

    def saw_snapshot(self, process: Process) -> None:
        if not self.world.is_foreign(process):
            self.saw_read(process)
            self.saw("snapshot taken")

    def saw_phase(self, process: Process, before: Phase) -> None:
        replica = process.replica
        if self.world.told is not None:
            self.world.tell(f"node {replica.node_id} is {replica.phase.value} {replica.reason}")
        if self.world.is_foreign(process):
            return
        if replica.phase is Phase.ACTIVE:
            violation = always.a2_an_epoch_is_writable_in_one_view(self, process)
            self.report("a2_an_epoch_is_writable_in_one_view", violation)
        self.report("a14_queues_are_bounded", always.a14_queues_are_bounded(self, process))
        self.report("a15_no_content_is_leaked", always.a15_no_content_is_leaked(replica.reason))
        sometimes.on_phase(self, process)

    def saw_persist(self, process: Process, record: Record) -> None:
        if self.world.is_foreign(process):
            return
        self.report("a3_epochs_rise", always.a3_epochs_rise(self, process, record))
        if not isinstance(record, PromiseRecord):
            for entry in record.entries:
                self.bodies[entry.point.hash] = entry.body
        sometimes.on_record(self, record)

    def saw_multicast(self, process: Process, payload: bytes) -> None:
        violation = always.a19_only_a_writable_node_writes(self, process, payload)
        self.report("a19_only_a_writable_node_writes", violation)
        if self.world.clock.events % 64 == 0:
            violation = always.a16_messages_survive_encoding(payload)
            self.report("a16_messages_survive_encoding", violation)

    def saw_answer(self, process: Process, request: Request, outcome: Outcome) -> None:
        self.answers += 1
        if self.world.told is not None:
            self.world.tell(f"node {process.member.node_id} answers {request.request_id} with {outcome}")
        self.saw(f"answered {type(outcome).__name__}")
        violation = always.outcome_matches_log(self, request.request_id, outcome)
        self.report("outcome_matches_log", violation)
        if isinstance(outcome, Done):
            if violation is None:
                point = self.order[outcome.revision.index]
                violation = always.a5_an_answer_is_on_a_majority_of_disks(self, process, request.request_id, point)
                self.report("a5_an_answer_is_on_a_majority_of_disks", violation)
        else:
            if isinstance(outcome, Refused) and outcome.errno == errno.ENOSPC:
                self.saw("S12 limit hit mid-batch")
            self.report("a15_no_content_is_leaked", always.a15_no_content_is_leaked(outcome.message))

    def saw_alarm(self, message: str) -> None:
        self.saw("alarm")
        self.report("a15_no_content_is_leaked", always.a15_no_content_is_leaked(message))

    def saw_given_up(self, request: Request) -> None:
        """The client accepts the failure as final, so the request must never commit."""
        self.never[request.request_id] = f"its client was told {request.outcome}"

    # --- final checks -------------------------------------------------------------------------------------------------

    def check_final_state(self) -> None:
        """Call this after all faults are healed and the cluster has settled."""
        voters = self.world.voters()
        if any(one.blank for one in voters) and all(one.reason == FORKED for one in voters):
            # The contract promises no progress here (C8). The clients' history must still be correct.
            self.saw("a fork that only a wiped disk could resolve")
            self.history = judge_history(self.world.clients.calls)
            assert not (self.history.trusting or self.history.black_box), str(self.history)
            return
        for check in (*EVENTUALLY, *AT_REST):
            self.report(check.__name__, check(self))
