"""Hash a password for a new guest with crypt(3)."""

from __future__ import annotations

import re
import secrets
import string

from cluster.errors import Unavailable
from cluster.node.access import crypt_library

SALT_CHARACTERS = 16
_LETTERS = string.ascii_letters + string.digits + "./"
# MD5, bcrypt, SHA-256, SHA-512, scrypt and yescrypt
_HASH = re.compile(r"\$(?:1|2a|2b|2y|5|6|7|y|gy)(?:\$[^:]+){2}")


def hashed(password: str) -> str:
    """A value that is already a hash is returned as it is. Raises Unavailable."""
    if _HASH.fullmatch(password):
        return password
    salt = "".join(secrets.choice(_LETTERS) for _ in range(SALT_CHARACTERS))
    try:
        made = crypt_library.hashed(password, f"$6${salt}")
    except OSError:
        raise Unavailable(
            f"The password cannot be hashed: {crypt_library.LIBRARY} is missing. Install libcrypt1."
        ) from None
    if made is None:
        raise Unavailable("The password cannot be hashed.")
    return made
