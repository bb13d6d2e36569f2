"""Who may what now: the one place of a node where a caller's rights are asked for, from the committed `user.cfg`.

What the rules are is `cluster/access/permissions.py`, whose answers are kept for as long as the file is the same. Which
request needs what is `needs.py`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cluster.access.names import ROOT, split_token
from cluster.access.permissions import Held, Permissions, is_active
from cluster.access.privileges import CAPABILITIES, CAPABILITY_PATHS, LISTED_PATHS
from cluster.access.user_cfg import UserConfig, kind_of
from cluster.errors import Forbidden, Unauthenticated
from cluster.message import Message


class Rights:
    """`users` gives the parsed `user.cfg` of now, the same object while the file is the same."""

    def __init__(self, users: Callable[[], UserConfig], now_s: Callable[[], float]) -> None:
        self._users, self._now_s = users, now_s
        self._of, self._permissions = UserConfig(), Permissions(UserConfig())

    def is_active(self, auth_id: str) -> bool:
        return is_active(self._users(), auth_id, self._now_s())

    def held(self, auth_id: str, path: str) -> Held:
        """Privilege → does it hold below. Empty for who is unknown, disabled or expired."""
        if not self.is_active(auth_id):
            return {}
        return self._now().held(auth_id, path)

    def may(self, auth_id: str, path: str, privilege: str) -> bool:
        return privilege in self.held(auth_id, path)

    def groups_of(self, user: str) -> list[str]:
        return self._now().groups_of(user)

    def privileges_of(self, role: str) -> frozenset[str]:
        return self._users().role(role) or frozenset()

    def is_separated(self, auth_id: str) -> bool:
        """Is this a token with rights of its own, less than its user's?"""
        token = self._users().token(auth_id) if "!" in auth_id else None
        return token is not None and token.privsep

    def demand(self, auth_id: str, path: str, *privileges: str, one_is_enough: bool = False) -> None:
        """Raises Forbidden naming path and privileges."""
        held = self.held(auth_id, path)
        found = [each for each in privileges if each in held]
        if len(found) == len(privileges) or (one_is_enough and found):
            return
        raise Forbidden(
            Message(
                "Permission check failed ({path}, {names})",
                path=path,
                names=("|" if one_is_enough else ", ").join(privileges),
            )
        )

    def demand_root(self, auth_id: str) -> None:
        """root@pam itself: none of its tokens. Raises Forbidden."""
        if auth_id != ROOT:
            raise Forbidden(Message("Permission check failed (user != {root})", root=ROOT))

    def demand_active(self, auth_id: str) -> None:
        """Raises Unauthenticated for who is no (longer a) user or token."""
        if not self.is_active(auth_id):
            raise Unauthenticated(f"{split_token(auth_id)[0][:64]} is not a user who may sign in.")

    def everywhere(self, auth_id: str) -> list[dict[str, Any]]:
        """As `Permissions` answers, without the paths on which nothing is held."""
        found: dict[tuple[tuple[str, bool], ...], list[str]] = {}
        for paths in self._now().alike():
            if held := self.held(auth_id, paths[0]):
                found.setdefault(tuple(held.items()), []).extend(paths)
        return [{"paths": paths, "privs": as_flags(dict(held))} for held, paths in found.items()]

    def reasons(self, auth_id: str) -> list[dict[str, Any]]:
        """As `PermissionReasons` answers."""
        rows, now = [], self._now()
        for path in sorted({*LISTED_PATHS, *now.paths()}):
            told = [
                {
                    "path": each.path, "type": kind_of(each.subject), "ugid": each.subject.removeprefix("@"),
                    "roleid": each.role, "propagate": int(each.propagate),
                }
                for each in now.reasons(auth_id, path)
            ]  # fmt: skip
            if held := self.held(auth_id, path):
                rows.append({"path": path, "privs": as_flags(held), "grants": told})
        return rows

    def capabilities(self, auth_id: str) -> dict[str, dict[str, int]]:
        """In the form clients draw their pages by: what somebody holds anywhere, grouped by where it applies."""
        found: dict[str, dict[str, int]] = {group: {} for group in CAPABILITIES}
        for path in {*CAPABILITY_PATHS, *self._now().paths()}:
            top = path.split("/")[1]
            for group in {"": ("dc",), "pool": ("vms", "storage")}.get(top, (top,)):
                if group in found:
                    found[group].update(dict.fromkeys(CAPABILITIES[group] & self.held(auth_id, path).keys(), 1))
        return found

    def _now(self) -> Permissions:
        users = self._users()
        if self._of is not users:
            self._of, self._permissions = users, Permissions(users)
        return self._permissions


def as_flags(held: Held) -> dict[str, int]:
    """1 where it holds below as well, else 0: how clients are told."""
    return {privilege: int(below) for privilege, below in held.items()}
