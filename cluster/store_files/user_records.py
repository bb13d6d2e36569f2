"""Deletes what other files record about a user or API token, so that a later one with that ID inherits nothing."""

from __future__ import annotations

from collections.abc import Callable, Set
from dataclasses import replace

from cluster.access import saved_keys
from cluster.access.user_cfg import UserConfig
from cluster.replica.tree import Tree
from cluster.snapshots import schedules
from cluster.store_files import guest_lifecycle


def auth_ids(users: UserConfig) -> set[str]:
    return {*users.users, *(f"{name}!{token}" for name, user in users.users.items() for token in user.tokens)}


def pruned(
    tree: Tree, former_ids: Set[str], users: UserConfig, read: Callable[[str], bytes | None]
) -> dict[str, bytes | None]:
    """The files to write (None: delete) together with `users`. `read` includes the other changes of the same commit.

    A new ID is treated like a deleted one, because an editor or an earlier release may have left records behind."""
    current_ids = auth_ids(users)
    remaining = _without(users, current_ids - former_ids)
    files: dict[str, bytes | None] = dict(guest_lifecycle.pruned_trash(tree, remaining))
    if stored := {f"{saved_keys.FOLDER}/{each.name}" for each in tree.listing(saved_keys.FOLDER) or ()}:
        files |= dict.fromkeys(sorted(stored.difference(map(saved_keys.path_of, remaining.users))))
    before = read(schedules.PATH) or b""
    if (after := schedules.without_owners(before, current_ids ^ former_ids)) != before:
        files[schedules.PATH] = after
    return files


def _without(users: UserConfig, ids: Set[str]) -> UserConfig:
    """A shallow copy."""
    kept = dict(users.users)
    for name, _, token in (each.partition("!") for each in ids):
        if not token:
            del kept[name]
        elif name in kept:
            others = {key: one for key, one in kept[name].tokens.items() if key != token}
            kept[name] = replace(kept[name], tokens=others)
    return replace(users, users=kept)
