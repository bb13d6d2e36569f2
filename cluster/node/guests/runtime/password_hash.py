"""Hash a password for a new guest with crypt(3)."""

from __future__ import annotations

import re
import secrets
import string

from cluster.errors import InvalidInput, Unavailable
from cluster.guests.cloud_init import is_hash
from cluster.message import Message
from cluster.node.access import crypt_library

SALT_CHARACTERS = 16
BYTES_MAX = 511  # CRYPT_MAX_PASSPHRASE_SIZE, without the final NUL
_UNHASHABLE = re.compile(r"[\0\ud800-\udfff]")
_LETTERS = string.ascii_letters + string.digits + "./"


def check_hashable(password: str, field: str) -> None:
    if _UNHASHABLE.search(password) or len(password.encode()) > BYTES_MAX:
        reason = Message("must be at most {size} bytes of UTF-8 text without NUL characters", size=BYTES_MAX)
        raise InvalidInput(Message("The password is invalid."), fields={field: reason})


def hashed(password: str, field: str = "password") -> str:
    """A value that is already a hash is returned as it is. Raises InvalidInput for `field`, and Unavailable."""
    if is_hash(password):
        return password
    check_hashable(password, field)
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
