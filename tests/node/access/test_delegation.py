"""A user who administers a guest, storage or pool can share it, but cannot act on those with more privileges."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cluster.control.access_requests import AclChange, AclList
from cluster.control.storage_requests import PoolChange
from cluster.errors import Forbidden
from tests.node.alone import Alone, alone

BOB, CAROL, ADMIN = "bob@pve", "carol@pve", "admin@pve"
USERS = """\
user:bob@pve:1:0::::::
user:carol@pve:1:0::::::
user:admin@pve:1:0::::::
token:admin@pve!ci:0:1::
group:staff:admin@pve,carol@pve::
pool:lab::201::
pool:lab/sub::::
pool:prod::202::
role:Empty::
acl:1:/:admin@pve,admin@pve!ci:Administrator:
acl:1:/vms/200:bob@pve:PVEVMAdmin:
acl:1:/vms/202:bob@pve:PVEVMAdmin:
acl:1:/storage/nas:bob@pve:PVEDatastoreAdmin:
"""
POOL, POOL_ONLY = "acl:1:/pool/lab:bob@pve:PVEPoolAdmin:", "acl:0:/pool/lab:bob@pve:PVEPoolAdmin:"

REFUSED = {
    "add NoAccess": ("", AclChange(BOB, "/vms/200", ["NoAccess"], users=[CAROL])),
    "lock out an administrator": ("", AclChange(BOB, "/vms/200", ["NoAccess"], users=[ADMIN])),
    "remove NoAccess": (
        "acl:1:/vms/200:carol@pve:NoAccess:",
        AclChange(BOB, "/vms/200", ["NoAccess"], users=[CAROL], delete=True),
    ),
    "add a role without privileges": ("", AclChange(BOB, "/vms/200", ["Empty"], users=[CAROL])),
    "demote an administrator": ("", AclChange(BOB, "/vms/200", ["PVETemplateUser"], users=[ADMIN])),
    "demote an administrator's group": ("", AclChange(BOB, "/storage/nas", ["PVEDatastoreUser"], groups=["staff"])),
    "demote an administrator's token": ("", AclChange(BOB, "/vms/200", ["PVEVMUser"], tokens=[f"{ADMIN}!ci"])),
    "remove the entry that restricts oneself": (
        "acl:1:/vms:bob@pve:Administrator:",
        AclChange(BOB, "/vms/200", ["PVEVMAdmin"], users=[BOB], delete=True),
    ),
    "add propagation": (POOL_ONLY, AclChange(BOB, "/pool/lab", ["PVEPoolAdmin"], users=[BOB])),
    "add propagation before a nested pool exists": (
        "acl:0:/pool/prod:bob@pve:PVEPoolAdmin:",
        AclChange(BOB, "/pool/prod", ["PVEPoolAdmin"], users=[BOB]),
    ),
    "share a nested pool that is denied": (
        f"{POOL}\nacl:1:/pool/lab/sub:bob@pve:NoAccess:",
        AclChange(BOB, "/pool/lab", ["PVEPoolAdmin"], users=[CAROL]),
    ),
    "take a guest from another pool": (POOL, PoolChange(BOB, "lab", vms=["202"], allow_move=True)),
}
ACCEPTED = {
    "share a guest with an auditor": (
        "acl:1:/:carol@pve:PVEAuditor:",
        AclChange(BOB, "/vms/200", ["PVEVMUser"], users=[CAROL]),
    ),
    "stop sharing a guest": (
        "acl:1:/vms/200:carol@pve:PVEVMUser:",
        AclChange(BOB, "/vms/200", ["PVEVMUser"], users=[CAROL], delete=True),
    ),
    "share a pool's guest": (
        "acl:1:/pool/lab:bob@pve:PVEVMAdmin:",
        AclChange(BOB, "/vms/201", ["PVEVMUser"], users=[CAROL]),
    ),
    "share a pool": (POOL, AclChange(BOB, "/pool/lab", ["PVEPoolUser"], users=[CAROL])),
    "share without propagation": (
        POOL_ONLY,
        AclChange(BOB, "/pool/lab", ["PVEPoolUser"], users=[CAROL], propagate=False),
    ),
    "add NoAccess with Permissions.Modify": ("", AclChange(f"{ADMIN}!ci", "/vms/200", ["NoAccess"], users=[BOB])),
    "move a guest between own pools": (
        "acl:1:/pool:bob@pve:PVEPoolAdmin:",
        PoolChange(BOB, "lab", vms=["202"], allow_move=True),
    ),
}


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as running:
        yield running


async def test_a_delegate_changes_only_what_is_within_their_own_privileges(node: Alone) -> None:
    refused, changed = [], []
    for name, (entries, request) in (REFUSED | ACCEPTED).items():
        await node.write("user.cfg", f"{USERS}{entries}\n")
        before = node.daemon.access.directory.users()
        try:
            await node.ask(request)
        except Forbidden:
            refused.append(name)
        if node.daemon.access.directory.users() != before:
            changed.append(name)
    assert refused == list(REFUSED)
    assert changed == list(ACCEPTED)


async def test_a_delegate_sees_the_entries_on_the_paths_that_they_administer(node: Alone) -> None:
    await node.write("user.cfg", USERS)
    assert [row["path"] for row in await node.ask(AclList(BOB))] == ["/storage/nas", "/vms/200", "/vms/202"]
