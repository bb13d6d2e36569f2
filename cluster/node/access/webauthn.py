"""Registers and verifies WebAuthn security keys.

The challenge travels in the signed partial ticket, so that any node can verify the response. A key is bound to the host
name at which it was registered, on any port.
"""

from __future__ import annotations

import base64
import json
import secrets
from collections.abc import Sequence
from typing import Any
from urllib.parse import urlsplit

from cluster.access.tfa import SecondFactors
from cluster.access.tfa_lines import Entry
from cluster.errors import InvalidInput
from cluster.message import Message

CHALLENGE_BYTES = 32
TIMEOUT_MS = 60_000


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def decoded(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


def rp_of(origin: str) -> str:
    """The relying party ID: the host in `https://host:port`."""
    return urlsplit(origin).hostname or "localhost"


def known(factors: SecondFactors, user: str) -> list[str]:
    entries = factors.entries(user)
    return [entry["entry"]["credential"] for kind, entry in entries if kind == "webauthn" and _is_ours(entry)]


def hosts(factors: SecondFactors, user: str) -> set[str]:
    """Where the user's keys can be used."""
    return {str(key["rp"]) for key in _keys(factors, user)}


def ask(factors: SecondFactors, user: str, host: str) -> Entry:
    """The argument for navigator.credentials.get() on a page of `host`."""
    keys = [key for key in _keys(factors, user) if key["rp"] == host]
    options = {
        "challenge": encoded(secrets.token_bytes(CHALLENGE_BYTES)),
        "timeout": TIMEOUT_MS,
        "allowCredentials": [{"type": "public-key", "id": key["credential"]} for key in keys],
        "userVerification": "discouraged",
        "rpId": host,
    }
    return {"publicKey": options}


def is_right(factors: SecondFactors, user: str, entries: Sequence[Entry], answer: str, challenge: str) -> bool:
    """`answer` is the browser's credential as JSON. Advances the key's signature counter."""
    from webauthn import verify_authentication_response
    from webauthn.helpers.exceptions import WebAuthnException

    try:
        credential = json.loads(answer)
        expected = decoded(json.loads(challenge)["webauthn"]["publicKey"]["challenge"])
        entry = next(one for one in entries if _is_ours(one) and one["entry"]["credential"] == credential["id"])
        key = entry["entry"]
        used = factors.own(user).setdefault("used-challenges", [])
        if encoded(expected) in used:
            return False
        verified = verify_authentication_response(
            credential=credential,
            expected_challenge=expected,
            expected_rp_id=key["rp"],
            expected_origin=_origin(credential, key),
            credential_public_key=decoded(key["public-key"]),
            credential_current_sign_count=int(key["counter"]),
        )
    except (WebAuthnException, ValueError, KeyError, TypeError, StopIteration, RecursionError):
        return False
    key["counter"] = verified.new_sign_count
    factors.own(user)["used-challenges"] = [*used, encoded(expected)][-16:]
    return True


def ask_registration(user: str, rp: str, known: Sequence[str]) -> tuple[str, bytes]:
    """The argument for navigator.credentials.create() as JSON, and its challenge."""
    from webauthn import generate_registration_options, options_to_json
    from webauthn.helpers.cose import COSEAlgorithmIdentifier as Algorithm
    from webauthn.helpers.structs import (
        AuthenticatorSelectionCriteria,
        PublicKeyCredentialDescriptor,
        UserVerificationRequirement,
    )

    options = generate_registration_options(
        rp_id=rp,
        rp_name="Quire",
        user_name=user,
        # Not the library's default, which prefers ES384: release 0.4.0 cannot verify that.
        supported_pub_key_algs=[Algorithm.EDDSA, Algorithm.ECDSA_SHA_256, Algorithm.RSASSA_PKCS1_v1_5_SHA_256],
        exclude_credentials=[PublicKeyCredentialDescriptor(id=decoded(each)) for each in known],
        authenticator_selection=AuthenticatorSelectionCriteria(
            user_verification=UserVerificationRequirement.DISCOURAGED
        ),
    )
    return json.dumps({"publicKey": json.loads(options_to_json(options))}), options.challenge


def registered(answer: str, challenge: bytes, rp: str, origin: str) -> Entry:
    """The entry to store for a new key. Raises InvalidInput."""
    from webauthn import verify_registration_response
    from webauthn.helpers.exceptions import WebAuthnException

    try:
        verified = verify_registration_response(
            credential=json.loads(answer), expected_challenge=challenge, expected_rp_id=rp, expected_origin=origin
        )
    except (WebAuthnException, ValueError, KeyError, TypeError, RecursionError):
        message = Message("The security key's response is invalid.")
        raise InvalidInput(message, fields={"value": message}) from None
    return {
        "credential": encoded(verified.credential_id),
        "public-key": encoded(verified.credential_public_key),
        "counter": verified.sign_count,
        "rp": rp,
        "origin": origin,
    }


def _keys(factors: SecondFactors, user: str) -> list[Entry]:
    return [
        entry["entry"]
        for kind, entry in factors.entries(user)
        if kind == "webauthn" and entry.get("enable", True) and _is_ours(entry)
    ]


def _origin(credential: Entry, key: Entry) -> str:
    """The expected origin: the response's own if only its port differs from the registered one."""
    origin = str(json.loads(decoded(credential["response"]["clientDataJSON"]))["origin"])
    same = rp_of(origin) == key["rp"] and urlsplit(origin).scheme == urlsplit(key["origin"]).scheme
    return origin if same else str(key["origin"])


def _is_ours(entry: Entry) -> bool:
    """Keys that Proxmox VE registered are preserved, but cannot be used."""
    kept: Any = entry.get("entry")
    return isinstance(kept, dict) and {"credential", "public-key", "rp", "origin", "counter"} <= kept.keys()
