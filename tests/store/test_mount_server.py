"""The request thread, with a packet socket in place of the FUSE device."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import random
import socket
import threading
from collections.abc import AsyncIterator, Callable, Sequence

import pytest

from cluster.replica.operations import AnyOperation, Command, Mkdir, Write
from cluster.replica.tree import Tree
from cluster.store.mount import protocol as p
from cluster.store.mount.calls import CALLS
from cluster.store.mount.channel import Channel
from cluster.store.mount.invalidation import Invalidator
from cluster.store.mount.operations import StoreFileSystem
from cluster.store.mount.server import RequestServer
from cluster.store.mount.view import View

TIMEOUT_S = 10.0


class FakeBackend:
    """Proposals block until `unblocked` is set, and change nothing."""

    node_name = "alpha"

    def __init__(self) -> None:
        self.unblocked = asyncio.Event()

    def tree(self) -> Tree:
        raise AssertionError("the mount's thread asked for the store's own tree")

    def writable(self) -> bool:
        return True

    async def propose(self, operations: Sequence[AnyOperation], uid: int) -> None:
        await self.unblocked.wait()

    async def unlock(self, path: str, uid: int) -> bool:
        return False

    def virtual(self, name: str) -> bytes:
        return b"{}"

    def set_debug(self, on: bool) -> None:
        pass


class Kernel:
    """Sends requests and receives replies."""

    def __init__(self, device: socket.socket) -> None:
        self.device = device
        self._unique = 0

    def send(self, opcode: int, node: int = 1, body: bytes = b"") -> int:
        self._unique += 2
        header = p.IN_HEADER.pack(p.IN_HEADER.size + len(body), opcode, self._unique, node, 0, 0, 1, 0, 0)
        self.device.send(header + body)
        return self._unique

    def receive(self) -> tuple[int, int, bytes]:
        """The reply's unique ID, errno and body."""
        answer = self.device.recv(1 << 21)
        length, failure, unique = p.OUT_HEADER.unpack_from(answer)
        assert length == len(answer)
        return unique, -failure, answer[p.OUT_HEADER.size :]

    def call(self, opcode: int, node: int = 1, body: bytes = b"") -> tuple[int, bytes]:
        unique = self.send(opcode, node, body)
        whose, failure, said = self.receive()
        assert whose == unique
        return failure, said


@contextlib.asynccontextmanager
async def served() -> AsyncIterator[tuple[Kernel, RequestServer, FakeBackend, int]]:
    """A tree with `folder/file` in it; the last is the kernel's number of the file."""
    tree = Tree(1, 1_700_000_000, 1)
    tree.apply(Command("r", 1, 1_700_000_000_000, "u", "m", (Mkdir("folder"), Write("folder/file", b"content"))))
    view, backend = View(), FakeBackend()
    view.replace(tree)
    view.writable = True
    theirs, ours = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    theirs.settimeout(TIMEOUT_S)
    theirs.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 22)
    channel = Channel(ours.detach())
    invalidator = Invalidator(channel)
    lock = threading.Lock()
    server = RequestServer(channel, StoreFileSystem(backend, view, lock), lock, invalidator)
    server.start()
    invalidator.start()
    entry = tree.find("folder/file")
    assert entry is not None
    try:
        yield Kernel(theirs), server, backend, view.node_of(entry.inode)
    finally:
        server.cancel_deferred()
        assert await asyncio.to_thread(invalidator.stop) and await asyncio.to_thread(server.stop)
        channel.close()
        theirs.close()


def run(scenario: Callable[[Kernel, RequestServer, FakeBackend, int], object]) -> None:
    async def play() -> None:
        async with served() as (kernel, server, backend, file):
            done = scenario(kernel, server, backend, file)
            if asyncio.iscoroutine(done):
                await done

    asyncio.run(play())


def test_reads_do_not_need_the_event_loop() -> None:
    def scenario(
        kernel: Kernel, server: RequestServer, backend: FakeBackend, file: int
    ) -> None:  # the loop waits for this to end
        failure, said = kernel.call(p.OPEN, file, p.OPEN_IN.pack(0, 0))
        assert (failure, p.OPEN_OUT.unpack(said)) == (0, (0, p.KEEP_CACHE | p.NO_FLUSH, 0))
        assert kernel.call(p.READ, file, p.READ_IN.pack(0, 3, 100) + bytes(20)) == (0, b"tent")
        assert kernel.call(p.RELEASE, file, p.HANDLE_IN.pack(0) + bytes(16)) == (0, b"")
        assert kernel.call(p.LOOKUP, 1, b"folder\0")[0] == 0
        assert kernel.call(p.GETATTR, file, p.GETATTR_IN.pack(0, 0, 0))[0] == 0
        assert b"folder" in kernel.call(p.READDIRPLUS, 1, p.READ_IN.pack(0, 0, 8192) + bytes(20))[1]

    run(scenario)


@pytest.mark.parametrize("opcode", [number for number in (*range(60), 4096, 1 << 31) if number not in CALLS])
def test_an_unknown_opcode_fails_with_enosys(opcode: int) -> None:
    def scenario(kernel: Kernel, server: RequestServer, backend: FakeBackend, file: int) -> None:
        assert kernel.call(opcode, file, bytes(64)) == (errno.ENOSYS, b"")

    run(scenario)


def test_malformed_requests_fail_without_stopping_the_server() -> None:
    """Each truncated or random request gets exactly one reply, unless its opcode takes none."""
    chance = random.Random(20)
    silent = (p.FORGET, p.BATCH_FORGET)

    async def scenario(kernel: Kernel, server: RequestServer, backend: FakeBackend, file: int) -> None:
        backend.unblocked.set()
        for _ in range(1500):
            opcode = chance.choice([one for one in CALLS if one not in silent] + [0, 27, 99])
            body = chance.randbytes(chance.choice([0, 1, 7, 8, 16, 40, 41, 88, 120, 300]))
            node = chance.choice([0, 1, 2, file, 1 << 61, (1 << 62) + 3, (1 << 62) + 99, chance.getrandbits(64)])
            failure, said = await asyncio.to_thread(kernel.call, opcode, node, body)
            assert 0 <= failure < 200 and (not said or not failure)
        for opcode in silent:
            kernel.send(opcode, file, chance.randbytes(8))
        node = 1
        for name in (b"folder\0", b"file\0"):  # look up the forgotten nodes again
            failure, said = await asyncio.to_thread(kernel.call, p.LOOKUP, node, name)
            node = p.ENTRY_OUT.unpack_from(said)[0]
        failure, said = await asyncio.to_thread(kernel.call, p.READ, node, p.READ_IN.pack(0, 0, 100) + bytes(20))
        assert (failure, said[:7]) == (0, b"content")

    run(scenario)


def test_deferred_requests_fail_with_eio_at_unmount() -> None:
    async def scenario(kernel: Kernel, server: RequestServer, backend: FakeBackend, file: int) -> None:
        waits = kernel.send(p.MKDIR, 1, p.MKDIR_IN.pack(0, 0) + b"new\0")
        # Requests are handled in order, so this reply proves that the previous one was deferred.
        assert (await asyncio.to_thread(kernel.call, p.GETATTR, file, p.GETATTR_IN.pack(0, 0, 0)))[0] == 0
        server.cancel_deferred()
        assert await asyncio.to_thread(kernel.receive) == (waits, errno.EIO, b"")
        assert await asyncio.to_thread(kernel.call, p.MKDIR, 1, p.MKDIR_IN.pack(0, 0) + b"new\0") == (errno.EIO, b"")

    run(scenario)
