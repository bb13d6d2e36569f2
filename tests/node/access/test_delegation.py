"""A user who administers a guest, storage or pool can share it, but cannot act on those with more privileges."""

from __future__ import annotations

import cProfile
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cluster.control.access_requests import AclChange, AclList
from cluster.control.storage_requests import PoolChange
from cluster.errors import Forbidden
from tests.node.access.accounts import ADMIN, BOB, CAROL, POOL, POOL_ONLY, USERS
from tests.node.alone import Alone, alone

REFUSED = {
    "add NoAccess": ("", AclChange(BOB, "/vms/200", ["NoAccess"], users=[CAROL])),
    "lock out an administrator": ("", AclChange(BOB, "/vms/200", ["NoAccess"], users=[ADMIN])),
    "remove NoAccess": (
        "acl:1:/vms/200:carol@pve:NoAccess:",
        AclChange(BOB, "/vms/200", ["NoAccess"], users=[CAROL], delete=True),
    ),
    "add a role without privileges": ("", AclChange(BOB, "/vms/200", ["Empty"], users=[CAROL])),
    "demote an administrator": ("", AclChange(BOB, "/vms/200", ["PVETemplateUser"], users=[ADMIN])),
    "demote an administrator who keeps access only through a pool": (
        "",
        AclChange(BOB, "/vms/202", ["PVETemplateUser"], users=[ADMIN]),
    ),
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
    "share a pool with a denied guest": (
        f"{POOL}\nacl:1:/pool/lab:bob@pve:PVEVMAdmin:\nacl:1:/vms/201:bob@pve:NoAccess:",
        AclChange(BOB, "/pool/lab", ["PVEVMAdmin"], users=[CAROL]),
    ),
    "share a nested pool's denied storage": (
        f"{POOL}\npool:lab/disks:::san:\nacl:1:/pool/lab:bob@pve:PVEDatastoreUser:\nacl:1:/storage:bob@pve:NoAccess:",
        AclChange(BOB, "/pool/lab", ["PVEDatastoreUser"], users=[CAROL]),
    ),
    "override a group's NoAccess for one of several users": (
        "user:al@pve:1:0::::::\nuser:zoe@pve:1:0::::::\nacl:1:/vms/200:@staff:NoAccess:",
        AclChange(BOB, "/vms/200", ["PVEVMUser"], users=["al@pve", CAROL, "zoe@pve"]),
    ),
    "override an inherited NoAccess": (
        "acl:1:/vms:carol@pve:NoAccess:",
        AclChange(BOB, "/vms/200", ["PVEVMUser"], users=[CAROL]),
    ),
    "remove an exception to NoAccess": (
        f"{POOL}\nacl:1:/pool/lab:@staff:NoAccess:\nacl:1:/pool/lab:admin@pve:PVEPoolUser:",
        AclChange(BOB, "/pool/lab", ["PVEPoolUser"], users=[ADMIN], delete=True),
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
    "share a pool with a guest that is denied to both": (
        f"{POOL}\nacl:1:/pool/lab:bob@pve:PVEVMAdmin:\nacl:1:/vms/201:bob@pve,carol@pve:NoAccess:",
        AclChange(BOB, "/pool/lab", ["PVEVMAdmin"], users=[CAROL]),
    ),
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


@pytest.mark.parametrize("kind", ["members", "grants"])
async def test_bulk_changes_do_not_repeat_their_work_for_every_nested_pool(node: Alone, kind: str) -> None:
    users, ids = [f"u{each}@pve" for each in range(300)], [str(each) for each in range(1000, 1700)]
    lines = [POOL, "acl:1:/pool/lab:bob@pve:PVEVMAdmin:", f"pool:lab/free::{','.join(ids)}::"]
    for number, user in enumerate(users):
        lines += [f"user:{user}:1:0::::::", f"pool:lab/p{number}::::", f"acl:1:/pool/lab/p{number}:{user}:PVEVMUser:"]
    await node.write("user.cfg", USERS + "\n".join(lines))
    await node.ask(AclList(BOB))
    with cProfile.Profile(builtins=False) as profile:
        if kind == "members":
            await node.ask(PoolChange(BOB, "lab", vms=ids, allow_move=True))
        else:
            await node.ask(AclChange(BOB, "/pool/lab", ["PVEVMUser"], users=users))
    assert sum(each.callcount for each in profile.getstats()) < 300_000
