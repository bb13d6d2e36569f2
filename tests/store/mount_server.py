"""Serves a tree at a mount point for `mounted.py`: `python -m tests.store.mount_server PATH`.

It reads one JSON command per line, replies with one line each, and exits at the end of its input. It never accesses its
own mount.
"""

from __future__ import annotations

import asyncio
import json
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cluster.errors import Busy, NoQuorum, OutcomeUnknown
from cluster.node.store.lock_ages import LockWatch
from cluster.replica.effects import Committed
from cluster.replica.messages import Point
from cluster.replica.operations import AnyOperation, Command, Mkdir, Remove, Rename, Touch, Write
from cluster.replica.tree import Tree
from cluster.store.mount import Mount, protocol, read_operations

FAILURES = {
    "no-quorum": NoQuorum("lost"),
    "busy": Busy("too many"),
    "unknown": OutcomeUnknown("nobody can say", "r"),
}


class FakeBackend:
    """Applies proposals to a plain tree, or stalls or fails them on request."""

    node_name = "alpha"

    def __init__(self) -> None:
        self.mount: Mount | None = None
        self.the_tree = Tree(1, 1_700_000_000, 1)
        self.can_write = True
        self.fails = ""
        self.held = asyncio.Event()
        self.held.set()
        self.waiting = 0
        self.proposed: list[tuple[int, list[str]]] = []
        self.now_s = 0.0
        self.locks = LockWatch(lambda: self.now_s)
        self.debug = False
        self.texts = {".version": b'{"starttime": 1}\n', ".members": b"{}\n"}

    def tree(self) -> Tree:
        return self.the_tree

    def writable(self) -> bool:
        return self.can_write

    async def propose(self, operations: Sequence[AnyOperation], uid: int) -> None:
        self.waiting += 1
        await self.held.wait()
        self.waiting -= 1
        if self.fails:
            raise FAILURES[self.fails]
        self.do(operations, node_id=1)
        self.proposed.append((uid, [type(one).__name__ for one in operations]))

    def do(self, operations: Sequence[AnyOperation], node_id: int) -> None:
        applied = self.the_tree.apply(Command("r", node_id, 1_700_000_001_000, "u", "mount", tuple(operations)))
        self.locks.observe(self.the_tree)
        if self.mount is not None:
            self.mount.committed([Committed(Point(1, self.the_tree.version), self.the_tree.version, applied)], False)

    def replace(self, files: dict[str, str], notify: bool) -> None:
        """Replace the tree, as a join does. Without `notify`, the mount finds out at the next commit."""
        self.the_tree = Tree(1, 1_700_000_000, 1)
        for name, text in files.items():
            command = Command("r", 1, 1_700_000_001_000, "u", "mount", (Write(name, text.encode()),))
            self.the_tree.apply(command)
        if self.mount is not None and notify:
            self.mount.committed((), True)

    async def unlock(self, path: str, uid: int) -> bool:
        lock = self.the_tree.find(path)
        if lock is None or not path.startswith("priv/lock/"):
            return False
        if self.locks.has_expired(lock):
            self.do([Remove(path)], 1)
        return True

    def virtual(self, name: str) -> bytes:
        return (b"1\n" if self.debug else b"0\n") if name == ".debug" else self.texts.get(name, b"")

    def set_debug(self, on: bool) -> None:
        self.debug = on


KINDS: dict[str, type[AnyOperation]] = {"mkdir": Mkdir, "remove": Remove, "rename": Rename, "touch": Touch}


class Server:
    def __init__(self, path: Path) -> None:
        self.backend = FakeBackend()
        self.mount = self.backend.mount = Mount(self.backend, path)
        self.requests: Counter[str] = Counter()
        self._count_requests()
        self._delayed: list[tuple[int, bytes | None]] = []

    def _count_requests(self) -> None:
        """Count the kernel's requests by name."""
        fs: Any = self.mount._fs
        for name in ("lookup", "getattr", "open", "read", "flush", "release", "readdir", "write"):
            setattr(fs, name, self._counted(name, getattr(fs, name)))
        is_plain_file = fs.view.is_plain_file

        def count_fast_open(node: int) -> bool:
            plain: bool = is_plain_file(node)
            self.requests.update(["open"] if plain else [])
            return plain

        fs.view.is_plain_file = count_fast_open

    def _counted(self, name: str, method: Any) -> Any:
        def counted(*arguments: Any, **named: Any) -> Any:
            self.requests[name] += 1
            return method(*arguments, **named)

        return counted

    def _delay_invalidations(self, late: bool) -> None:
        """Start queueing invalidations for the `tell` command, or stop and send them all."""
        mount: Any = self.mount
        if late:
            mount._invalidate = lambda node, name=None: self._delayed.append((node, name))
        else:
            vars(mount).pop("_invalidate", None)
            while self._send_delayed():
                pass

    def _send_delayed(self) -> int:
        """Send the oldest delayed invalidation, and return the number that remain."""
        if self._delayed:
            node, name = self._delayed.pop(0)
            notice = protocol.inode_notice(node) if name is None else protocol.entry_notice(node, name)
            assert self.mount._session is not None
            self.mount._session.channel.notify(*notice)
        return len(self._delayed)

    def execute(self, command: str, *arguments: Any) -> Any:
        backend = self.backend
        if command == "write":
            return backend.do([Write(arguments[0], arguments[1].encode("latin-1"))], 2)
        if command in KINDS:
            return backend.do([KINDS[command](*arguments)], 2)
        if command == "read":
            data = backend.the_tree.read(arguments[0])
            return None if data is None else data.decode("latin-1")
        if command == "writable":
            backend.can_write = arguments[0]
            return self.mount.writable_changed()
        if command == "fail":
            backend.fails = arguments[0]
            return None
        if command == "hold":
            return backend.held.clear() if arguments[0] else backend.held.set()
        if command == "waiting":
            return backend.waiting
        if command == "later":
            backend.now_s += arguments[0]
            return None
        if command == "proposed":
            proposed, backend.proposed = backend.proposed, []
            return proposed
        if command == "requests":
            counted = dict(self.requests)
            self.requests.clear()
            return counted
        if command == "replace":
            return backend.replace(*arguments)
        if command == "late":
            return self._delay_invalidations(arguments[0])
        if command == "tell":
            return self._send_delayed()
        if command == "hidden":
            return self.mount.hidden()
        if command == "entries":
            return sorted(backend.the_tree.path_of(entry.inode) for entry in backend.the_tree.walk())
        if command == "virtual":
            backend.texts[arguments[0]] = arguments[1].encode()
            return None
        raise ValueError(command)


async def main(path: Path) -> None:
    read_operations.CACHE_S = 3600  # or a lost invalidation would only delay a test
    server = Server(path)
    await server.mount.start()
    reader = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    print(json.dumps("mounted"), flush=True)
    while line := await reader.readline():
        print(json.dumps(server.execute(*json.loads(line))), flush=True)
    await server.mount.stop()


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
