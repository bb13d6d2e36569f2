"""Records which backup holds this node's store from before a join, so that the join can be undone for a day.

The record is valid while the store belongs to the joined cluster and the backup exists. `removal/leave.py` restores it.
"""

from __future__ import annotations

from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import Conflict, NotFound
from cluster.membership.host import Host
from cluster.membership.workflow.journal import read_record, replace_durably
from cluster.message import Message

UNDO_S = 24 * 3600


class Joined(msgspec.Struct, frozen=True):
    """`guests` have the same ID in the backup, so they may keep running during the undo. Release 0.2.0 did not record
    them."""

    backup: str
    time_s: int
    cluster: str
    uuid: str
    guests: frozenset[int] | None = None

    @property
    def undo_until_s(self) -> int:
        return self.time_s + UNDO_S


class JoinMemory:
    def __init__(self, path: Path, backups: Path) -> None:
        self._path, self._backups = path, backups

    def keep(self, joined: Joined) -> None:
        replace_durably(self._path, codec.to_json(joined))

    def forget(self) -> None:
        self._path.unlink(missing_ok=True)

    async def joined(self, host: Host, now_s: float) -> Joined | None:
        """The join that can still be undone."""
        joined = self._read()
        if joined is None or now_s > joined.undo_until_s or joined.uuid != await host.cluster_uuid():
            return None
        return joined if (self._backups / joined.backup).is_file() else None

    async def to_undo(self, host: Host, now_s: float) -> Joined:
        """Raises NotFound, Conflict, Unavailable."""
        joined = await self.joined(host, now_s)
        if joined is not None:
            if joined.guests is not None and (running := await host.running_machines() - joined.guests):
                ids = ", ".join(map(str, sorted(running)))
                raise Conflict(
                    Message(
                        "Undoing the join would make running guests invisible: {ids}. Shut them down first.", ids=ids
                    )
                )
            return joined
        kept = self._read()
        if kept is None or kept.uuid != await host.cluster_uuid():
            raise NotFound(Message("This node did not join its current cluster, so there is nothing to undo."))
        if now_s > kept.undo_until_s:
            raise Conflict(Message("This node joined more than a day ago. Use Leave cluster instead."))
        raise Conflict(Message("The backup from before the join no longer exists. Use Leave cluster instead."))

    def _read(self) -> Joined | None:
        return read_record(self._path, Joined, "this node's join")
