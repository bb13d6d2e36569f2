"""Encrypts and decrypts configuration backups with age (age-encryption.org/v1). Blocking."""

from __future__ import annotations

import re

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT, SYSTEM_PATH, require_program

SUFFIX = ".age"
ENCRYPT_S, DECRYPT_S = 120.0, 600.0  # the user may have to type the key's passphrase
_HEADERS = (b"age-encryption.org/", b"-----BEGIN AGE ENCRYPTED FILE-----")
# Not those of plugins, for which age starts another program.
_RECIPIENT = re.compile(r"age1[02-9ac-hj-np-z]{58}|ssh-(ed25519|rsa) [A-Za-z0-9+/=]+( (?!.*(age1\w{58}|ssh-\w+ )).*)?")


def encrypt(data: bytes, recipients: str) -> bytes:
    """`recipients` are public keys, separated by commas. Raises InvalidInput, Unavailable."""
    keys = [each.strip() for each in recipients.split(",")]
    if not all(map(_RECIPIENT.fullmatch, keys)):  # the error must not quote a pasted private key
        raise InvalidInput(Message("Enter public keys (age1…, ssh-ed25519 or ssh-rsa), separated by commas."))
    return _run("--encrypt", *(f"--recipient={each}" for each in keys), given=data, timeout_s=ENCRYPT_S)


def is_encrypted(path: str) -> bool:
    with open(path, "rb") as file:
        return file.read(64).startswith(_HEADERS)


def decrypt(path: str, identity: str) -> bytes:
    """`identity` is the file with the private key. Raises InvalidInput, Unavailable."""
    return _run("--decrypt", f"--identity={identity}", "--", path, given=b"", timeout_s=DECRYPT_S)


def _run(*arguments: str, given: bytes, timeout_s: float) -> bytes:
    program = require_program("age", SYSTEM_PATH)
    ran = blocking.run(program, *arguments, timeout_s=timeout_s, given=given, environment=SYSTEM_ENVIRONMENT)
    if ran.status:
        reason = ran.stderr.partition("\n")[0].removeprefix("age: error: ")
        raise InvalidInput(Message("{command} failed: {reason}", command="age", reason=reason))
    return ran.output
