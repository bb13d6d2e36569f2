"""A node's report on its links, and the signed datagram that carries its own and relayed reports."""

from __future__ import annotations

import hmac
from collections.abc import Iterable

import msgspec

from cluster import codec

PURPOSE, MAC_BYTES = b"quire link reports 1\n", 32
UNCOMMITTED = -1  # the `config_version` of a host whose corosync.conf differs from its store's


class Standing(msgspec.Struct, array_like=True, frozen=True):
    """What a node contributes to a majority. `votes` is 0 while its store has failed.

    `config_version` is 0 for release 0.4.0. `is_stable` is false while its corosync does not stay up."""

    votes: int = 1
    ha_guests: int = 0
    guests: int = 0
    is_witness: bool = False
    config_version: int = 0
    is_stable: bool = True
    is_writable: bool = True
    host_version: int = 0  # of the host's corosync.conf


class Report(msgspec.Struct, array_like=True, frozen=True):
    """`unconfirmed` are the peers to which corosync reports no link. `unheard` are those whose probes do not
    arrive either. `heard_on` has a bit for each link on which a peer's probes arrive. `time_ms` grows with every
    report."""

    node_id: int
    time_ms: int
    standing: Standing
    unconfirmed: frozenset[int]
    unheard: frozenset[int]
    is_withdrawn: bool
    heard_on: dict[int, int] = {}


_decoder = msgspec.msgpack.Decoder(list[Report])


def encode(reports: Iterable[Report], key: bytes) -> bytes:
    body = codec.to_msgpack(list(reports))
    return hmac.digest(key, PURPOSE + body, "sha256") + body


def decode(datagram: bytes, key: bytes) -> list[Report]:
    """Returns no reports if the datagram is malformed, or signed with another key."""
    mac, body = datagram[:MAC_BYTES], datagram[MAC_BYTES:]
    if not key or not hmac.compare_digest(mac, hmac.digest(key, PURPOSE + body, "sha256")):
        return []
    try:
        return _decoder.decode(body)
    except msgspec.DecodeError:
        return []
