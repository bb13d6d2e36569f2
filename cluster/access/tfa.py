"""`priv/tfa.cfg`: each user's second factors, in Proxmox VE's JSON format. Unknown keys are preserved.

The obsolete u2f and yubico entries are kept and can be removed. An unreadable entry gets the type `unread`, which
blocks that user only. `tfa_lines.py` reads the older format.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from cluster.access import names, tfa_lines
from cluster.access.tfa_lines import UNREAD, Entry
from cluster.errors import InvalidInput, NotFound
from cluster.formats.text import read_text

PATH = "priv/tfa.cfg"
LISTED = ("totp", "webauthn", "u2f", "yubico")
TOTP_FAILURES_MAX = 8
OTHER_FAILURES_MAX = 100
LOCK_S = 3600
DESCRIPTION_LENGTH_MAX = 255
_NAME = re.compile(r'(?<!\\)"([^"\\]+@[^"\\]+)"\s*:\s*')


@dataclass(slots=True)
class SecondFactors:
    content: dict[str, Any] = field(default_factory=dict, repr=False)

    def user(self, name: str) -> Entry:
        """A user's entry, for reading."""
        found = self.content.get("users", {}).get(name)
        return found if isinstance(found, dict) else {}

    def own(self, name: str) -> Entry:
        """A user's entry, for changing; created if it is missing."""
        users: Entry = self.content.setdefault("users", {})
        made: Entry = users.setdefault(name, {})
        return made

    def kinds(self, name: str) -> list[str]:
        """The types of the user's enabled factors."""
        return sorted({kind for kind, entry in self.entries(name) if entry.get("enable", True)})

    def entries(self, name: str) -> Iterator[tuple[str, Entry]]:
        user = self.user(name)
        for kind in LISTED:
            for entry in user.get(kind) or ():
                yield kind, entry
        recovery = user.get("recovery")
        if isinstance(recovery, dict) and any(recovery.get("entries") or ()):
            yield "recovery", {"id": "recovery", "description": "", "created": 0, "enable": True, **recovery}
        if UNREAD in user:
            yield UNREAD, {"id": UNREAD, "description": "could not be read"}

    def find(self, name: str, entry_id: str) -> tuple[str, Entry]:
        for kind, entry in self.entries(name):
            if entry.get("id") == entry_id:
                return kind, entry
        raise NotFound(f"{name} has no second factor {entry_id[:64]}.")

    def remove(self, name: str, entry_id: str) -> None:
        kind, _ = self.find(name, entry_id)
        user = self.own(name)
        if kind in LISTED:
            user[kind] = [entry for entry in user[kind] if entry.get("id") != entry_id]
        else:
            del user[kind]
        if not any(user.get(each) for each in (*LISTED, "recovery", UNREAD)):
            self.forget(name)

    def forget(self, name: str) -> None:
        self.content.get("users", {}).pop(name, None)

    def is_locked(self, name: str, kind: str, now_s: float) -> bool:
        user = self.user(name)
        return (kind == "totp" and bool(user.get("totp-locked"))) or now_s < float(user.get("tfa-locked-until") or 0)

    def unlock(self, name: str) -> bool:
        """Returns whether the user was locked."""
        user = self.user(name)
        found = [key for key in ("totp-locked", "tfa-locked-until", "totp-failures", "tfa-failures") if key in user]
        for key in found:
            del user[key]
        return any(key.endswith(("locked", "until")) for key in found)

    def failed(self, name: str, kind: str, now_s: float) -> None:
        """Counts a wrong code. Too many lock TOTP until it is unlocked, or all factors for an hour."""
        user = self.own(name)
        if kind == "totp":
            user["totp-failures"] = int(user.get("totp-failures") or 0) + 1
            if user["totp-failures"] >= TOTP_FAILURES_MAX:
                user["totp-locked"] = True
        else:
            user["tfa-failures"] = int(user.get("tfa-failures") or 0) + 1
            if user["tfa-failures"] >= OTHER_FAILURES_MAX:
                user["tfa-locked-until"], user["tfa-failures"] = int(now_s) + LOCK_S, 0

    def succeeded(self, name: str, kind: str) -> None:
        user = self.own(name)
        user.pop("totp-failures" if kind == "totp" else "tfa-failures", None)
        if kind == "recovery":  # a recovery code also unlocks TOTP
            user.pop("totp-locked", None)
            user.pop("totp-failures", None)


def parse(data: bytes) -> SecondFactors:
    """Raises InvalidInput for a truncated or unrecognized file: it could hide anyone's second factor."""
    lines = [
        line for line in read_text(data, names.CODE_PAGE).lines if line.strip() and not line.lstrip().startswith("#")
    ]
    text = "\n".join(lines).strip()
    if text[:1] not in ("{", "["):
        return SecondFactors({"users": tfa_lines.read(lines)} if lines else {})
    try:
        content = json.loads(text)
    except (ValueError, RecursionError):
        content = {"users": _salvaged(text)} if text.endswith("}") else None
    users = content.get("users", {}) if isinstance(content, dict) else None
    if not isinstance(users, dict):
        raise InvalidInput(f"{PATH} is truncated or invalid. As root on a node, restore an earlier version of it.")
    for name, part in users.items():
        if not _is_users_part(part):
            users[name] = {UNREAD: part} if part else {}
    return SecondFactors(content)


def render(factors: SecondFactors) -> bytes:
    return json.dumps(factors.content, separators=(",", ":"), ensure_ascii=False).encode("utf-8", "replace")


def _salvaged(text: str) -> Entry:
    """Recovers the readable users from malformed JSON, and keeps the text of the others."""
    found: Entry = {}
    begun = [match for match in _NAME.finditer(text) if names.is_user(match[1])]
    ends = [match.start() for match in begun[1:]] + [len(text)]
    for match, end in zip(begun, ends, strict=True):
        try:
            found[match[1]] = json.JSONDecoder().raw_decode(text, match.end())[0]
        except (ValueError, RecursionError):
            found[match[1]] = {UNREAD: text[match.end() : end]}
    return found


def _is_users_part(part: Any) -> bool:
    if not isinstance(part, dict) or not isinstance(part.get("recovery") or {}, dict):
        return False
    lists = [part.get(kind) or [] for kind in LISTED]
    return all(isinstance(each, list) and all(isinstance(one, dict) for one in each) for each in lists)
