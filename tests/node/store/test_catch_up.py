"""Fetching history: from a member whose certificate is not the one it announced last, and with a long log."""

from __future__ import annotations

import ssl

import msgspec
import pytest

from cluster.errors import FingerprintMismatch
from cluster.node.store.catch_up import POINTS_NAMED, History, PeerHistories, contact_of, sample_points
from cluster.replica.effects import Fetch
from cluster.replica.messages import Point
from datacenter.peers.views import BODY_BYTES_MAX
from tests.control.tls import certificate, tls_server

WANTED = Point(1, 1, b"x" * 32)


def give(line: ssl.SSLSocket, request: bytes) -> None:
    body = msgspec.msgpack.encode(History(WANTED, None, ()))
    head = f"HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nContent-Length: {len(body)}\r\n\r\n"
    line.sendall(head.encode() + body)


async def test_a_certificate_that_was_changed_since_the_announcement_is_known_from_the_view() -> None:
    _, former = certificate("former")
    with tls_server(give) as source:
        announced, in_the_view = (contact_of(source.address, source.port, one) for one in (former, source.fingerprint))
        histories = PeerHistories(2, lambda: b"key", lambda node_id: announced)
        assert (await histories.fetch(Fetch(7, 1, in_the_view, (), WANTED))).common == WANTED
        with pytest.raises(FingerprintMismatch):
            await histories.fetch(Fetch(7, 1, announced, (), WANTED))
    assert len(source.requests) == 1, "nothing is sent to a stranger"


async def test_the_request_for_a_long_uncommitted_log_fits_the_size_limit() -> None:
    have = tuple(Point(1 << 40, index, b"x" * 32) for index in range(100_000))
    with tls_server(give) as source:
        contact = contact_of(source.address, source.port, source.fingerprint)
        await PeerHistories(2, lambda: b"key", lambda node_id: "").fetch(Fetch(7, 1, contact, have, WANTED))
    assert len(source.requests[0]) < BODY_BYTES_MAX


@pytest.mark.parametrize("count", [0, 1, POINTS_NAMED, POINTS_NAMED + 1, 2 * POINTS_NAMED + 1, 100_000])
def test_the_committed_point_and_the_newest_are_always_named(count: int) -> None:
    have = tuple(Point(1, index) for index in range(count))
    named = sample_points(have)
    assert named[:1] == have[:1] and named[-POINTS_NAMED:] == have[-POINTS_NAMED:]
    assert len(named) <= 2 * POINTS_NAMED and list(named) == sorted(set(named))
