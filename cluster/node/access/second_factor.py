"""Second factors when signing in: what a user is asked for, whether the answer is right, and that none serves twice.

A user is asked for what they have. A realm may ask all its users for an authenticator's code: then nobody of it comes
in by the password alone, and nothing but a recovery code stands for it. Keys that still lie in user.cfg count there;
they move to the other factors when they are first used.

An answer is looked at inside the change that marks it used, so two nodes cannot both accept one. A node that cannot
write accepts codes of an authenticator all the same, each once as far as it knows, and no recovery codes. How factors
are added and removed is `enrolment.py`; the file is `cluster/access/tfa.py`.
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
from cluster.errors import NoQuorum, SecondFactorMissing, Unauthenticated, Unavailable
from cluster.message import Message
from cluster.node.access import webauthn
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.tickets import TicketKeys
from cluster.replica.tree import Tree

REFUSED = Message("The code is incorrect or has already been used.")
LOCKED = "Too many wrong codes: this second factor is locked. Use a recovery code, or ask an administrator."
CODE_LENGTH_MAX = 8192
STEPS = (0, -1, 1)
USED_MAX = 4096
KEYS_MOVED = "x"  # as Proxmox VE writes it


class FactorCheck:
    """`keys` gives the ticket keys of now."""

    def __init__(
        self, directory: Directory, tree: Callable[[], Tree], keys: Callable[[], TicketKeys], now_s: Callable[[], float]
    ) -> None:
        self._directory, self._tree, self._keys, self._now_s = directory, tree, keys, now_s
        self._used: deque[tuple[str, str, int]] = deque(maxlen=USED_MAX)

    def challenge(self, user: str, origin: str = "") -> str:
        """Half a ticket when a second factor is due, else "". `origin` is the site that is signed in to, as
        https://host:port. Raises SecondFactorMissing, InvalidInput for a damaged file."""
        factors, demand = self._directory.factors(), self._demand(user)
        kinds = factors.kinds(user)
        if not kinds and demand is None:
            return ""
        has_code = "totp" in kinds or bool(_old_keys(self._directory.users(), user, demand))
        asked: dict[str, Any] = {
            "totp": has_code and (demand is None or demand.kind == "oath"),
            "recovery": recovery_left(factors, user),
        }
        host = webauthn.rp_of(origin)
        if demand is None and host in webauthn.hosts(factors, user):
            asked["webauthn"] = webauthn.ask(factors, user, host)
        if not any(asked.values()):
            raise SecondFactorMissing(_missing(user, kinds, demand, webauthn.hosts(factors, user)))
        return self._keys().issue_challenge(user, json.dumps(asked, separators=(",", ":")), self._now_s())

    async def check(self, user: str, half: str, answer: str) -> None:
        """Raises Unauthenticated, one sentence for wrong and used, another for locked."""
        challenge = self._keys().verify_challenge(half, user, self._now_s())
        kind, _, code = answer.partition(":")
        if len(code) > CODE_LENGTH_MAX:
            raise Unauthenticated(REFUSED)

        def edit(draft: Draft) -> str:
            return self._judge(self._with_old_keys(draft, user), user, kind, code, challenge)

        try:
            verdict = await self._directory.change(edit, user=user, door="node")
        except (NoQuorum, Unavailable):
            verdict = self._judge_alone(user, kind, code, challenge)
        if verdict:
            raise Unauthenticated(verdict)

    def _judge(self, factors: SecondFactors, user: str, kind: str, code: str, challenge: str) -> str:
        """→ a refusal, or "" where the answer is right; what follows from it is noted in `factors`."""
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

    def _judge_alone(self, user: str, kind: str, code: str, challenge: str) -> str:
        factors = self._with_old_keys(Draft(self._tree()), user)
        if kind != "totp":
            return REFUSED
        verdict = self._judge(factors, user, kind, code, challenge)
        marks = [
            (user, str(entry.get("id")), int(entry.get("last-step", 0))) for entry in factors.user(user).get(kind, ())
        ]
        if verdict or all(mark in self._used for mark in marks):
            return verdict or REFUSED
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

    def _with_old_keys(self, draft: Draft, user: str) -> SecondFactors:
        found = _old_keys(draft.users, user, self._demand(user))
        if found:
            entries = draft.factors.own(user).setdefault("totp", [])
            kept = {entry.get("entry") for entry in entries}
            tfa_lines.extend(entries, [each for each in found if each not in kept])
            draft.users.users[user].keys = KEYS_MOVED
        return draft.factors


def _old_keys(users: UserConfig, user: str, demand: Demand | None) -> list[str]:
    """The authenticators among a user's `keys` in user.cfg, which are one's only where the realm says so."""
    known = users.users.get(user)
    if known is None or not known.keys or demand is None or demand.kind != "oath":
        return []
    try:
        return tfa_lines.authenticators(user, known.keys, demand.step_s, demand.digits)
    except ValueError:
        return []


def _missing(user: str, kinds: list[str], demand: Demand | None, hosts: set[str]) -> str:
    if demand is not None and demand.kind == "oath":
        return Message(
            "Realm {user} requires TOTP, which {user2} has not set up. Ask an administrator to add it.",
            user=realm_of(user),
            user2=user,
        )
    if demand is not None:
        return Message(
            "Realm {user} requires an unsupported second factor. An administrator can change the realm.",
            user=realm_of(user),
        )
    if hosts:
        return Message(
            "The security keys of {user} work at {names}, and not at this address. Sign in there.",
            user=user,
            names=", ".join(sorted(hosts)),
        )
    return Message(
        "The second factor of {user} cannot be used here ({names}). An administrator can remove it.",
        user=user,
        names=", ".join(kinds),
    )


def recovery_left(factors: SecondFactors, user: str) -> list[int]:
    codes = (factors.user(user).get("recovery") or {}).get("entries") or ()
    return [number for number, code in enumerate(codes) if code]


def recovery_hash(secret: str, code: str) -> str:
    return hmac.new(secret.encode(), code.strip().encode("utf-8", "replace"), hashlib.sha256).hexdigest()


def totp_is_right(entry: Entry, code: str, now_s: float) -> bool:
    """Marks the step of time as used: a code is good once, and no older one after it."""
    try:
        authenticator = totp.read_address(str(entry["entry"]))
    except (KeyError, ValueError):
        return False
    if not code.isascii() or not code.isdecimal():
        return False
    for offset in STEPS:
        step = int(now_s) // authenticator.step_s + offset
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
