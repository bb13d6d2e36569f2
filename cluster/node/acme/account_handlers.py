"""Handlers for ACME accounts."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Iterable
from dataclasses import dataclass, field

from cluster.control import acme_requests as requests
from cluster.errors import Busy, QuireError, wrong_field
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.acme import files
from cluster.node.acme.calls import AT_ONCE, AuthorityCalls
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Store
from cluster.node.guests.tasks import Account, Task
from cluster.node.store.operations import writes
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.operations import Expect, Remove
from cluster.replication.records import unchanged

META_S = 25.0


@dataclass(frozen=True)
class AccountHandlers:
    store: Store
    authority: AuthorityCalls
    tasks: TaskRunner
    rights: Rights
    # Any user can look up a directory, which must leave slots free for renewals.
    _lookups: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(AT_ONCE // 2), init=False)

    @handles(requests.AcmeAccounts, require.active_user)
    async def list_accounts(self, request: requests.AcmeAccounts) -> list[dict[str, str]]:
        return [{"name": name} for name in files.account_names(self.store.tree)]

    @handles(requests.ShowAcmeAccount, require.root)
    async def show(self, request: requests.ShowAcmeAccount) -> dict[str, object]:
        account = files.read_account(self.store.tree, request.name)
        return {key: account[key] for key in ("account", "directory", "location", "tos") if account.get(key)}

    @handles(requests.AcmeMeta, require.active_user)
    async def meta(self, request: requests.AcmeMeta) -> dict[str, object]:
        if request.directory not in requests.DIRECTORIES.values():
            self.rights.demand_root(request.user)  # it may be any address, also a local one
        if self._lookups.locked():
            raise Busy(Message("Too many ACME requests are running. Try again later."))
        async with self._lookups:
            return dict(await self.authority.call(Account(""), {"directory": request.directory}, "meta", META_S))

    @handles(requests.RegisterAcmeAccount, require.root)
    async def register(self, request: requests.RegisterAcmeAccount) -> str:
        path, contacts = files.account_path(request.name), _contacts(request.contact)
        key = request.eab_hmac_key.reveal().strip().rstrip("=").translate(str.maketrans("+/", "-_"))
        if self.store.tree.find(path):
            raise wrong_field("name", Message("'{name}' already exists", name=request.name))
        if bool(request.eab_kid) != bool(key) or not re.fullmatch(r"[A-Za-z0-9_-]*", key) or len(key) % 4 == 1:
            raise wrong_field("eab-hmac-key", Message("must be base64, and given together with the key ID"))

        async def work(task: Task) -> None:
            account = await self.authority.call(
                task,
                {"directory": request.directory},
                "register",
                contacts=contacts,
                tos=request.tos_url,
                eab_kid=request.eab_kid,
                eab_key=key,
            )
            await self.store.propose([Expect(path, ""), *writes({path: json.dumps(account).encode()})], task.user)
            task.log(f"Registered {account['location']}")

        return self.tasks.start("acmeregister", request.name, request.user, work)

    @handles(requests.UpdateAcmeAccount, require.root)
    async def update(self, request: requests.UpdateAcmeAccount) -> str:
        path, contacts = files.account_path(request.name), _contacts(request.contact)
        before, expected = files.read_account(self.store.tree, request.name), unchanged(self.store.tree, path)

        async def work(task: Task) -> None:
            account = await self.authority.call(task, before, "update", contacts=contacts)
            await self.store.propose([expected, *writes({path: json.dumps(account).encode()})], task.user)

        return self.tasks.start("acmeupdate", request.name, request.user, work)

    @handles(requests.DeactivateAcmeAccount, require.root)
    async def deactivate(self, request: requests.DeactivateAcmeAccount) -> str:
        account = files.read_account(self.store.tree, request.name)
        if node := next((node for node, name, _ in files.uses(self.store.tree) if name == request.name), None):
            raise files.in_use(request.name, node)

        async def work(task: Task) -> None:
            try:
                await self.authority.call(task, account, "deactivate")
            except QuireError as error:
                if not request.force:
                    raise
                task.warn(error.message)
            await self.store.propose([Remove(files.account_path(request.name))], task.user)

        return self.tasks.start("acmedeactivate", request.name, request.user, work)


def _contacts(given: Iterable[str]) -> list[str]:
    addresses = [each.strip().removeprefix("mailto:") for each in given]
    if not all(re.fullmatch(r"[^\s@,]+@[^\s@,]+", each) for each in addresses):
        raise wrong_field("contact", Message("must be like {example}", example="admin@example.com"))
    return addresses
