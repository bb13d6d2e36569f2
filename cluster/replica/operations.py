"""The operations on the tree, and the bodies of log entries. The operations of a `Command` are one transaction.

They are encoded as tagged msgpack arrays, so that a later version may append fields.
"""

from __future__ import annotations

import hashlib
from typing import Annotated

import msgspec

# These ranges fit SQLite's integers and file timestamps. A body with other values is malformed.
Natural = Annotated[int, msgspec.Meta(ge=0, le=(1 << 62))]
Time = Annotated[int, msgspec.Meta(ge=-(1 << 52), le=(1 << 52))]


class Operation(msgspec.Struct, array_like=True, tag=True, frozen=True):
    """Base of all operations. Paths are relative, `/`-separated UTF-8 without a leading slash."""


class Write(Operation, frozen=True):
    """Create or replace a file. With `create`, an existing file causes EEXIST."""

    path: str
    data: bytes
    create: bool = False


class Mkdir(Operation, frozen=True):
    """Create a directory. `parents` acts like `mkdir -p`."""

    path: str
    parents: bool = False


class Rename(Operation, frozen=True):
    """Move a file or an empty directory; an existing target file is replaced."""

    source: str
    target: str


class Remove(Operation, frozen=True):
    """Remove a file or an empty directory; `missing_ok` ignores a missing path."""

    path: str
    missing_ok: bool = False


class Touch(Operation, frozen=True):
    """Set the modification time, in seconds since the epoch."""

    path: str
    mtime_s: Time


class Expect(Operation, frozen=True):
    """Refuse the command with ESTALE unless `path` has this SHA-1 digest. An empty digest requires that no file
    exists."""

    path: str
    digest: str


class Expire(Operation, frozen=True):
    """Remove an expired lock. Refused with ESTALE if it was refreshed or replaced after `version`."""

    path: str
    version: Natural


class Holding(Operation, frozen=True):
    """Refuse the command with ESTALE unless the lock still has this fencing token."""

    lock: str
    token: Natural


AnyOperation = Write | Mkdir | Rename | Remove | Touch | Expect | Expire | Holding


class Body(msgspec.Struct, array_like=True, tag=True, frozen=True):
    """Base of all log entry bodies."""


class Command(Body, frozen=True):
    """One user's transaction. `door` is its entry point: mount, api, cli, workflow or page.

    `request_id` deduplicates retries. `time_ms` is the proposer's clock, and never affects the order of commands.
    """

    request_id: str
    node_id: Natural
    time_ms: Time
    user: str
    door: str
    operations: tuple[AnyOperation, ...]


class EpochStart(Body, frozen=True):
    """The first entry of an epoch. Committing it commits everything before it (Raft §5.4.2 has the reason)."""

    epoch: Natural


class ElectorateChange(Body, frozen=True):
    """Replace the electorate. It is a no-op unless `before` is in force at its index.

    `declared` marks the removal of a lost node, for which half of the old votes suffices.
    """

    before: dict[Natural, Natural]
    after: dict[Natural, Natural]
    declared: bool = False


AnyBody = Command | EpochStart | ElectorateChange

_encoder = msgspec.msgpack.Encoder()
_decoder: msgspec.msgpack.Decoder[AnyBody] = msgspec.msgpack.Decoder(AnyBody)


def encode_body(body: AnyBody) -> bytes:
    return _encoder.encode(body)


def decode_body(data: bytes) -> AnyBody:
    """Raises `ValueError` (msgspec.DecodeError is one) on anything malformed."""
    try:
        return _decoder.decode(data)
    except RecursionError:
        raise ValueError("nested too deeply") from None


def may_propose(body: bytes, node_id: int) -> bool:
    """A node may multicast only its own commands and ordinary electorate changes. An epoch's first entries are never
    sent: each member generates them."""
    try:
        decoded = decode_body(body)
    except ValueError:
        return False
    if isinstance(decoded, ElectorateChange):
        return not decoded.declared
    return isinstance(decoded, Command) and decoded.node_id == node_id


def digest_of(data: bytes) -> str:
    """SHA-1 hex, the digest Proxmox VE's clients pass back for compare-and-set."""
    return hashlib.sha1(data, usedforsecurity=False).hexdigest()
