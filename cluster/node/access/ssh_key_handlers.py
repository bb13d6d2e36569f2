"""Handlers for a user's own saved SSH public keys."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.access.saved_keys import path_of
from cluster.control import ssh_key_requests as requests
from cluster.errors import Forbidden, wrong_field
from cluster.guests import ssh_keys
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles

KEYS_MAX, BYTES_MAX = 20, 16 << 10
TOO_MANY = Message("You can save at most {count} keys, or {size} KiB.", count=KEYS_MAX, size=BYTES_MAX >> 10)
Keys = dict[str, requests.SavedKey]  # by fingerprint


def _may_save(rights: Rights, request: requests.SaveKeys) -> None:
    """Only users who create guests may use space in the store for this."""
    if "!" in request.user or "VM.Allocate" not in rights.capabilities(request.user)["vms"]:
        raise Forbidden(Message("Permission check failed (/vms, {name})", name="VM.Allocate"))


@dataclass(frozen=True)
class SshKeyHandlers:
    directory: Directory

    @handles(requests.SavedKeys, require.active_user)
    async def list_keys(self, request: requests.SavedKeys) -> list[requests.SavedKey]:
        return list(self._stored(request.user).values())

    @handles(requests.SaveKeys, _may_save)
    async def add(self, request: requests.SaveKeys) -> None:
        if len(request.keys) > BYTES_MAX:
            raise wrong_field("keys", TOO_MANY)
        try:
            ssh_keys.check(ssh_keys.encoded(request.keys))
        except ValueError as error:
            raise wrong_field("keys", str(error)) from None
        if not (added := _parse(request.keys)):
            raise wrong_field("keys", Message("Enter an SSH public key."))
        await self._change(request.user, lambda keys: keys.update(added))

    @handles(requests.RemoveSavedKey, require.active_user)
    async def remove(self, request: requests.RemoveSavedKey) -> None:
        await self._change(request.user, lambda keys: keys.pop(request.fingerprint, None))

    def _stored(self, user: str) -> Keys:
        return _parse((self.directory.read(path_of(user)) or b"").decode(errors="replace"))

    async def _change(self, user: str, change: Callable[[Keys], object]) -> None:
        def edit(draft: Draft) -> None:
            change(keys := self._stored(user))
            data = "".join(f"{each['line']}\n" for each in keys.values()).encode()
            if len(keys) > KEYS_MAX or len(data) > BYTES_MAX:
                raise wrong_field("keys", TOO_MANY)
            draft.put(path_of(user), data or None)

        await self.directory.change(edit, user=user)


def _parse(text: str) -> Keys:
    found: Keys = {}
    for line in ssh_keys.keys_of(ssh_keys.encoded(text)):
        if described := ssh_keys.describe(line):
            type_, fingerprint, comment = described
            found[fingerprint] = {"fingerprint": fingerprint, "type": type_, "comment": comment, "line": line}
    return found
