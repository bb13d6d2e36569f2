"""Requests about the realms one can sign in to."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from cluster.access import domains, realm_sync
from cluster.control.conversation import Handler
from cluster.control.realm_requests import RealmAdd, RealmChange, RealmList, RealmRemove, RealmShow, RealmSync
from cluster.control.request import Request
from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.access import ldap
from cluster.node.access.directory import Draft
from cluster.node.access.people import Reader
from cluster.node.access.realms import credentials
from cluster.node.handlers.users import forget
from cluster.node.tasks.task_runner import TaskContext

if TYPE_CHECKING:
    from cluster.node.parts import Parts

SECRET_KEYS = ("client-key",)


def handlers(node: Parts) -> dict[type[Request], Handler]:
    directory = node.access.directory

    async def listing(request: RealmList) -> Any:
        """Of `tfa` only the kind: an interface's key may stand beside it."""
        rows = []
        for realm in directory.realms().values():
            asked = domains.demand(realm)
            factor = {"tfa": asked.kind} if asked is not None else {}
            rows.append({"realm": realm.name, "type": realm.kind, **_shown(realm, ("comment", "default")), **factor})
        return rows

    async def show(request: RealmShow) -> Any:
        realm = directory.realms().get(request.realm)
        if realm is None:
            raise NotFound(f"There is no realm {request.realm[:32]}.")
        keys = tuple(key for key in realm.properties if key not in SECRET_KEYS)
        return {"type": realm.kind, **_shown(realm, keys), "digest": directory.digest(domains.PATH)}

    async def add(request: RealmAdd) -> Any:
        def edit(draft: Draft) -> None:
            domains.add(draft.realms, request.type, request.realm, request.settings)
            if request.password is not None:
                draft.put(ldap.secret_path(request.realm), request.password.reveal().encode())

        await directory.change(edit, user=request.user)

    async def change(request: RealmChange) -> Any:
        if request.digest is not None and request.digest != directory.digest(domains.PATH):
            raise Conflict(Message("The realms were changed by someone else. Reload them and try again."))

        def edit(draft: Draft) -> None:
            domains.change(draft.realms, request.realm, request.settings, tuple(request.delete))
            if request.password is not None:
                draft.put(ldap.secret_path(request.realm), request.password.reveal().encode() or None)

        await directory.change(edit, user=request.user)

    async def remove(request: RealmRemove) -> Any:
        def edit(draft: Draft) -> None:
            domains.remove(draft.realms, request.realm)
            draft.put(ldap.secret_path(request.realm), None)

        await directory.change(edit, user=request.user)

    async def sync(request: RealmSync) -> Any:
        realm = directory.realms().get(request.realm)
        if realm is None or realm.kind not in ("ldap", "ad"):
            reason = "must be a realm with a directory server: LDAP or Active Directory"
            raise InvalidInput("There are no people to take over.", fields={"realm": reason})
        wanted = realm_sync.wanted(request.options, realm.properties.get("sync-defaults-options", ""))
        reader = Reader(realm.name, realm.kind, dict(realm.properties))

        async def work(task: TaskContext) -> None:
            found = await asyncio.to_thread(reader.read, *credentials(directory, realm))
            task.log(f"The directory names {len(found.users)} users and {len(found.groups)} groups.")
            for name in reader.left_out:
                task.warn(f"{name} cannot be a name here, and is left out.")

            def edit(draft: Draft) -> list[str]:
                gone = realm_sync.vanished(draft.users, realm.name, found, wanted)
                for name in gone:
                    forget(node, draft, name)
                return [f"remove {name}" for name in gone] + realm_sync.apply(draft.users, realm.name, found, wanted)

            made = edit(directory.draft()) if request.trial else await directory.change(edit, user=request.user)
            for line in made or ["Nothing is to change."]:
                task.log(line)
            if request.trial:
                task.log("This was a trial: nothing was written.")

        kind = "auth-realm-sync-test" if request.trial else "auth-realm-sync"
        return {"upid": node.tasks.start(kind, realm.name, request.user, work)}

    return {
        RealmList: listing, RealmShow: show, RealmAdd: add, RealmChange: change, RealmRemove: remove, RealmSync: sync,
    }  # fmt: skip


def _shown(realm: Section, keys: tuple[str, ...]) -> dict[str, Any]:
    found = {key: realm.properties[key] for key in keys if key in realm.properties}
    return {key: int(realm.is_on(key)) if key in domains.FLAGS else value for key, value in found.items()}
