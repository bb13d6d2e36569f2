"""The messages between replicas in the `config` group: a version byte, then a tagged msgpack array.

A later version may append fields, which older nodes ignore. The sender's identity comes from the engine alone.
"""

from __future__ import annotations

import hashlib
from typing import Annotated

import msgspec

from cluster import codec
from cluster.errors import InvalidInput
from cluster.model import Member, RingId

VERSION = 1
FRAGMENT_BYTES = 768 << 10  # the engine's limit is just under 1 MiB
MESSAGE_BYTES_MAX = 4 << 20
HASH_PREFIX_BYTES = 8  # of an entry's hash, in an Ack or a State


# The upper bound leaves room to increment an epoch within SQLite's 64-bit integers.
Natural = Annotated[int, msgspec.Meta(ge=0, le=(1 << 62))]


class Point(msgspec.Struct, array_like=True, frozen=True, order=True):
    """A log position. The hash covers all earlier entries, so equal points imply equal logs up to there."""

    epoch: Natural
    index: Natural
    hash: bytes = b""


class VoterSet(msgspec.Struct, array_like=True, frozen=True):
    """The electorate from log index `since` on. `half` of its votes suffices if a later entry removes a lost node."""

    since: Natural
    votes: dict[Natural, Natural]
    half: bool = False


class Message(msgspec.Struct, array_like=True, tag=True, frozen=True):
    """`view` identifies the sender's view. Receivers ignore the messages of any other view."""

    view: bytes


class State(Message, frozen=True):
    """The sender's log and promise, sent once per view. Its claimed log ends at `last`."""

    uuid: str
    blank: bool
    last: Point
    promised: Natural
    commit: Point
    electorates: Annotated[tuple[VoterSet, ...], msgspec.Meta(min_length=1)]
    contact: str = ""
    hashes: bytes = b""  # the start of each hash from `commit` to `last`
    ordered: Natural = 0  # up to this index, the entries are known to be in the agreed order


class Proceed(Message, frozen=True):
    """The wait for States has timed out: choose from those that were delivered before this message."""


class Promise(Message, frozen=True):
    """The sender has recorded on disk that it will not take part in any earlier epoch."""

    epoch: Natural


class Append(Message, frozen=True):
    """Entries for the log, in order. `bodies` are encoded by operations.py."""

    epoch: Natural
    bodies: tuple[bytes, ...]


class Ack(Message, frozen=True):
    """The sender has flushed its log up to `index`. `hash` is a prefix of that entry's hash."""

    epoch: Natural
    index: Natural
    hash: bytes = b""


class Barrier(Message, frozen=True):
    """Requests a `Confirm` from every member, for the sender's read round `number`."""

    epoch: Natural
    number: Natural


class Confirm(Message, frozen=True):
    """The response to a `Barrier` of node `node_id`: the sender is still in `epoch` and has flushed up to `index`."""

    epoch: Natural
    node_id: Natural
    number: Natural
    index: Natural


class Resync(Message, tag="StartAgain", frozen=True):
    """Node `node_id` is too far behind. It must rejoin the group and fetch the missing entries."""

    epoch: Natural
    node_id: Natural


class NodeLost(Message, tag="Gone", frozen=True):
    """An administrator has declared node `node_id` permanently lost, so half of the votes may remove it."""

    node_id: Natural


class Fragment(Message, tag="Part", frozen=True):
    """Part of a message that exceeds the engine's limit. A sender's fragments are delivered in order."""

    data: bytes
    last: bool


AnyMessage = State | Proceed | Promise | Append | Ack | Barrier | Confirm | Resync | NodeLost | Fragment

_encoder = msgspec.msgpack.Encoder(enc_hook=codec.english)
_decoder: msgspec.msgpack.Decoder[AnyMessage] = msgspec.msgpack.Decoder(AnyMessage)
_VERSION_BYTE = bytes([VERSION])


def encode(message: AnyMessage) -> bytes:
    return _VERSION_BYTE + _encoder.encode(message)


def decode(data: bytes) -> AnyMessage:
    """Raises InvalidInput if the message is malformed or of an unsupported version."""
    if data[:1] != _VERSION_BYTE:
        raise InvalidInput(f"a message of unsupported version {data[:1].hex() or 'none'}")
    try:
        return _decoder.decode(data[1:])
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InvalidInput(f"a malformed message: {error}") from None


def split(message: AnyMessage) -> list[bytes]:
    """Encode a message, in fragments if necessary."""
    whole = encode(message)
    if len(whole) <= FRAGMENT_BYTES:
        return [whole]
    starts = range(0, len(whole), FRAGMENT_BYTES)
    return [
        encode(Fragment(message.view, whole[at : at + FRAGMENT_BYTES], at + FRAGMENT_BYTES >= len(whole)))
        for at in starts
    ]


def view_id(ring: RingId, members: tuple[Member, ...]) -> bytes:
    """A view's ID: equal on all members, and different for any other ring or set of processes."""
    text = f"{ring.sequence}.{ring.representative}:" + ",".join(f"{m.node_id}.{m.pid}" for m in members)
    return hashlib.sha256(text.encode()).digest()[:8]
