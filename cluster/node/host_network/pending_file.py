"""Stores the pending changes to this host's network, so that they survive a restart of the daemon."""

from __future__ import annotations

import logging
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import Unavailable
from cluster.membership.workflow.journal import replace_durably
from cluster.network.host.model import Change

log = logging.getLogger(__name__)


class Record(msgspec.Struct):
    """Each change starts from the result of the one before it, and `pending` comes last."""

    applying: list[Change] = []
    pending: Change | None = None

    def restored(self) -> Record:
        """With the changes that were being applied as pending ones."""
        changes = [*self.applying, *([self.pending] if self.pending else [])]
        return Record([], Change(changes[0].before, changes[-1].after) if changes else None)


class PendingFile:
    def __init__(self, path: Path) -> None:
        self._path, self._record = path, Record()
        try:
            self._record = msgspec.json.decode(path.read_bytes(), type=Record).restored()
        except FileNotFoundError:
            pass
        except (OSError, msgspec.DecodeError) as error:
            log.error("%s cannot be read, so the pending network changes are ignored: %s", path, error)

    @property
    def pending(self) -> Change | None:
        return self._record.pending

    def set(self, pending: Change | None) -> None:
        self._save(Record(self._record.applying, pending if pending and pending.names else None))

    def begin(self, change: Change) -> None:
        self._save(Record([*self._record.applying, change], None))

    def end(self, change: Change, succeeded: bool) -> None:
        """A change that has failed is pending again, so that it can be corrected."""
        others = [each for each in self._record.applying if each is not change]
        self._record = Record(others, self._record.pending) if succeeded else self._record.restored()
        try:
            self._save(self._record)
        except Unavailable as error:
            log.error("%s", error.message)

    def _save(self, record: Record) -> None:
        replace_durably(self._path, codec.to_json(record))
        self._record = record
