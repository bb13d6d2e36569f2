"""The TLS settings of every outgoing connection, and the error message for a rejected certificate.

Python's defaults changed in 3.13, so the same server would be accepted on Debian 12 and rejected on Debian 13, or the
reverse. See docs/decisions/access.md.
"""

from __future__ import annotations

import ssl
from pathlib import Path
from typing import Any

from cluster.message import Message, joined

OLDEST = ssl.TLSVersion.TLSv1_2
# As in curl, any certificate in the trust store ends a chain, and a CA needs no key usage extension.
_FLAGS, _UNWANTED_FLAGS = ssl.VERIFY_X509_PARTIAL_CHAIN, ssl.VERIFY_X509_STRICT

INSTALL_CA = Message(
    "To trust a private CA or a self-signed certificate, copy it to /usr/local/share/ca-certificates/NAME.crt on each "
    "node and run update-ca-certificates."
)
_SEND_CHAIN = Message("Check that the server sends its intermediate certificates.")
_CHECK_DATES = Message("Renew the certificate, or correct this node's clock.")
_CHECK_NAME = Message("Use a name that the certificate lists as a subject alternative name, or reissue it.")
_REPLACE = Message("Replace the server's certificate.")
# OpenSSL's X509_V_ERR codes
NOT_YET_VALID, EXPIRED, SELF_SIGNED, UNKNOWN_ROOT, UNKNOWN_ISSUER, WRONG_NAME, WRONG_ADDRESS = 9, 10, 18, 19, 20, 62, 64


def client_context(
    *, verify: bool = True, authorities: Path | str | None = None, oldest: ssl.TLSVersion = OLDEST
) -> ssl.SSLContext:
    """Verifies the chain and the host name. `authorities` replaces the host's trust store with a file, a directory or
    PEM text. Raises OSError or ValueError if they cannot be loaded."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = max(context.minimum_version, oldest)  # the host's openssl.cnf may require more
    context.verify_flags = (context.verify_flags | _FLAGS) & ~_UNWANTED_FLAGS
    if not verify:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    elif authorities is None:
        context.load_default_certs()
    elif isinstance(authorities, str):
        context.load_verify_locations(cadata=authorities)
    elif authorities.is_dir():
        context.load_verify_locations(capath=authorities)
    else:
        context.load_verify_locations(cafile=authorities)
    return context


def redis_options(url: str) -> dict[str, Any]:
    """The same settings for redis-py, which accepts no context."""
    if not url.startswith("rediss://"):
        return {}
    return {"ssl_include_verify_flags": [_FLAGS], "ssl_exclude_verify_flags": [_UNWANTED_FLAGS]}


def certificate_problem(error: BaseException, host: str, how_to_trust: str = INSTALL_CA) -> Message | None:
    """None unless a rejected certificate caused the error, which libraries may have wrapped in their own."""
    cause: BaseException | None = error
    while cause is not None and not isinstance(cause, ssl.SSLCertVerificationError):
        cause = cause.__cause__ or cause.__context__
    return None if cause is None else untrusted(host, cause.verify_code, cause.verify_message, how_to_trust)


def untrusted(host: str, code: int, reason: str, how_to_trust: str = INSTALL_CA) -> Message:
    fixes = {
        NOT_YET_VALID: _CHECK_DATES,
        EXPIRED: _CHECK_DATES,
        SELF_SIGNED: how_to_trust,
        UNKNOWN_ROOT: how_to_trust,
        UNKNOWN_ISSUER: joined((_SEND_CHAIN, how_to_trust)),
        WRONG_NAME: _CHECK_NAME,
        WRONG_ADDRESS: _CHECK_NAME,
    }
    return Message(
        "The certificate of {host} is not trusted: {reason}. {fix}",
        host=host,
        reason=reason.rstrip("."),
        fix=fixes.get(code, _REPLACE),
    )
