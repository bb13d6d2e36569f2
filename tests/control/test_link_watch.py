"""A real TCP connection on the loopback network, of which only one end watches the link."""

import contextlib
import ctypes
import socket
import struct

import pytest

from cluster.control import link_watch
from cluster.control.link_watch import LinkWatch
from cluster.control.relay import listening, tcp_socket
from cluster.node.polling import poll

pytestmark = pytest.mark.slow

SO_ATTACH_FILTER, BPF_RETURN = 26, 6


@pytest.fixture
def ends(monkeypatch):
    """The far end sends keepalives more often than the limit of silence."""
    monkeypatch.setattr(link_watch, "SILENT_S", 2.5)
    with listening("127.0.0.1", 0) as listener, tcp_socket("127.0.0.1") as far:
        far.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
        far.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1)
        far.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 100)
        far.connect(listener.getsockname())
        with listener.accept()[0] as near:
            near.setblocking(False)
            yield near, far


def drop_incoming(connection):
    program = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RETURN, 0, 0, 0))
    connection.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program)))


@pytest.mark.parametrize("data", [b"", b"data"], ids=["idle", "sending"])
async def test_a_link_that_only_delivers_the_keepalives_of_the_peer_is_silent(ends, data):
    near, far = ends
    watch = LinkWatch(near, peer_probes=False)
    drop_incoming(far)
    near.send(data)
    assert await poll(watch.is_silent, 20)


async def test_a_peer_that_stops_reading_is_not_silent(ends):
    near, _far = ends
    watch = LinkWatch(near, peer_probes=False)
    with contextlib.suppress(BlockingIOError):
        while True:
            near.send(bytes(1 << 16))
    assert not await poll(watch.is_silent, 3 * link_watch.SILENT_S)
