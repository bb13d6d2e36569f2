"""The replicated state: the log, the tree, the electorate and the results of recent requests.

It decides how far the log is committed, applies those entries and replies to their requests. It is independent of views
and phases.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import msgspec

from cluster.errors import StoreRefusal
from cluster.model import Revision
from cluster.replica import electorate as votes
from cluster.replica.effects import Committed, Done, Effect, Outcome, Publish, Refused, Reply, SaveApplied
from cluster.replica.log import Entry, Log
from cluster.replica.messages import Point, VoterSet
from cluster.replica.operations import AnyBody, AnyOperation, Command, ElectorateChange, Write, decode_body
from cluster.replica.proposals import Proposals
from cluster.replica.snapshot import RequestResult, Snapshot
from cluster.replica.tree import Applied, Tree

REMEMBERED_MAX = 100_000
REMEMBERED_MS = 24 * 3600 * 1000
CONFIGURATION = "corosync.conf"

_CHANGE_TAG = ElectorateChange.__name__.encode()

Nodelist = Callable[[bytes], Mapping[int, int]]


@dataclass
class DurableState:
    """The state that a replica loads from disk. A `blank` store is new or was wiped, and has yet to synchronize."""

    uuid: str
    node_id: int
    blank: bool = False
    promised: int = 0
    snapshot: Snapshot = field(default_factory=Snapshot)
    suffix: tuple[Entry, ...] = ()


class StateMachine:
    """The committed state and its log. `nodelist` parses the votes from corosync.conf."""

    def __init__(self, durable: DurableState, nodelist: Nodelist) -> None:
        self.nodelist = nodelist
        self.proposals = Proposals()
        self.adopt(durable.snapshot, durable.suffix)

    def adopt(self, snapshot: Snapshot, suffix: tuple[Entry, ...] = ()) -> None:
        """Replace all state. Raises StoreRefusal, and changes nothing, if the snapshot is inconsistent."""
        self.tree = Tree.from_entries(snapshot.entries, snapshot.version, snapshot.mtime_s, snapshot.writer)
        self.log = Log(snapshot.point, suffix)
        self.electorate: dict[int, int] = dict(snapshot.electorate)
        self.remembered: dict[str, RequestResult] = {r.request_id: r for r in snapshot.remembered}
        # The dict has the same order, but finding its first key is linear in the number of deleted ones.
        self._oldest_first = deque(self.remembered.values())
        self._configured: tuple[int, dict[int, int]] | None = None

    def snapshot(self) -> Snapshot:
        root = self.tree.entries[0]
        return Snapshot(
            self.log.commit, self.tree.version, root.mtime_s, tuple(self.tree.walk()), dict(self.electorate),
            tuple(self.remembered.values()), root.writer,
        )  # fmt: skip

    def is_unapplied_command(self, entry: Entry) -> bool:
        """Whether the entry is a command that has not been applied at any index."""
        body = body_of(entry)
        return isinstance(body, Command) and body.request_id not in self.remembered

    def uncommitted_operations(self) -> list[AnyOperation]:
        """Oldest first. After a crash, some may have been committed: this node finds out only with a quorum."""
        bodies = (body_of(entry) for entry in self.log.suffix)
        return [operation for body in bodies if isinstance(body, Command) for operation in body.operations]

    def uncommitted_writes(self, path: str) -> list[bytes]:
        """The uncommitted contents of a file, newest first."""
        operations = reversed(self.uncommitted_operations())
        return [write.data for write in operations if isinstance(write, Write) and write.path == path]

    def configured_votes(self) -> Mapping[int, int]:
        """Node ID → votes in the committed corosync.conf; the current electorate if there is no such file."""
        entry = self.tree.find(CONFIGURATION)
        if entry is None or entry.data is None:
            return self.electorate
        if self._configured is None or self._configured[0] != entry.content_version:
            self._configured = (entry.content_version, dict(self.nodelist(entry.data)) or dict(self.electorate))
        return self._configured[1]

    def electorates(self) -> tuple[VoterSet, ...]:
        """The committed electorate, followed by the result of each valid uncommitted change."""
        voter_sets = [VoterSet(self.log.commit.index, self.electorate)]
        for entry in self.log.suffix:
            change = change_in(entry, voter_sets[-1].votes)
            if change is not None:
                before = [VoterSet(each.since, each.votes, each.half or change.declared) for each in voter_sets]
                voter_sets = [*before, VoterSet(entry.point.index, change.after)]
        return tuple(voter_sets)

    def index_to_commit(self, flushed: Mapping[int, int]) -> int:
        """The highest index that is on disk on a quorum; `flushed` maps node IDs to their flushed indexes.

        The result stops at the next electorate change, which needs a majority of both the old and the new voters. The
        removal of a lost node needs only half of the old votes, and commits all earlier entries.
        """
        majority_index = min(votes.majority_flushed_index(self.electorate, flushed), self.log.last.index)
        if not self._may_change_electorate():
            return majority_index
        declared = self._lost_node_removal_index(flushed)
        if declared:
            return declared
        for entry in self.log.suffix:
            if entry.point.index > majority_index:
                break
            change = change_in(entry, self.electorate)
            if change is not None:
                holders = [node_id for node_id, index in flushed.items() if index >= entry.point.index]
                return entry.point.index if votes.is_majority(change.after, holders) else entry.point.index - 1
        return majority_index

    def _may_change_electorate(self) -> bool:
        return any(_CHANGE_TAG in entry.body[:24] for entry in self.log.suffix)

    def _lost_node_removal_index(self, flushed: Mapping[int, int]) -> int:
        """The index of the last removal of a lost node if a quorum has stored it, otherwise 0."""
        in_force = self.electorates()
        half_count = sum(each.half for each in in_force)
        since = in_force[half_count].since if half_count else 0
        holders = [node_id for node_id, index in flushed.items() if index >= since]
        return since if half_count and votes.is_quorum(in_force[: half_count + 1], holders) else 0

    def commit(self, flushed: Mapping[int, int], effects: list[Effect], known: Point | None = None) -> None:
        """Apply the entries up to `known`, which another member has committed, and those that a quorum has stored."""
        if not self.log.suffix:
            return
        committed: list[Committed] = []
        if known is not None and known.index > self.log.commit.index and known in self.log.points():
            committed += [self._apply(entry, effects) for entry in self.log.take_committed(known.index)]
        while self.log.suffix and (target := self.index_to_commit(flushed)) > self.log.commit.index:
            committed += [self._apply(entry, effects) for entry in self.log.take_committed(target)]
        if not committed:
            return
        effects.append(SaveApplied(tuple(committed)))
        changed = tuple(each for each in committed if each.applied is not None)
        if changed:
            effects.append(Publish(changed))

    def _apply(self, entry: Entry, effects: list[Effect]) -> Committed:
        body = body_of(entry)
        if isinstance(body, Command):
            return self._apply_command(entry, body, effects)
        change = change_in(entry, self.electorate)
        if change is None:
            return Committed(entry.point, self.tree.version, None)
        self.electorate = dict(change.after)
        return Committed(entry.point, self.tree.version, None, electorate=dict(change.after))

    def _apply_command(self, entry: Entry, command: Command, effects: list[Effect]) -> Committed:
        previous = self.remembered.get(command.request_id)
        if previous is not None:
            self._reply(previous, effects)
            return Committed(entry.point, self.tree.version, None)
        applied: Applied | None = None
        errno, message = 0, ""
        try:
            applied = self.tree.apply(command)
        except StoreRefusal as refusal:
            errno, message = refusal.errno, refusal.message
        point = entry.point
        remembered = RequestResult(command.request_id, point.epoch, point.index, errno, message, command.time_ms)
        self._remember(remembered)
        self._reply(remembered, effects)
        return Committed(
            point, self.tree.version, applied, remembered, None, command.user, command.door, command.node_id,
            command.time_ms,
        )  # fmt: skip

    def _remember(self, result: RequestResult) -> None:
        self.remembered[result.request_id] = result
        self._oldest_first.append(result)
        while True:
            oldest = self._oldest_first[0]
            if len(self.remembered) <= REMEMBERED_MAX and result.time_ms - oldest.time_ms <= REMEMBERED_MS:
                return
            self.remembered.pop(self._oldest_first.popleft().request_id, None)

    def _reply(self, result: RequestResult, effects: list[Effect]) -> None:
        if self.proposals.remove(result.request_id) is not None:
            effects.append(Reply(result.request_id, outcome_of(result)))


def outcome_of(result: RequestResult) -> Outcome:
    revision = Revision(result.epoch, result.index)
    if result.errno:
        return Refused(result.errno, result.message, revision)
    return Done(revision)


def body_of(entry: Entry) -> AnyBody | None:
    """None if the body is malformed. Every node then treats the entry as a no-op."""
    try:
        return decode_body(entry.body)
    except (msgspec.DecodeError, ValueError):
        return None


def change_in(entry: Entry, current: Mapping[int, int]) -> ElectorateChange | None:
    """The entry's electorate change, unless it was proposed for an electorate other than `current`."""
    body = body_of(entry) if _CHANGE_TAG in entry.body[:24] else None  # avoids decoding every command
    return body if isinstance(body, ElectorateChange) and body.before == current and body.after else None
