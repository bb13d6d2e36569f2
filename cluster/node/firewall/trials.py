"""Changes on trial: what a file was before lies in `firewall/trials/` until somebody keeps the change.

Each node counts the time by itself, from when it has seen the trial, and then goes by the former text: that takes
neither a quorum nor clocks that agree. A trial whose file was edited by hand since is void.
"""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import quote, unquote

from cluster.access.names import ROOT
from cluster.errors import NotFound, QuireError
from cluster.message import Message
from cluster.node.guests.config.files import Store
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Remove, Write, digest_of

FOLDER = "firewall/trials"
REPORTED_S = 3600  # how long a revert is reported
_HEAD = re.compile(rb"# ([0-9]{1,4}) s until ([0-9]{1,12}) for ([0-9a-f]{40})\n")


@dataclass(frozen=True, slots=True)
class Trial:
    """`digest` is of the text that is tried, `record` of what notes the trial."""

    lasts_s: int
    until_s: int
    digest: str
    before: bytes
    record: str


class Trials:
    def __init__(self, store: Store, monotonic_s: Callable[[], float]) -> None:
        self._store, self._monotonic_s = store, monotonic_s
        self._seen: dict[str, tuple[str, float]] = {}
        self._pending: dict[str, Trial] = {}
        self._reverted: dict[str, tuple[int, bytes]] = {}  # when, and to which text

    def all(self) -> dict[str, Trial]:
        """By the path of the file."""
        pending = {path: trial for path in self._noted() if (trial := self.of(path))}
        self._track(pending)
        return pending

    def reverted(self) -> dict[str, int]:
        """By path, when a change was reverted, until the file changes again."""
        self.all()
        return {path: time_s for path, (time_s, _text) in self._reverted.items()}

    def _track(self, pending: dict[str, Trial]) -> None:
        """Any node may revert, and leaves no record. The sign is a trial that has ended with its former text back."""
        now_s = int(time.time())
        for path, trial in self._pending.items():
            if path not in pending and digest_of(trial.before) != trial.digest:
                self._reverted[path] = now_s, trial.before
        self._pending = pending
        self._reverted = {
            path: (time_s, text)
            for path, (time_s, text) in self._reverted.items()
            if now_s - time_s < REPORTED_S and self._store.tree.read(path) == text
        }

    def of(self, path: str) -> Trial | None:
        data = self._store.tree.read(_record(path)) or b""
        head = _HEAD.match(data)
        if head is None or head[3].decode() != digest_of(self._store.tree.read(path) or b""):
            return None
        return Trial(int(head[1]), int(head[2]), head[3].decode(), data[head.end() :], digest_of(data))

    def is_over(self, path: str, trial: Trial) -> bool:
        if self._seen.get(path, ("",))[0] != trial.record:
            self._seen[path] = (trial.record, self._monotonic_s())
        return self._monotonic_s() - self._seen[path][1] >= trial.lasts_s

    def text(self, path: str) -> bytes:
        """That holds now."""
        trial = self.of(path)
        return trial.before if trial and self.is_over(path, trial) else self._store.tree.read(path) or b""

    def beginning(self, path: str, data: bytes, lasts_s: int) -> list[AnyOperation]:
        """A further change joins the trial that runs, and gives it its time anew."""
        trial = self.of(path)
        head = f"# {lasts_s} s until {int(time.time()) + lasts_s} for {digest_of(data)}\n".encode()
        noting: list[AnyOperation] = [
            Mkdir(FOLDER, parents=True),
            Write(_record(path), head + (trial.before if trial else self.text(path))),
        ]
        return [Expect(_record(path), trial.record), *noting] if trial else noting

    async def end(self, path: str, user: str, *, keep: bool) -> None:
        trial = self.of(path)
        if trial is None or (keep and self.is_over(path, trial)):
            raise NotFound(Message("No change is pending confirmation. It was already confirmed or reverted."))
        ending: list[AnyOperation] = [
            Expect(_record(path), trial.record),
            Expect(path, trial.digest),
            Remove(_record(path)),
        ]
        await self._store.propose(ending if keep else [*ending, Write(path, trial.before)], user)

    async def end_overdue(self) -> None:
        for path in self._noted():
            with contextlib.suppress(QuireError):  # another node was quicker, or the next look does it
                if (trial := self.of(path)) is None:
                    void = digest_of(self._store.tree.read(_record(path)) or b"")
                    await self._store.propose([Expect(_record(path), void), Remove(_record(path))], ROOT)
                elif self.is_over(path, trial):
                    await self.end(path, ROOT, keep=False)

    def _noted(self) -> list[str]:
        paths = (unquote(entry.name) for entry in self._store.tree.listing(FOLDER) or ())
        return [path for path in paths if re.fullmatch(r"firewall/\w+\.fw|nodes/[\w-]+/host\.fw", path)]


def _record(path: str) -> str:
    return f"{FOLDER}/{quote(path, safe='')}"
