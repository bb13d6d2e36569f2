"""Registers second factors: TOTP, recovery codes and WebAuthn security keys. `second_factor.py` verifies them.

Registering a security key takes two requests. The challenge travels through the browser, signed for this user.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Callable

from cluster.access import totp
from cluster.access.tfa import DESCRIPTION_LENGTH_MAX, SecondFactors
from cluster.access.tfa_lines import Entry
from cluster.control.session_requests import FactorAdd, FactorMade
from cluster.errors import Conflict, InvalidInput
from cluster.message import Message
from cluster.node.access import second_factor, webauthn
from cluster.node.access.tickets import TicketKeys
from cluster.secret import given

RECOVERY_CODES = 10
ENTRIES_MAX = 20
TOTP_LENGTH_MAX = 1024
SECRET_BYTES_MIN = 14  # 112 bits
REGISTER = "register "


class Enrolment:
    def __init__(self, keys: Callable[[], TicketKeys], now_s: Callable[[], float]) -> None:
        self._keys, self._now_s = keys, now_s

    def add(self, factors: SecondFactors, request: FactorAdd) -> FactorMade:
        """Raises InvalidInput, Conflict, Unauthenticated."""
        if len(request.description) > DESCRIPTION_LENGTH_MAX:
            reason = Message("has more than {count} characters", count=DESCRIPTION_LENGTH_MAX)
            raise InvalidInput(Message("The description is too long."), fields={"description": reason})
        if sum(1 for _ in factors.entries(request.userid)) >= ENTRIES_MAX:
            raise Conflict(Message("A user can have at most {count} second factors.", count=ENTRIES_MAX))
        methods = {"totp": self._authenticator, "recovery": self._recovery, "webauthn": self._security_key}
        if request.type not in methods:
            raise InvalidInput(
                "Unknown second factor type.", fields={"type": Message("must be totp, recovery or webauthn")}
            )
        return methods[request.type](factors, request)

    def _authenticator(self, factors: SecondFactors, request: FactorAdd) -> FactorMade:
        entry = {**self._info(request.description), "entry": _address(given(request.totp))}
        if not second_factor.totp_is_right(entry, given(request.value), self._now_s()):
            reason = Message("the verification code is incorrect")
            raise InvalidInput(Message("The verification code is incorrect."), fields={"value": reason})
        factors.own(request.userid).setdefault("totp", []).append(entry)
        return {"id": entry["id"]}

    def _recovery(self, factors: SecondFactors, request: FactorAdd) -> FactorMade:
        if second_factor.recovery_left(factors, request.userid):
            raise Conflict(Message("{user} has recovery codes. Remove them first.", user=request.userid))
        secret = secrets.token_hex(8)
        codes = ["-".join(secrets.token_hex(2) for _ in range(4)) for _ in range(RECOVERY_CODES)]
        hashed = [second_factor.recovery_hash(secret, code) for code in codes]
        factors.own(request.userid)["recovery"] = {"secret": secret, "entries": hashed, "created": int(self._now_s())}
        return {"id": "recovery", "recovery": codes}

    def _security_key(self, factors: SecondFactors, request: FactorAdd) -> FactorMade:
        user, rp = request.userid, webauthn.rp_of(request.origin)
        known = webauthn.known(factors, user)
        if request.challenge is None:
            options, challenge = webauthn.ask_registration(user, rp, known)
            proof = self._keys().issue_challenge(user, REGISTER + webauthn.encoded(challenge), self._now_s())
            return {"challenge": json.dumps({**json.loads(options), "proof": proof})}
        signed = self._keys().verify_challenge(request.challenge.reveal(), user, self._now_s())
        if not signed.startswith(REGISTER):
            raise InvalidInput("The challenge is invalid.", fields={"challenge": "was not issued for a registration"})
        challenge = webauthn.decoded(signed.removeprefix(REGISTER))
        key = webauthn.registered(given(request.value), challenge, rp, request.origin)
        if key["credential"] in known:
            raise Conflict(Message("This security key is already registered."))
        entry = {**self._info(request.description), "entry": key}
        factors.own(user).setdefault("webauthn", []).append(entry)
        return {"id": entry["id"]}

    def _info(self, description: str) -> Entry:
        created = int(self._now_s())
        return {"id": secrets.token_hex(8), "description": description, "created": created, "enable": True}


def _address(text: str) -> str:
    try:
        is_valid = len(text) <= TOTP_LENGTH_MAX and len(totp.read_address(text).secret) >= SECRET_BYTES_MIN
    except ValueError:
        is_valid = False
    if not is_valid:
        raise InvalidInput("The TOTP URI is invalid.", fields={"totp": "must be otpauth://totp/…?secret=…"})
    return text
