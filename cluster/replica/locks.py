"""Locks: a directory `priv/lock/<name>` is a lock, held by the node that created it until it is removed.

Only the holder may refresh its time. Its inode is the fencing token, which increases from holder to holder and
survives a refresh. `cluster/node/store/lock_ages.py` decides when a lock has expired; the lock is then removed by an
ordered operation that names the expired version.
"""

from __future__ import annotations

FOLDER = ("priv", "lock")


def is_lock(parts: list[str], *, is_dir: bool) -> bool:
    return is_dir and len(parts) == 3 and tuple(parts[:2]) == FOLDER
