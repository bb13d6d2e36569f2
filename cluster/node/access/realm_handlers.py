"""Handlers and permission checks for authentication realms."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.access import domains, stored_secrets
from cluster.control import realm_requests as requests
from cluster.control.access_requests import flag
from cluster.control.responses import TaskStarted
from cluster.formats.sections import Section
from cluster.node.access import ldap, require
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.realm_syncs import RealmSyncs
from cluster.node.access.realms import RealmPasswords
from cluster.node.access.rights import Rights
from cluster.node.access.user_checks import GROUPS
from cluster.node.dispatch import handles
from cluster.node.proposals import check_digest
from cluster.replica.operations import digest_of
from cluster.store_files.catalog import declaration_of

SECRET_KEYS = ("client-key",)

_may_allocate = require.privilege("Realm.Allocate", "/access/realm")


def _may_read(rights: Rights, request: requests.RealmShow) -> None:
    rights.demand(request.user, "/access/realm", "Realm.Allocate", "Sys.Audit", one_is_enough=True)


def demand_sync(rights: Rights, user: str, realm: str) -> None:
    rights.demand(user, f"/access/realm/{realm}".rstrip("/"), "Realm.AllocateUser")
    rights.demand(user, GROUPS, "User.Modify")


def _may_sync(rights: Rights, request: requests.RealmSync) -> None:
    demand_sync(rights, request.user, request.realm)


@dataclass(frozen=True)
class RealmHandlers:
    directory: Directory
    syncs: RealmSyncs
    rights: Rights
    passwords: RealmPasswords

    @handles(requests.RealmList, require.no_user)
    async def list_realms(self, request: requests.RealmList) -> list[requests.RealmRow]:
        return [_public_row(realm) for realm in self.directory.realms().values()]

    @handles(requests.RealmShow, _may_read)
    async def get(self, request: requests.RealmShow) -> dict[str, str | int]:
        data, secrets = self.directory.read(domains.PATH) or b"", declaration_of(domains.PATH).secrets
        if secrets and not self.rights.may(request.user, "/access/realm", "Realm.Allocate"):
            data = secrets.masked(data)
        realm = domains.find(domains.parse(data), request.realm)
        settings: dict[str, str | int] = {
            key: int(realm.is_on(key)) if key in domains.FLAGS else value
            for key, value in realm.properties.items()
            if key not in SECRET_KEYS
        }
        return {"type": realm.kind, **settings, "digest": digest_of(data)}

    @handles(requests.RealmAdd, _may_allocate)
    async def add(self, request: requests.RealmAdd) -> None:
        def edit(draft: Draft) -> None:
            domains.add(draft.realms, request.type, request.realm, request.settings)
            if request.password is not None:
                draft.put(ldap.secret_path(request.realm), request.password.reveal().encode())

        await self._save(request, edit)

    @handles(requests.RealmChange, _may_allocate)
    async def change(self, request: requests.RealmChange) -> None:
        def edit(draft: Draft) -> None:
            check_digest(draft.tree.read(domains.PATH), request.digest)
            domains.change(draft.realms, request.realm, request.settings, tuple(request.delete))
            if request.password is not None:
                draft.put(ldap.secret_path(request.realm), request.password.reveal().encode() or None)

        await self._save(request, edit)

    async def _save(self, request: requests.RealmAdd | requests.RealmChange, edit: Callable[[Draft], None]) -> None:
        def checked(draft: Draft) -> Section:
            before = self.directory.realms().get(request.realm)
            edit(draft)
            after = domains.parse(domains.render(draft.realms))[request.realm]
            kept = _kept_secrets(draft, after, request)
            former = domains.addresses(before) if before else None
            stored_secrets.check_kept(kept, former, domains.addresses(after), request.user)
            return after

        if request.check_connection:
            await self.passwords.check_connection(checked(self.directory.draft()), request.password)
        await self.directory.change(checked, user=request.user)

    @handles(requests.RealmRemove, _may_allocate)
    async def remove(self, request: requests.RealmRemove) -> None:
        def edit(draft: Draft) -> None:
            domains.remove(draft.realms, request.realm)
            draft.put(ldap.secret_path(request.realm), None)

        await self.directory.change(edit, user=request.user)

    @handles(requests.RealmSync, _may_sync)
    async def sync(self, request: requests.RealmSync) -> TaskStarted:
        return {"upid": self.syncs.start(request)}


def _kept_secrets(draft: Draft, realm: Section, request: requests.RealmAdd | requests.RealmChange) -> list[str]:
    if realm.kind in ("ldap", "ad"):
        return ["password"] if request.password is None and draft.tree.read(ldap.secret_path(realm.name)) else []
    return [key for key in SECRET_KEYS if realm.properties.get(key) and key not in request.settings]


def _public_row(realm: Section) -> requests.RealmRow:
    """Includes only the type of `tfa`, because that setting can also contain an API key."""
    row = requests.RealmRow(realm=realm.name, type=realm.kind)
    if "comment" in realm.properties:
        row["comment"] = realm.properties["comment"]
    if "default" in realm.properties:
        row["default"] = flag(realm.is_on("default"))
    if (required := domains.demand(realm)) is not None:
        row["tfa"] = required.kind
    return row
