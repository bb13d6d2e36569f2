"""The order of cache invalidations, which must not wait in the kernel for a locked directory."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from cluster.store.mount import protocol as p
from cluster.store.mount.channel import Channel
from cluster.store.mount.invalidation import Invalidator


@dataclass
class FakeKernel:
    invalidator: Invalidator
    device: socket.socket

    def next(self) -> tuple[int, bytes | None]:
        """The next invalidation: a node ID and, for a directory entry, its name."""
        packet = self.device.recv(4096)
        _, code, unique = p.OUT_HEADER.unpack_from(packet)
        assert unique == 0
        if code == p.NOTIFY_INODE:
            return p.INODE_NOTICE.unpack_from(packet, p.OUT_HEADER.size)[0], None
        assert code == p.NOTIFY_ENTRY
        directory, length, _ = p.ENTRY_NOTICE.unpack_from(packet, p.OUT_HEADER.size)
        name = packet[p.OUT_HEADER.size + p.ENTRY_NOTICE.size :]
        assert (len(name), name[-1]) == (length + 1, 0)
        return directory, name[:-1]


@pytest.fixture
def kernel() -> Iterator[FakeKernel]:
    theirs, ours = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    theirs.settimeout(10)
    channel = Channel(ours.detach())
    invalidator = Invalidator(channel)
    invalidator.start()
    yield FakeKernel(invalidator, theirs)
    assert invalidator.stop()
    channel.close()
    theirs.close()


def test_invalidations_are_sent_in_order(kernel: FakeKernel) -> None:
    kernel.invalidator.add(5, b"name")
    kernel.invalidator.add(5)
    kernel.invalidator.add(6)
    assert [kernel.next() for _ in range(3)] == [(5, b"name"), (5, None), (6, None)]


def test_a_held_directory_postpones_only_its_own_invalidations(kernel: FakeKernel) -> None:
    kernel.invalidator.hold((5, 7))
    kernel.invalidator.hold((5,))
    for notice in ((5, b"one"), (6, b"two"), (5, None), (7, b"three"), (8, None)):
        kernel.invalidator.add(*notice)
    assert [kernel.next() for _ in range(3)] == [(6, b"two"), (5, None), (8, None)]
    kernel.invalidator.release((5, 7))
    assert kernel.next() == (7, b"three")
    kernel.invalidator.release((5,))
    assert [kernel.next() for _ in range(2)] == [(5, b"one"), (5, None)]


def test_a_reply_follows_the_earlier_invalidations(kernel: FakeKernel) -> None:
    kernel.invalidator.hold((5,))
    kernel.invalidator.add(5, b"put off")
    kernel.invalidator.add(6)
    kernel.invalidator.reply_after(44, b"done")
    kernel.invalidator.add(7)
    assert kernel.next() == (6, None)
    packet = kernel.device.recv(4096)
    assert (p.OUT_HEADER.unpack_from(packet), packet[p.OUT_HEADER.size :]) == ((20, 0, 44), b"done")
    assert kernel.next() == (7, None)


def test_stopping_sends_replies_and_drops_invalidations(kernel: FakeKernel) -> None:
    kernel.invalidator.stop()
    ending = Invalidator(kernel.invalidator._channel)
    ending.add(6)
    ending.reply_after(44, b"done")
    ending._stopping = True
    ending.start()
    assert p.OUT_HEADER.unpack_from(kernel.device.recv(4096)) == (20, 0, 44)
    assert ending.stop()
