"""A custom certificate for a node's web port: `pveproxy-ssl.pem` and `pveproxy-ssl.key`.

A pair is tested with the web server's own TLS library first, and is never served if that fails.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from OpenSSL import SSL

from cluster.errors import InvalidInput
from cluster.process.descriptors import memory_file
from cluster.replica.tree import Tree

_BLOCK = re.compile(rb"-----BEGIN ([A-Z0-9 ]+)-----.+?-----END \1-----", re.DOTALL)


def certificate_paths(node: str) -> tuple[str, str]:
    return f"nodes/{node}/pveproxy-ssl.pem", f"nodes/{node}/pveproxy-ssl.key"


def given(tree: Tree, node: str) -> tuple[bytes, bytes] | None:
    """The certificate with its chain, and the key; None while one of the two files is missing."""
    certificates, key = map(tree.read, certificate_paths(node))
    return (certificates, key) if certificates is not None and key is not None else None


def blocks(text: bytes, kind: bytes) -> bytes:
    """The PEM blocks whose label ends in `kind`, without any text between them."""
    found = (block[0] for block in _BLOCK.finditer(text.replace(b"\r", b"")) if block[1].endswith(kind))
    return b"".join(block + b"\n" for block in found)


def check(certificates: bytes, key: bytes, now: datetime | None = None) -> None:
    """Raises InvalidInput with the invalid field. With `now`, an expired certificate is invalid."""
    try:
        first, *_ = x509.load_pem_x509_certificates(certificates)
    except ValueError:
        raise _invalid("certificates", "must be a PEM certificate (BEGIN CERTIFICATE)") from None
    try:
        own = serialization.load_pem_private_key(key, password=None)
    except TypeError:
        raise _invalid("key", "is encrypted; remove its passphrase") from None
    except ValueError:
        raise _invalid("key", "must be a PEM private key (BEGIN PRIVATE KEY)") from None
    if own.public_key() != first.public_key():
        raise _invalid("key", "does not match the first certificate of the chain")
    if now is not None and first.not_valid_after_utc <= now:
        raise _invalid("certificates", f"expired on {first.not_valid_after_utc:%Y-%m-%d}")
    try:
        with _as_file(certificates) as chain_path, _as_file(key) as key_path:
            context = SSL.Context(SSL.TLS_SERVER_METHOD)
            context.use_certificate_chain_file(chain_path)
            context.use_privatekey_file(key_path)
            context.check_privatekey()
    except SSL.Error as error:
        reason = str(error.args[0][-1][-1]) if error.args and error.args[0] else "no reason given"
        raise _invalid("certificates", f"cannot be used by the web server: {reason}") from None


def is_usable(certificates: bytes, key: bytes) -> bool:
    try:
        check(certificates, key)
    except InvalidInput:
        return False
    return True


def _invalid(field: str, reason: str) -> InvalidInput:
    return InvalidInput(f"This certificate cannot be served: '{field}' {reason}.", fields={field: reason})


@contextmanager
def _as_file(data: bytes) -> Iterator[str]:
    """A file in memory, so that no key is left on disk."""
    number = memory_file("certificate")
    try:
        with os.fdopen(os.dup(number), "wb") as file:
            file.write(data)
        yield f"/proc/self/fd/{number}"
    finally:
        os.close(number)
