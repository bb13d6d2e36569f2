"""Verifies second factors at sign-in. A realm that requires TOTP accepts only TOTP and recovery codes.

A code is verified inside the change that marks it as used, so two nodes cannot both accept it. A read-only node accepts
only TOTP codes, each once. Legacy TOTP keys in `user.cfg` move to `tfa.cfg` when they are first used.
"""

from __future__ import annotations

import hashlib
import hmac
import json
from collections import deque
from collections.abc import Callable
from typing import Any

from cluster.access import domains, tfa_lines, totp
from cluster.access.domains import Demand
from cluster.access.names import realm_of
from cluster.access.tfa import SecondFactors
from cluster.access.tfa_lines import Entry
from cluster.access.user_cfg import UserConfig
from cluster.errors import NoQuorum, SecondFactorMissing, StoreRefusal, Unauthenticated, Unavailable
from cluster.message import Message
from cluster.node.access import webauthn
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.tickets import TicketKeys

REFUSED = Message("The code is incorrect or has already been used.")
LOCKED = Message("Too many wrong codes: this second factor is locked. Use a recovery code, or ask an administrator.")
CODE_LENGTH_MAX = 8192
STEPS = (0, -1, 1)
USED_MAX = 4096
KEYS_MOVED = "x"  # as Proxmox VE writes it


class FactorCheck:
    def __init__(self, directory: Directory, keys: Callable[[], TicketKeys], now_s: Callable[[], float]) -> None:
        self._directory, self._keys, self._now_s = directory, keys, now_s
        self._used: deque[tuple[str, str, int]] = deque(maxlen=USED_MAX)

    def challenge(self, user: str, origin: str = "") -> str:
        """A partial ticket if a second factor is required, else empty. Raises SecondFactorMissing."""
        factors, demand = self._directory.factors(), self._demand(user)
        kinds = factors.kinds(user)
        if not kinds and demand is None:
            return ""
        has_code = "totp" in kinds or bool(_legacy_keys(self._directory.users(), user, demand))
        offered: dict[str, Any] = {
            "totp": has_code and (demand is None or demand.kind == "oath"),
            "recovery": recovery_left(factors, user),
        }
        host = webauthn.rp_of(origin)
        if demand is None and host in webauthn.hosts(factors, user):
            offered["webauthn"] = webauthn.ask(factors, user, host)
        if not any(offered.values()):
            raise SecondFactorMissing(_missing(user, kinds, demand, webauthn.hosts(factors, user)))
        return self._keys().issue_challenge(user, json.dumps(offered, separators=(",", ":")), self._now_s())

    async def check(self, user: str, partial: str, answer: str) -> None:
        """Raises Unauthenticated."""
        challenge = self._keys().verify_challenge(partial, user, self._now_s())
        kind, _, code = answer.partition(":")
        if len(code) > CODE_LENGTH_MAX:
            raise Unauthenticated(REFUSED)

        def edit(draft: Draft) -> str:
            return self._verify(self._with_legacy_keys(draft, user), user, kind, code, challenge)

        try:
            refusal = await self._directory.change(edit, user=user, door="node")
        except (NoQuorum, Unavailable, StoreRefusal):  # the last one from a full or failing disk
            refusal = self._verify_read_only(user, kind, code, challenge)
        if refusal:
            raise Unauthenticated(refusal)

    def _verify(self, factors: SecondFactors, user: str, kind: str, code: str, challenge: str) -> str:
        """Returns the reason for a refusal, or an empty string. Records the attempt in `factors`."""
        if factors.is_locked(user, kind, self._now_s()):
            return LOCKED
        if self._demand(user) is not None and kind not in ("totp", "recovery"):
            return REFUSED
        if self._is_right(factors, user, kind, code, challenge):
            factors.succeeded(user, kind)
            return ""
        if kind in factors.kinds(user):
            factors.failed(user, kind, self._now_s())
        return REFUSED

    def _verify_read_only(self, user: str, kind: str, code: str, challenge: str) -> str:
        factors = self._with_legacy_keys(self._directory.draft(), user)
        if kind != "totp":
            return REFUSED
        refusal = self._verify(factors, user, kind, code, challenge)
        marks = [
            (user, str(entry.get("id")), int(entry.get("last-step", 0))) for entry in factors.user(user).get(kind, ())
        ]
        if refusal or all(mark in self._used for mark in marks):
            return refusal or REFUSED
        self._used.extend(marks)
        return ""

    def _is_right(self, factors: SecondFactors, user: str, kind: str, code: str, challenge: str) -> bool:
        entries = [entry for each, entry in factors.entries(user) if each == kind and entry.get("enable", True)]
        if kind == "totp":
            return any(totp_is_right(entry, code, self._now_s()) for entry in entries)
        if kind == "recovery":
            return bool(entries) and _use_recovery(factors.own(user)["recovery"], code)
        if kind == "webauthn":
            return webauthn.is_right(factors, user, entries, code, challenge)
        return False

    def _demand(self, user: str) -> Demand | None:
        realm = self._directory.realms().get(realm_of(user))
        return domains.demand(realm) if realm is not None else None

    def _with_legacy_keys(self, draft: Draft, user: str) -> SecondFactors:
        found = _legacy_keys(draft.users, user, self._demand(user))
        if found:
            entries = draft.factors.own(user).setdefault("totp", [])
            kept = {entry.get("entry") for entry in entries}
            tfa_lines.extend(entries, [each for each in found if each not in kept])
            draft.users.users[user].keys = KEYS_MOVED
        return draft.factors


def _legacy_keys(users: UserConfig, user: str, demand: Demand | None) -> list[str]:
    """The TOTP keys in `user.cfg`, which count only if the realm requires TOTP."""
    known = users.users.get(user)
    if known is None or not known.keys or demand is None or demand.kind != "oath":
        return []
    try:
        return tfa_lines.authenticators(user, known.keys, demand.step_s, demand.digits)
    except ValueError:
        return []


def _missing(user: str, kinds: list[str], demand: Demand | None, hosts: set[str]) -> str:
    realm, names = realm_of(user), ", ".join(sorted(hosts) or kinds)
    if demand is not None and demand.kind == "oath":
        return Message(
            "Realm {realm} requires TOTP, which {user} has not set up. Ask an administrator to add it.",
            realm=realm,
            user=user,
        )
    if demand is not None:
        return Message(
            "Realm {realm} requires an unsupported second factor. An administrator can change the realm.", realm=realm
        )
    if hosts:
        return Message(
            "The security keys of {user} work at {names}, and not at this address. Sign in there.",
            user=user,
            names=names,
        )
    return Message(
        "The second factor of {user} cannot be used here ({names}). An administrator can remove it.",
        user=user,
        names=names,
    )


def recovery_left(factors: SecondFactors, user: str) -> list[int]:
    codes = (factors.user(user).get("recovery") or {}).get("entries") or ()
    return [number for number, code in enumerate(codes) if code]


def recovery_hash(secret: str, code: str) -> str:
    return hmac.new(secret.encode(), code.strip().encode("utf-8", "replace"), hashlib.sha256).hexdigest()


def totp_is_right(entry: Entry, code: str, now_s: float) -> bool:
    """Marks the time step as used, so that neither this code nor an older one is accepted again."""
    try:
        authenticator = totp.read_address(str(entry["entry"]))
    except (KeyError, ValueError):
        return False
    if not code.isascii() or not code.isdecimal():
        return False
    for offset in STEPS:
        step = max(int(now_s) // authenticator.step_s + offset, 0)
        right = hmac.compare_digest(authenticator.code(step), code)
        if right and step > int(entry.get("last-step") or 0):
            entry["last-step"] = step
            return True
    return False


def _use_recovery(recovery: Entry, code: str) -> bool:
    wanted = recovery_hash(str(recovery.get("secret")), code)
    for number, kept in enumerate(recovery.get("entries") or ()):
        if kept and hmac.compare_digest(str(kept), wanted):
            recovery["entries"][number] = None
            return True
    return False
