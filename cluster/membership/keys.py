"""Where the store keeps the corosync keys that are rotated after a removal."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from cluster.replica.operations import digest_of
from cluster.replica.tree import Tree

KEY, KEY_FORMER = "priv/corosync.key", "priv/corosync.key.former"
KEY_ACTIVE = "priv/corosync.key.active"  # the digest of the key in use
KEY_NEXT = "priv/corosync.key.next"  # the new key, until all nodes have it
KEY_DUE = "priv/corosync.key.due"  # exists while a rotation is due
KEY_OLDER = "priv/corosync.key.older"  # the keys before the former one, newest first, one line of hex each
KEY_REVOKED = "priv/corosync.key.revoked"  # exists if the former key must be deleted when the rotation ends
OLDER_MAX = 8
KEY_BYTES, KEY_BYTES_MIN, KEY_BYTES_MAX = 256, 128, 4096  # corosync accepts 1024 to 32768 bits


def is_rotating(tree: Tree) -> bool:
    """Whether a new key is stored that corosync does not use yet."""
    return bool(tree.read(KEY_NEXT)) or is_activating(tree)


def is_activating(tree: Tree) -> bool:
    """Whether only the reload is left."""
    return is_inactive(tree.read(KEY), tree.read(KEY_ACTIVE))


def is_inactive(key: bytes | None, active_digest: bytes | None) -> bool:
    return key is not None and active_digest != digest_of(key).encode()


def older_keys(data: bytes | None) -> list[bytes]:
    found = []
    for line in (data or b"").splitlines()[:OLDER_MAX]:
        with contextlib.suppress(ValueError):
            found.append(bytes.fromhex(line.decode("ascii")))
    return found


def write_older_keys(keys: Iterable[bytes]) -> bytes:
    return b"".join(key.hex().encode() + b"\n" for key in [*keys][:OLDER_MAX])
