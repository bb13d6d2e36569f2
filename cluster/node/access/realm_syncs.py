"""The task that imports a realm's users and groups from its directory server."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from cluster.access import realm_sync
from cluster.control.realm_requests import RealmSync
from cluster.errors import InvalidInput, wrong_field
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.ldap_reader import Reader
from cluster.node.access.realms import credentials
from cluster.node.access.sessions import SessionRegistry, delete_user
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

TASK = "auth-realm-sync"


@dataclass(frozen=True)
class RealmSyncs:
    directory: Directory
    sessions: SessionRegistry
    tasks: TaskRunner

    def realm(self, name: str) -> Section:
        """Raises InvalidInput unless the realm has a directory server."""
        realm = self.directory.realms().get(name)
        if realm is None:
            raise wrong_field("realm", Message("domain '{realm}' does not exist", realm=name))
        if realm.kind not in ("ldap", "ad"):
            reason = "must be an LDAP or Active Directory realm"
            raise InvalidInput("This realm cannot be synchronized.", fields={"realm": reason})
        return realm

    def start(self, request: RealmSync) -> str:
        directory, realm = self.directory, self.realm(request.realm)
        options = realm_sync.read_options(request.options, realm.properties.get("sync-defaults-options", ""))
        reader = Reader(realm.name, realm.kind, dict(realm.properties))
        secret, authorities = credentials(directory, realm)  # by the task's start, they may be another server's

        async def work(task: TaskContext) -> None:
            found = await asyncio.to_thread(reader.read, secret, authorities)
            task.log(f"Found {len(found.users)} users and {len(found.groups)} groups in the directory.")
            for name in reader.skipped:
                task.warn(f"Skipping {name}: not a valid user or group name.")

            def edit(draft: Draft) -> list[str]:
                gone = realm_sync.vanished(draft.users, realm.name, found, options)
                for name in gone:
                    delete_user(draft, self.sessions, name)
                # Revoking the tickets of every new user would fill the file in a large directory's first sync.
                signed_in = {each["user"] for each in draft.sessions.of.values()} - draft.users.users.keys()
                lines = realm_sync.apply(draft.users, realm.name, found, options)
                for name in signed_in & draft.users.users.keys():
                    self.sessions.end_in(draft, name)
                return [f"remove {name}" for name in gone] + lines

            changes = edit(directory.draft()) if request.trial else await directory.change(edit, user=request.user)
            for line in changes or ["No changes."]:
                task.log(line)
            if request.trial:
                task.log("Dry run: nothing was written.")

        kind = f"{TASK}-test" if request.trial else TASK
        return self.tasks.start(kind, realm.name, request.user, work)
