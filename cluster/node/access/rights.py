"""Answers permission queries from the committed `user.cfg`. The rules are in `cluster/access/permissions.py`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import partial

from cluster.access.names import ROOT, split_token
from cluster.access.permissions import Held, Permissions, is_active
from cluster.access.privileges import CAPABILITIES, CAPABILITY_PATHS, LISTED_PATHS
from cluster.access.user_cfg import UserConfig, kind_of
from cluster.control.access_requests import AclRow, Flag, PathPrivileges, Privileges, ReasonRow, flag
from cluster.errors import Forbidden, Unauthenticated
from cluster.message import Message


class Rights:
    """`users` returns the parsed `user.cfg`: the same object for as long as the file is unchanged."""

    def __init__(self, users: Callable[[], UserConfig], now_s: Callable[[], float]) -> None:
        self._users, self._now_s = users, now_s
        self._of, self._permissions = UserConfig(), Permissions(UserConfig())

    def is_active(self, auth_id: str) -> bool:
        return is_active(self._users(), auth_id, self._now_s())

    def held(self, auth_id: str, path: str) -> Held:
        """Maps each privilege to whether it propagates. Empty for an unknown, disabled or expired user."""
        if not self.is_active(auth_id):
            return {}
        return self._rules().held(auth_id, path)

    def of(self, auth_id: str) -> Callable[[str], Held]:
        """As `held`, for many paths. Do not keep the result across an await."""
        return partial(self._rules().held, auth_id) if self.is_active(auth_id) else lambda _path: {}

    def held_on_every_guest(self, auth_id: str) -> Held:
        return dict.fromkeys(self._rules().held_on_every_guest(auth_id), False) if self.is_active(auth_id) else {}

    def pools(self) -> Mapping[str, tuple[str, ...]]:
        """The pools of each member, by the member's path."""
        return self._rules().pools

    def may(self, auth_id: str, path: str, privilege: str) -> bool:
        return privilege in self.held(auth_id, path)

    def is_denied(self, auth_id: str, path: str, below: str) -> bool:
        return self._rules().is_denied(auth_id, path, below)

    def paths_below(self, path: str) -> list[str]:
        """Those that have ACL entries."""
        return [each for each in self._users().lists if each.startswith(f"{path}/")]

    def groups_of(self, user: str) -> list[str]:
        return self._rules().groups_of(user)

    def privileges_of(self, role: str) -> frozenset[str]:
        return self._users().role(role) or frozenset()

    def is_separated(self, auth_id: str) -> bool:
        """Whether this is an API token with privilege separation."""
        token = self._users().token(auth_id) if "!" in auth_id else None
        return token is not None and token.privsep

    def demand_on_each(self, auth_id: str, paths: Iterable[str], privilege: str) -> None:
        """Like `demand` for each path, but fast enough for thousands."""
        held = self.of(auth_id)
        for path in paths:
            if privilege not in held(path):
                self.demand(auth_id, path, privilege)

    def demand(self, auth_id: str, path: str, *privileges: str, one_is_enough: bool = False) -> None:
        held = self.held(auth_id, path)
        found = [each for each in privileges if each in held]
        if len(found) == len(privileges) or (one_is_enough and found):
            return
        names = ("|" if one_is_enough else ", ").join(privileges)
        raise Forbidden(Message("Permission check failed ({path}, {names})", path=path, names=names))

    def demand_existing_pool(self, name: str) -> None:
        """Proxmox VE reports a guest's missing pool as a failed permission check."""
        if name not in self._users().pools:
            raise Forbidden(Message("Permission check failed (pool '{pool}' does not exist)", pool=name[:200]))

    def demand_root(self, auth_id: str) -> None:
        """Only root@pam itself, not its API tokens."""
        if auth_id != ROOT:
            raise Forbidden(Message("Permission check failed (user != {root})", root=ROOT))

    def demand_active(self, auth_id: str) -> None:
        if not self.is_active(auth_id):
            user = split_token(auth_id)[0][:64]
            raise Unauthenticated(Message("The account {user} is unknown, disabled or expired.", user=user))

    def everywhere(self, auth_id: str) -> list[PathPrivileges]:
        """The privileges on every path on which there are any."""
        found: dict[tuple[tuple[str, bool], ...], list[str]] = {}
        for paths in self._rules().alike():
            if held := self.held(auth_id, paths[0]):
                found.setdefault(tuple(held.items()), []).extend(paths)
        return [{"paths": paths, "privs": as_flags(dict(held))} for held, paths in found.items()]

    def reasons(self, auth_id: str) -> list[ReasonRow]:
        """The privileges by path, with the ACL entries that grant them."""
        rows, rules = list[ReasonRow](), self._rules()
        for path in sorted({*LISTED_PATHS, *rules.paths()}):
            if held := self.held(auth_id, path):
                grants = [
                    acl_row(one.path, one.subject, one.role, one.propagate) for one in rules.reasons(auth_id, path)
                ]
                rows.append({"path": path, "privs": as_flags(held), "grants": grants})
        return rows

    def capabilities(self, auth_id: str) -> dict[str, dict[str, Flag]]:
        """The privileges held on any path, grouped as in a ticket's `cap`."""
        found: dict[str, dict[str, Flag]] = {group: {} for group in CAPABILITIES}
        for path in {*CAPABILITY_PATHS, *self._rules().paths()}:
            top = path.split("/")[1]
            for group in {"": ("dc",), "pool": ("vms", "storage")}.get(top, (top,)):
                if group in found:
                    found[group].update(dict.fromkeys(CAPABILITIES[group] & self.held(auth_id, path).keys(), 1))
        return found

    def _rules(self) -> Permissions:
        users = self._users()
        if self._of is not users:
            self._of, self._permissions = users, Permissions(users)
        return self._permissions


def as_flags(held: Held) -> Privileges:
    return {privilege: flag(propagates) for privilege, propagates in held.items()}


def acl_row(path: str, subject: str, role: str, propagate: bool) -> AclRow:
    return AclRow(path=path, type=kind_of(subject), ugid=subject.lstrip("@"), roleid=role, propagate=flag(propagate))
