"""`nodes/NODE/restic.json`: the IDs of the restic repositories that a node accepts, by location. Pure.

Each node has its own file, because a local path is a different repository on each. A location is stored as a hash,
because it may contain a password. An empty list means that the storage was added and has not been used yet.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import replace

import msgspec

from cluster.storage.definition import REPOSITORY, Storage
from cluster.storage.restic import ACCEPTED


def path_of(node: str) -> str:
    return f"nodes/{node}/restic.json"


def ids_in(data: bytes | None, location: str) -> list[str] | None:
    return _parse(data).get(_key(location))


def updated(data: bytes | None, location: str, ids: Sequence[str]) -> bytes:
    return msgspec.json.encode(_parse(data) | {_key(location): sorted(set(ids))})


def with_ids(storage: Storage, data: bytes | None) -> Storage:
    """Completes a storage for the code that opens its repository."""
    if REPOSITORY not in storage.properties:
        return storage
    ids = ids_in(data, storage.properties[REPOSITORY]) or ()
    return replace(storage, properties={**storage.properties, ACCEPTED: " ".join(ids)})


def _key(location: str) -> str:
    return hashlib.sha256(location.rstrip("/").encode()).hexdigest()


def _parse(data: bytes | None) -> dict[str, list[str]]:
    """The next backup replaces a damaged file."""
    try:
        return msgspec.json.decode(data or b"{}", type=dict[str, list[str]])
    except (msgspec.DecodeError, UnicodeDecodeError):
        return {}
