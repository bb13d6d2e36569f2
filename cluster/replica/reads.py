"""The queue of linearizable reads, which `Replica._advance_reads` serves without disk access (Raft's ReadIndex).

A node sends one `Barrier` for all waiting reads, and each member that is still in the epoch responds with `Confirm` and
its flushed index. Once a quorum has responded and this node has committed that far, it has every write that was
acknowledged earlier: any two quorums intersect, and a later epoch needs a promise from one of these members.

A read that arrives during a round waits for the next one, because a round does not cover later writes.
"""

from __future__ import annotations

from dataclasses import dataclass, field

WAITING_MAX = 4096


@dataclass(slots=True)
class Round:
    """One `Barrier`. `confirmed` maps each node that has responded to its flushed index."""

    number: int
    epoch: int
    read_ids: tuple[str, ...]
    confirmed: dict[int, int] = field(default_factory=dict)

    def matches(self, epoch: int, number: int) -> bool:
        return (epoch, number) == (self.epoch, self.number)


class ReadQueue:
    def __init__(self) -> None:
        self.round: Round | None = None
        self._waiting: dict[str, None] = {}  # an ordered set
        self._last_number = 0

    def __bool__(self) -> bool:
        return bool(self._waiting) or self.round is not None

    def accepts(self) -> bool:
        return len(self._waiting) < WAITING_MAX

    def add(self, read_id: str) -> None:
        self._waiting[read_id] = None

    def cancel(self, read_id: str) -> None:
        self._waiting.pop(read_id, None)

    def begin(self, epoch: int) -> Round | None:
        """Start a round for all waiting reads, unless one is in progress."""
        if self.round is not None or not self._waiting:
            return None
        self._last_number += 1
        self.round = Round(self._last_number, epoch, tuple(self._waiting))
        self._waiting.clear()
        return self.round

    def requeue(self) -> None:
        """Cancel the current round, because its epoch has ended. Its reads wait for the next one."""
        if self.round is not None:
            self._waiting = dict.fromkeys((*self.round.read_ids, *self._waiting))
            self.round = None

    def take_all(self) -> tuple[str, ...]:
        self.requeue()
        read_ids, self._waiting = tuple(self._waiting), {}
        return read_ids
