"""Tickets and CSRF tokens, in Proxmox VE's exact format so that its clients work.

Any node can verify what another node issued, because the keys are in the store.
"""

from __future__ import annotations

import base64
import binascii
import contextlib
import hashlib
import hmac
import re
import secrets
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from urllib.parse import unquote

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from cluster.access.names import is_user
from cluster.errors import Unauthenticated, Unavailable
from cluster.message import Message

TICKET_LIFETIME_S = 7200  # from issue on
CLOCK_SKEW_S = 300  # a ticket from a node whose clock is ahead
FORMER_KEY_WINDOW_S = 600  # how long after a join a former ticket can be exchanged
KEY_BITS = 2048
TICKET_LENGTH_MAX = 2048
CHALLENGE_LIFETIME_S = 300  # to enter a second factor
CHALLENGE_LENGTH_MAX = 4096
CONSOLE_LIFETIME_S, CONSOLE_SKEW_S = 40, 20

_TICKET = re.compile(r"(PVE:([^:]+):([0-9A-F]{8}))::([A-Za-z0-9+/]+={0,2})")
_CHALLENGE = re.compile(r"(PVE:!tfa!([^:]+):([0-9A-F]{8}))::([A-Za-z0-9+/]+={0,2})")
_CONSOLE = re.compile(r"(PVEVNC:([0-9A-F]{8}))::([A-Za-z0-9+/]+={0,2})")
_CSRF = re.compile(r"([0-9A-F]{8}):([A-Za-z0-9+/]+)")
_REFUSED = Message("The ticket is invalid or has expired. Sign in again.")
_CONSOLE_REFUSED = Message("The console ticket is invalid or has expired. Open the console again.")
_CSRF_REFUSED = "The CSRF token is missing, expired or for another user. Reload the page and try again."


@dataclass(frozen=True, slots=True)
class Ticket:
    """`bound_s` is the revocation that the signature covers, if any; see `TicketKeys.issue`."""

    user: str
    issued_s: int
    bound_s: int | None = None


class TicketKeys:
    """The signing key pair and the previous public key. A ticket signed with that key after `rotated_s` is forged."""

    def __init__(
        self, private_pem: bytes, public_pem: bytes, old_public_pem: bytes | None = None, rotated_s: float | None = None
    ) -> None:
        self._private = _private_key(private_pem)
        self._public = _public_key(public_pem)
        self._old = _public_key(old_public_pem) if old_public_pem else None
        self._rotated_s = rotated_s
        self.ids = [hashlib.sha256(pem).hexdigest()[:8] for pem in (public_pem, old_public_pem) if pem]

    def __repr__(self) -> str:
        return "TicketKeys(***)"

    def issue(self, user: str, now_s: float, ended_s: int | None = None) -> str:
        """`ended_s` is the time up to which the user's tickets are revoked. If the clock is behind it, the signature
        covers it, which proves that this ticket is newer. Raises ValueError for an invalid user name."""
        if not is_user(user):
            raise ValueError("a ticket is issued for name@realm only")
        payload = f"PVE:{user}:{int(now_s):08X}"
        binding = _binding(int(now_s), ended_s)
        return f"{payload}::{self._signature(payload + binding)}"

    def issue_challenge(self, user: str, challenge: str, now_s: float) -> str:
        """A partial ticket: it proves the password, and is only valid for presenting a second factor."""
        escaped = challenge.replace("%", "%25").replace(":", "%3A")
        payload = f"PVE:!tfa!{escaped}:{int(now_s):08X}"
        return f"{payload}::{self._signature(f'{payload}:{user}')}"

    def verify_challenge(self, ticket: str, user: str, now_s: float) -> str:
        """Returns the challenge in this user's partial ticket. Raises Unauthenticated."""
        match = _CHALLENGE.fullmatch(ticket) if len(ticket) <= CHALLENGE_LENGTH_MAX else None
        if match is None:
            raise Unauthenticated(_REFUSED)
        signature, issued_s = _signature_bytes(match[4]), int(match[3], 16)
        payload = f"{match[1]}:{user}".encode()
        keys = [key for key in (self._public, self._old) if key is not None]
        in_time = -CLOCK_SKEW_S <= now_s - issued_s <= CHALLENGE_LIFETIME_S
        if not in_time or not any(_signed(key, signature, payload) for key in keys):
            raise Unauthenticated(_REFUSED)
        return unquote(match[2])

    def issue_console(self, user: str, place: str, now_s: float) -> str:
        """Lets `user` open the console at `place` within 40 seconds, and nothing else."""
        payload = f"PVEVNC:{int(now_s):08X}"
        return f"{payload}::{self._signature(f'{payload}:{user}:{place}')}"

    def verify_console(self, ticket: str, user: str, place: str, now_s: float) -> None:
        """Raises Unauthenticated."""
        match = _CONSOLE.fullmatch(ticket) if len(ticket) <= TICKET_LENGTH_MAX else None
        if match is None or not -CONSOLE_SKEW_S <= now_s - int(match[2], 16) <= CONSOLE_LIFETIME_S:
            raise Unauthenticated(_CONSOLE_REFUSED)
        if not _signed(self._public, _signature_bytes(match[3]), f"{match[1]}:{user}:{place}".encode()):
            raise Unauthenticated(_CONSOLE_REFUSED)

    def _signature(self, payload: str) -> str:
        signature = self._private.sign(payload.encode(), padding.PKCS1v15(), hashes.SHA256())
        return base64.b64encode(signature).decode()

    def verify(self, ticket: str, now_s: float, ended: Mapping[str, int] | None = None) -> Ticket:
        """`ended` has each user's `ended_s`. Raises Unauthenticated, with the same message for every cause."""
        payload, signature, parsed = _parse(ticket)
        if not _in_window(parsed.issued_s, now_s):
            raise Unauthenticated(_REFUSED)
        old_is_valid = self._rotated_s is None or parsed.issued_s <= self._rotated_s + CLOCK_SKEW_S
        keys = [self._public, self._old] if self._old is not None and old_is_valid else [self._public]
        if any(_signed(key, signature, payload) for key in keys):
            return parsed
        ended_s = (ended or {}).get(parsed.user)
        binding = _binding(parsed.issued_s, ended_s)
        if binding and any(_signed(key, signature, payload + binding.encode()) for key in keys):
            return Ticket(parsed.user, parsed.issued_s, ended_s)
        raise Unauthenticated(_REFUSED)


def new_ticket_keys() -> tuple[bytes, bytes]:
    """The private and the public key, as PEM."""
    private = rsa.generate_private_key(public_exponent=65537, key_size=KEY_BITS)
    private_pem = private.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )
    public_pem = private.public_key().public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    return private_pem, public_pem


def new_csrf_key() -> bytes:
    """The content of `pve-www.key`."""
    return base64.b64encode(secrets.token_bytes(48)) + b"\n"


def issue_csrf_token(key: bytes, user: str, now_s: float) -> str:
    stamp = f"{int(now_s):08X}"
    return f"{stamp}:{_csrf_signature(key, stamp, user)}"


def verify_csrf_token(key: bytes, token: str, user: str, now_s: float) -> None:
    """Raises Unauthenticated unless the token was issued to `user` within the last two hours."""
    match = _CSRF.fullmatch(token) if len(token) <= TICKET_LENGTH_MAX else None
    if match is None:
        raise Unauthenticated(_CSRF_REFUSED)
    genuine = hmac.compare_digest(_csrf_signature(key, match[1], user), match[2])
    if not genuine or not _in_window(int(match[1], 16), now_s):
        raise Unauthenticated(_CSRF_REFUSED)


@dataclass(slots=True)
class FormerKeys:
    """Keeps a standalone node's ticket key through a join, so that the browser that started it stays signed in. Call
    `keep` before the join, then `open` if it succeeded or `drop` if it was rolled back."""

    now_s: Callable[[], float]
    _keys: TicketKeys | None = field(default=None, repr=False)
    _open_until_s: float | None = None

    def keep(self, keys: TicketKeys) -> None:
        self._keys, self._open_until_s = keys, None

    def open(self) -> None:
        if self._keys is not None:
            self._open_until_s = self.now_s() + FORMER_KEY_WINDOW_S

    def drop(self) -> None:
        self._keys = self._open_until_s = None

    def user_of(self, ticket: str) -> str:
        """Raises Unauthenticated for an invalid ticket, or outside the time window."""
        if self._open_until_s is not None and self.now_s() > self._open_until_s:
            self.drop()
        if self._keys is None or self._open_until_s is None:
            raise Unauthenticated(_REFUSED)
        return self._keys.verify(ticket, self.now_s()).user


def _binding(issued_s: int, ended_s: int | None) -> str:
    return f":after:{ended_s}" if ended_s is not None and issued_s <= ended_s else ""


def _parse(ticket: str) -> tuple[bytes, bytes, Ticket]:
    """Returns the signed part, the signature and the content. Only canonical base64 is accepted."""
    match = _TICKET.fullmatch(ticket) if len(ticket) <= TICKET_LENGTH_MAX else None
    if match is None or not is_user(match[2]):
        raise Unauthenticated(_REFUSED)
    signature = _signature_bytes(match[4])
    return match[1].encode(), signature, Ticket(match[2], int(match[3], 16))


def _signature_bytes(text: str) -> bytes:
    try:
        signature = base64.b64decode(text, validate=True)
    except binascii.Error:
        raise Unauthenticated(_REFUSED) from None
    if base64.b64encode(signature).decode() != text:
        raise Unauthenticated(_REFUSED)
    return signature


def _in_window(issued_s: float, now_s: float) -> bool:
    return -CLOCK_SKEW_S <= now_s - issued_s <= TICKET_LIFETIME_S


def _signed(key: rsa.RSAPublicKey, signature: bytes, payload: bytes) -> bool:
    try:
        key.verify(signature, payload, padding.PKCS1v15(), hashes.SHA256())
    except InvalidSignature:
        return False
    return True


def _csrf_signature(key: bytes, stamp: str, user: str) -> str:
    secret = _base64_unpadded(hmac.digest(key, b"", hashlib.sha256))
    return _base64_unpadded(hmac.digest(secret.encode(), f"{stamp}:{user}".encode(), hashlib.sha256))


def _base64_unpadded(data: bytes) -> str:
    return base64.b64encode(data).decode().rstrip("=")


def _private_key(pem: bytes) -> rsa.RSAPrivateKey:
    with contextlib.suppress(ValueError, TypeError):
        if isinstance(key := serialization.load_pem_private_key(pem, password=None), rsa.RSAPrivateKey):
            return key
    raise Unavailable("The key that signs tickets (priv/authkey.key) is damaged or is not an RSA key.")


def _public_key(pem: bytes) -> rsa.RSAPublicKey:
    with contextlib.suppress(ValueError):
        if isinstance(key := serialization.load_pem_public_key(pem), rsa.RSAPublicKey):
            return key
    raise Unavailable("The key that verifies tickets (authkey.pub) is damaged or is not an RSA key.")
