"""Knows which volume each forced pending deletion was requested for.

`delete: !key` names only a key, and a volume's name can pass to another volume. So a request stays valid only while
every version of the config file comes from `GuestFiles.change` in this process, and has that volume under that key.
After any other write, or a restart of the daemon, the volume becomes an unused disk instead.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.guests import snapshots
from cluster.guests.config import parse
from cluster.guests.pending import forced_deletions
from cluster.node.guests.config.address_changes import Store
from cluster.replica.entry import Entry


class ForcedDeletions:
    def __init__(self, store: Store) -> None:
        self._store = store
        self._known: dict[int, tuple[Entry, dict[str, str]]] = {}

    def volumes(self, guest_id: int) -> dict[str, str]:
        """The volumes that may be deleted, by key."""
        if guest_id in self._known and self._known[guest_id][0] != self._entry(guest_id):
            del self._known[guest_id]
        return self._known[guest_id][1] if guest_id in self._known else {}

    def note(self, guest_id: int, volumes: Mapping[str, str], written: bytes | None = None) -> None:
        """Record `volumes` for the current version of the file, unless it differs from what was `written`."""
        self._known.pop(guest_id, None)
        if volumes and (entry := self._entry(guest_id)) is not None and written in (None, entry.data):
            config = parse(entry.data or b"")
            forced, disks = forced_deletions(config.pending), snapshots.volumes(config, config.main)
            if valid := {key: volume for key, volume in disks if key in forced and volumes.get(key) == volume}:
                self._known[guest_id] = entry, valid

    def _entry(self, guest_id: int) -> Entry | None:
        guest = self._store.tree.guests.get(guest_id)
        return self._store.tree.entries[guest.inode] if guest else None
