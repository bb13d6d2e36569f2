"""Undoing a node's removal restores its guests' firewalls, permissions and pools."""

import pytest

from cluster.access import user_cfg
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove, Write
from cluster.replica.tree import Tree
from cluster.store_files import guest_lifecycle, guest_rights, trash_rights
from cluster.store_files.guest_rights import GuestRights
from tests.membership.workflows import remove, undo
from tests.store_files.examples import BOB, CONFIG, USERS, commit, files_of, grant, users_of

FIREWALL, RULES, ARCHIVE = "firewall/400.fw", b"[RULES]\n", "priv/removed/gamma/guests/"


async def removed(world, rules=RULES):
    await world.three_nodes()
    users = USERS + b"acl:1:/nodes/gamma:pat@pve:PVEAuditor:\n"
    await world.alpha.store_write_all({"nodes/gamma/qemu-server/400.conf": b"", "user.cfg": users, FIREWALL: rules})
    await remove(world, "gamma")
    return commit(Tree(), writes(world.alpha.disk.store.files))


async def undone(world, tree):
    """The guest's rights and firewall, and the warnings."""
    world.alpha.disk.store.files.clear()
    world.alpha.disk.store.files.update(files_of(tree))
    warnings, files = await undo(world, "gamma"), world.alpha.disk.store.files
    assert not [path for path in files if path.startswith(ARCHIVE) or path == "priv/advance-grants/400"]
    return guest_rights.of(user_cfg.parse(files["user.cfg"]), 400), files.get(FIREWALL), " ".join(warnings)


def reuse_id(tree):
    commit(tree, guest_lifecycle.created(tree, 400, CONFIG, b"", user="root@pam").operations)
    return commit(tree, guest_lifecycle.deleted(tree, 400))


async def test_the_id_keeps_everything_for_a_recovery_by_hand(world):
    tree = await removed(world)
    assert (guest_rights.of(users_of(tree), 400), tree.read(FIREWALL)) == (GuestRights((BOB,), "lab"), RULES)
    assert await undone(world, tree) == (GuestRights((BOB,), "lab"), RULES, "")


@pytest.mark.parametrize("old_archive", [False, True])
async def test_a_grant_on_the_free_id_is_reported(world, old_archive):
    tree = await removed(world)
    if old_archive:
        commit(tree, [Remove(path) for path in files_of(tree) if path.startswith(ARCHIVE)])
    grant(tree, "eve@pve")
    rights, rules, warnings = await undone(world, tree)
    assert BOB in rights.acl and (rights.pool, rules) == ("lab", RULES)
    assert "eve@pve" in warnings and "bob@pve" not in warnings and FIREWALL not in warnings


async def test_a_guest_returns_whole_after_another_used_its_id(world):
    assert (await undone(world, reuse_id(await removed(world))))[:2] == (GuestRights((BOB,), "lab"), RULES)


async def test_a_revoked_permission_does_not_return(world):
    tree = reuse_id(await removed(world))
    revoked = trash_rights.revoked(tree, users_of(tree), "/vms/400", [BOB.subject], [BOB.role], "root@pam")
    assert (await undone(world, commit(tree, writes(revoked))))[0] == GuestRights((), "lab")


@pytest.mark.parametrize(
    ("own", "expected"), [(RULES, RULES), (b"", b"other"), (b"#" * 600_000, b"other")], ids=["own", "none", "huge"]
)
async def test_a_changed_firewall_is_reported(world, own, expected):
    _, rules, warnings = await undone(world, commit(await removed(world, own), [Write(FIREWALL, b"other")]))
    assert rules == expected and FIREWALL in warnings
