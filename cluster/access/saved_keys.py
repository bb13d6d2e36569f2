"""Where the store keeps each user's saved SSH public keys."""

from __future__ import annotations

import hashlib

FOLDER = "priv/ssh-keys"


def path_of(user: str) -> str:
    """A hash, because a user ID can be longer than a file name."""
    return f"{FOLDER}/{hashlib.sha256(user.encode()).hexdigest()[:32]}"
