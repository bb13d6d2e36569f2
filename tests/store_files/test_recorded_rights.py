"""Rights that are recorded outside `user.cfg`: those of guests in the trash, of free IDs, and of deleted users."""

import pytest

from cluster.access import saved_keys, user_cfg
from cluster.errors import Forbidden
from cluster.node.store.operations import writes
from cluster.replica.tree import Tree
from cluster.store_files import advance_grants, guest_lifecycle, guest_rights, trash_rights, user_records
from cluster.store_files.guest_rights import GuestRights
from tests.store_files.examples import BOB, CONFIG, PEOPLE, TRASH, USERS, commit, files_of, grant, users_of

RECORD = f"{TRASH}.acl"


@pytest.fixture
def tree():
    tree = commit(Tree(), writes({CONFIG: b"", "user.cfg": USERS + b"acl:1:/pool/lab:pat@pve:PVEPoolAdmin:\n"}))
    return commit(tree, guest_lifecycle.deleted(tree, 400, trash=TRASH))


def test_only_the_former_administrators_revoke_a_role_in_the_trash(tree):
    def revoked(user, path="/vms/400", role="PVEVMAdmin"):
        return trash_rights.revoked(tree, users_of(tree), path, ["bob@pve"], [role], user)

    grant(tree, "eve@pve")
    assert revoked("pat@pve") == revoked("root@pam") == {RECORD: guest_rights.render(GuestRights((), "lab"))}
    assert revoked("root@pam", path="/vms/4000") == revoked("root@pam", role="PVEVMUser") == {}
    with pytest.raises(Forbidden):
        revoked("eve@pve")


def test_only_the_pools_administrator_removes_a_deleted_guest_from_it(tree):
    def left(user, pool):
        return list(trash_rights.left_pool(tree, users_of(tree), ["400"], [pool], user))

    assert left("pat@pve", "lab") == [("400", RECORD, guest_rights.render(GuestRights((BOB,))))]
    assert left("bob@pve", "lab") == left("root@pam", "new") == []


def test_no_access_on_the_id_also_applies_in_the_trash(tree):
    users = user_cfg.parse(tree.read("user.cfg") + b"acl:1:/vms/400:pat@pve:NoAccess:\n")
    held = [bool(guest_lifecycle.held_in_trash(tree, users, 400, TRASH, each)) for each in ("bob@pve", "pat@pve")]
    assert held == [True, False]


def test_leftover_rights_are_reported_and_cannot_confirm_themselves():
    tree = commit(Tree(), writes({"user.cfg": USERS, "nodes/alpha/lxc/4000.conf": b""}))
    for user, count in ("bob@pve", 1), ("root@pam", 0):
        files = advance_grants.noted(tree, users_of(tree), "/vms/400", ["bob@pve"], ["PVEVMAdmin"], user)
        commit(tree, writes({path: data for path, data in files.items() if data}))
        assert len(list(advance_grants.warnings(tree, users_of(tree)))) == count


def test_a_new_or_deleted_user_has_no_records(tree):
    keys = {name: saved_keys.path_of(f"{name}@pve") for name in ("bob", "eve", "gone")}
    commit(tree, writes(dict.fromkeys(keys.values(), b"key")))
    files = user_records.pruned(tree, {"eve@pve", "pat@pve", "gone@pve", "root@pam"}, users_of(tree), tree.read)
    assert files == {keys["bob"]: None, keys["gone"]: None, RECORD: guest_rights.render(GuestRights((), "lab"))}


def test_a_deletion_keeps_only_the_records_of_volumes_that_are_still_to_be_cleaned_up():
    kept = dict.fromkeys(["nodes/b/stale-disks/400", "nodes/b/migration-leftovers/400"], b"x") | {"user.cfg": PEOPLE}
    grants = (f"priv/advance-grants/400{each}" for each in ("", ".used", ".fw"))
    tree = commit(Tree(), writes(kept | dict.fromkeys([CONFIG, "firewall/trials/firewall%2F400.fw", *grants], b"x")))
    assert files_of(commit(tree, guest_lifecycle.deleted(tree, 400))) == kept
