"""The public SSH keys of the `sshkeys` setting, which a config file holds URL-encoded on one line. Pure."""

from __future__ import annotations

import base64
import binascii
import hashlib
import re
from urllib.parse import quote, unquote

from cluster.message import Message

_KEY = re.compile(r"(?:^|\s)((?:ssh|ecdsa|sk-ssh|sk-ecdsa)-[a-z0-9@.-]+)\s+([A-Za-z0-9+/]+)={0,3}(?:\s|$)")
# How many length-prefixed fields a key has, counting its type (RFC 4253, 5656 and 8709, OpenSSH's PROTOCOL.u2f).
_FIELDS = {"ssh-ed25519": 2, "ssh-rsa": 3, "ssh-dss": 5, "ecdsa-": 3, "sk-ssh-": 3, "sk-ecdsa-": 4}


def encoded(text: str) -> str:
    """For the config file. Clean text that is already encoded stays the same, because API clients compare it."""
    text = text.strip()
    is_encoded = not re.search(r"\s", text)
    plain = unquote(text) if is_encoded else text
    if is_encoded and not re.search("[\ufeff\t\r]", plain):
        return text
    return quote("\n".join(_lines(plain)).strip() + "\n", safe="")


def keys_of(value: str) -> list[str]:
    return [line for line in _lines(unquote(value)) if line]


def check(value: str) -> None:
    """Raises ValueError naming the first line that is not a complete public key."""
    lines = _lines(unquote(value))
    if any("PRIVATE KEY" in line or line.startswith("PuTTY-User-Key-File") for line in lines):
        raise ValueError(Message("has a private key; the public one is in the file that ends in .pub"))
    for number, line in enumerate(lines, 1):
        if not line or line.startswith("#"):
            continue
        key = _KEY.search(line)
        if key is None:
            raise ValueError(
                Message(
                    "must be public SSH keys like ssh-ed25519 AAAA…, one per line; line {number} is not", number=number
                )
            )
        if not _is_complete(key[1], key[2]):
            raise ValueError(
                Message(
                    "has a truncated or damaged key in line {number}; copy the whole key as one line", number=number
                )
            )


def describe(line: str) -> tuple[str, str, str] | None:
    """The type, OpenSSH fingerprint and comment of a public key; None for any other line."""
    key = None if line.startswith("#") else _KEY.search(line)
    if key is None or not _is_complete(key[1], key[2]):
        return None
    digest = hashlib.sha256(base64.b64decode(key[2] + "=" * (-len(key[2]) % 4))).digest()
    return key[1], "SHA256:" + base64.b64encode(digest).decode().rstrip("="), line[key.end() :].strip()


def _lines(text: str) -> list[str]:
    return [line.strip() for line in text.replace("\ufeff", "").replace("\t", " ").splitlines()]


def _is_complete(type_: str, text: str) -> bool:
    try:
        data = base64.b64decode(text + "=" * (-len(text) % 4))
    except binascii.Error:
        return False
    if not data[4:].startswith(type_.encode()):
        return False
    if "-cert-" in type_:  # a certificate also has fields without a length
        return True
    offset = fields = 0
    while offset + 4 <= len(data):
        offset += 4 + int.from_bytes(data[offset : offset + 4])
        fields += 1
    needed = next((count for prefix, count in _FIELDS.items() if type_.startswith(prefix)), 2)
    return offset == len(data) and fields >= needed
