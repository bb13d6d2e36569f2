"""`priv/sessions.cfg`: the active sessions, and the tickets that were revoked before they expired.

A ticket is identified by its user and the second of its issue. A ticket that is not listed is still valid, because a
read-only node lets users sign in too. Times are Unix timestamps.

No clock decides when a revocation is dropped, because a wrong one would revive the ticket. An expired one is merged
into the user's `ended`, which stays until the signing key of its time has been retired.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, TypedDict

PATH = "priv/sessions.cfg"
PER_USER_MAX = 50
SESSIONS_MAX = 2000


class Entry(TypedDict):
    user: str
    started: int
    address: str
    node: str
    issued: int


@dataclass(slots=True)
class Sessions:
    """Revoked are a user's tickets issued up to the time in `ended`, and those issued at a time in `ended_tickets`.

    `keys` has the ID of the signing key for each entry of `ended`, and `latest` the highest issue time for each key."""

    of: dict[str, Entry] = field(default_factory=dict)
    ended: dict[str, int] = field(default_factory=dict)
    ended_tickets: dict[str, list[int]] = field(default_factory=dict)
    keys: dict[str, str] = field(default_factory=dict)
    latest: dict[str, int] = field(default_factory=dict)

    def begin(self, session_id: str, user: str, issued_s: int, address: str, node: str) -> None:
        self.of[session_id] = {"user": user, "started": issued_s, "address": address, "node": node, "issued": issued_s}
        own = sorted((one["issued"], each) for each, one in self.of.items() if one["user"] == user)
        for _, oldest in own[: max(0, len(own) - PER_USER_MAX)]:
            del self.of[oldest]
        while len(self.of) > SESSIONS_MAX:
            del self.of[min(self.of, key=lambda each: self.of[each]["issued"])]

    def renew(self, user: str, former_s: int, issued_s: int) -> None:
        found = self.find(user, former_s)
        if found is not None:
            self.of[found]["issued"] = issued_s

    def find(self, user: str, issued_s: int) -> str | None:
        """The session whose newest ticket this is."""
        return next((each for each, one in self.of.items() if (one["user"], one["issued"]) == (user, issued_s)), None)

    def end(self, session_id: str) -> bool:
        """Returns whether the session existed."""
        found = self.of.pop(session_id, None)
        if found is None:
            return False
        self.end_ticket(found["user"], found["issued"])
        return True

    def end_ticket(self, user: str, issued_s: int) -> None:
        self.ended_tickets[user] = sorted({*self.ended_tickets.get(user, []), issued_s})
        found = self.find(user, issued_s)
        if found is not None:
            del self.of[found]

    def end_all(self, user: str, now_s: int) -> None:
        """Also covers the tickets that nodes with a later clock have issued."""
        listed = (one["issued"] for one in self.of.values() if one["user"] == user)
        self._end_until(user, max([now_s, *listed, *self.ended_tickets.pop(user, []), *self.latest.values()]))
        self.of = {each: one for each, one in self.of.items() if one["user"] != user}

    def _end_until(self, user: str, at_s: int) -> None:
        """`ended` always increases, which revokes the tickets that are bound to its previous value."""
        self.ended[user] = max(at_s, self.ended.get(user, 0) + 1)

    def is_ended(self, user: str, issued_s: int, bound_s: int | None = None) -> bool:
        """A ticket that is bound to the user's current `ended` was issued after that revocation, whatever its time."""
        if issued_s in self.ended_tickets.get(user, ()):
            return True
        return user in self.ended and issued_s <= self.ended[user] != bound_s

    def prune(self, before_s: int, key_ids: Sequence[str]) -> None:
        """Drops the sessions that have expired at `before_s`, and the revocations of retired keys. `key_ids` are those
        of the valid signing keys, the current one first."""
        current = key_ids[0]
        self.latest = {key: at for key, at in self.latest.items() if key in key_ids}
        self.latest[current] = max([self.latest.get(current, 0), *(one["issued"] for one in self.of.values())])
        self.of = {each: one for each, one in self.of.items() if one["issued"] >= before_s}
        for user, tickets in self.ended_tickets.items():
            if expired := [at for at in tickets if at < before_s]:
                self._end_until(user, max(expired))
        kept = {user: [at for at in tickets if at >= before_s] for user, tickets in self.ended_tickets.items()}
        self.ended_tickets = {user: tickets for user, tickets in kept.items() if tickets}
        keys = {entry: self.keys.get(entry, current) for entry in (f"{user}:{at}" for user, at in self.ended.items())}
        self.keys = {entry: key for entry, key in keys.items() if key in key_ids}
        self.ended = {user: at for user, at in self.ended.items() if f"{user}:{at}" in self.keys}


def parse(data: bytes) -> Sessions:
    """A damaged file reads as empty, so that it cannot lock users out."""
    try:
        content = json.loads(data) if data.strip() else {}
        of = {str(each): _entry(one) for each, one in content.get("sessions", {}).items()}
        ended = {str(user): int(at) for user, at in content.get("ended", {}).items()}
        tickets = {str(user): [int(at) for at in each] for user, each in content.get("tickets", {}).items()}
        keys = {str(entry): str(key) for entry, key in content.get("keys", {}).items()}
        latest = {str(key): int(at) for key, at in content.get("latest", {}).items()}
    except (ValueError, TypeError, AttributeError, KeyError, RecursionError):
        return Sessions()
    return Sessions(of, ended, tickets, keys, latest)


def render(sessions: Sessions) -> bytes:
    content = {
        "sessions": sessions.of,
        "ended": sessions.ended,
        "tickets": sessions.ended_tickets,
        "keys": sessions.keys,
        "latest": sessions.latest,
    }
    return json.dumps(content, separators=(",", ":"), sort_keys=True).encode()


def _entry(one: dict[str, Any]) -> Entry:
    user, address, node = (str(one[key]) for key in ("user", "address", "node"))
    return Entry(user=user, started=int(one["started"]), address=address, node=node, issued=int(one["issued"]))
