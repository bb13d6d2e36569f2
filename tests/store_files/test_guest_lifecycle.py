"""Everything that refers to a guest follows it through creation, deletion and the trash."""

import errno

import pytest

from cluster.access import user_cfg
from cluster.errors import Conflict, NotFound, StoreRefusal
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove, Rename
from cluster.replica.tree import Tree
from cluster.replication import moves
from cluster.replication.records import jobs_of
from cluster.store_files import advance_grants, guest_lifecycle, guest_rights
from cluster.store_files.guest_rights import GuestRights
from tests.store_files.examples import BOB, CONFIG, PEOPLE, TRASH, USERS, commit, files_of, grant, users_of

FILES = {
    CONFIG: b"name: web\n",
    "user.cfg": USERS,
    "firewall/400.fw": b"[RULES]\n",
    "backups/400.json": b"{}",
    "jobs.cfg": b"excuse: 400\n\tcomment scratch\n\nvzdump: daily\n\tschedule 02:00\n\tvmid 400,4000\n",
    "replication.cfg": b"local: 400-0\n\ttarget beta\n",
    "replication-runs/400-0": b"{}",
    "replication-runs/4000-0": b"{}",
    "nodes/beta/copies/400": b"{}",
    "ha/resources.cfg": b"vm: 400\n\nvm: 4000\n\tafter 400\n",
    "ha/rules.cfg": b"node-affinity: near\n\tnodes alpha\n\tresources vm:400,vm:4000\n",
}


def administrators_in_trash(tree):
    users = users_of(tree)
    return {each for each in users.users if guest_lifecycle.held_in_trash(tree, users, 400, TRASH, each)} - {"root@pam"}


@pytest.fixture
def tree():
    return commit(Tree(), writes(FILES))


@pytest.mark.parametrize("trash", ["", TRASH])
def test_nothing_names_a_purged_guest_and_other_guests_keep_everything(tree, trash):
    commit(tree, guest_lifecycle.deleted(tree, 400, trash=trash, purge=True))
    left = str(files_of(commit(tree, guest_lifecycle.purged(TRASH))))
    assert left.count("400") == left.count("4000") == str(FILES).count("4000")


def test_a_restored_guest_has_its_rights_firewall_and_backup_job(tree):
    commit(tree, guest_lifecycle.deleted(tree, 400, trash=TRASH))
    change = guest_lifecycle.restored(tree, 400, TRASH, CONFIG, "root@pam")
    files = files_of(commit(tree, change.operations))
    assert users_of(tree) == user_cfg.parse(USERS) and change.notes == change.warnings == []
    assert files["firewall/400.fw"] == b"[RULES]\n" and b"vmid 400,4000" in files["jobs.cfg"]
    assert not any("deleted-guests" in path for path in files)


def test_a_restore_skips_what_no_longer_exists_and_reports_newer_entries(tree):
    commit(tree, guest_lifecycle.deleted(tree, 400, trash=TRASH))
    grant(commit(tree, writes({"user.cfg": b"user:eve@pve:1:0::::::\n"})), "eve@pve")
    change = guest_lifecycle.restored(tree, 400, TRASH, CONFIG, "root@pam")
    assert b"bob" not in commit(tree, change.operations).read("user.cfg")
    assert "bob@pve" in change.notes[0] and "lab" in change.notes[1] and "eve@pve" in change.warnings[0]


@pytest.mark.parametrize("has_record", [True, False])
def test_a_guest_in_the_trash_belongs_to_its_former_administrators(tree, has_record):
    as_in_0_3_0 = [*writes({TRASH: b""}), Rename(CONFIG, TRASH), *moves.removed(tree, jobs_of(tree, 400), keep=False)]
    commit(tree, guest_lifecycle.deleted(tree, 400, trash=TRASH) if has_record else as_in_0_3_0)
    grant(tree, "eve@pve")
    assert administrators_in_trash(tree) == {"bob@pve", "pat@pve"}
    commit(tree, guest_lifecycle.created(tree, 400, CONFIG, b"", user="eve@pve").operations)
    assert "eve@pve" not in administrators_in_trash(tree)


def test_a_grant_during_a_deletion_makes_it_stale():
    tree = commit(Tree(), writes({CONFIG: b"", "user.cfg": PEOPLE}))
    operations = guest_lifecycle.deleted(tree, 400, trash=TRASH)
    grant(tree, "eve@pve")
    with pytest.raises(StoreRefusal) as refusal:
        commit(tree, operations)
    assert refusal.value.errno == errno.ESTALE


def test_a_new_guest_leaves_a_stale_pool_and_warns_only_of_stale_entries():
    tree = commit(Tree(), writes({"user.cfg": USERS}))
    grant(tree, "eve@pve")
    assert not guest_lifecycle.created(tree, 400, CONFIG, b"", user="bob@pve").warnings
    change = guest_lifecycle.created(tree, 400, CONFIG, b"", user="root@pam")
    assert "bob@pve (PVEVMAdmin)." in change.warnings[0] and "eve@pve" not in change.warnings[0]
    assert "pool lab" in change.notes[0] and "eve@pve" in change.notes[1]
    rights = guest_rights.of(users_of(commit(tree, change.operations)), 400)
    assert (len(rights.acl), rights.pool) == (2, "")


def test_a_creator_keeps_the_pool_that_allowed_the_creation():
    tree = commit(Tree(), writes({"user.cfg": USERS}))
    commit(tree, guest_lifecycle.created(tree, 400, CONFIG, b"", user="pat@pve").operations)
    assert guest_rights.of(users_of(tree), 400).pool == "lab"


def test_an_existing_guest_joins_a_pool_unless_it_is_in_another(tree):
    commit(tree, guest_lifecycle.joined_pool(tree, 401, "new", "root@pam"))
    assert guest_lifecycle.joined_pool(tree, 401, "new", "root@pam") == []
    with pytest.raises(Conflict):
        guest_lifecycle.joined_pool(tree, 401, "lab", "root@pam")


def test_a_rollback_leaves_the_pool_and_keeps_the_acl():
    tree = commit(Tree(), writes({"user.cfg": USERS}))
    with pytest.raises(NotFound):
        guest_lifecycle.created(tree, 400, CONFIG, b"", user="bob@pve", pool="other")
    commit(tree, guest_lifecycle.created(tree, 400, CONFIG, b"", user="bob@pve", pool="new").operations)
    assert guest_rights.of(users_of(tree), 400) == GuestRights((BOB,), "new")
    assert list(files_of(commit(tree, guest_lifecycle.rolled_back(tree, 400)))) == ["user.cfg"]
    assert guest_rights.of(users_of(tree), 400) == GuestRights((BOB,))


def test_an_advance_grant_survives_a_rollback_but_is_used_up_by_a_guest():
    def create():
        change = guest_lifecycle.created(tree, 400, CONFIG, b"", user="root@pam")
        return " ".join(change.warnings), guest_rights.of(users_of(commit(tree, change.operations)), 400).pool

    tree = commit(Tree(), writes({"user.cfg": PEOPLE + b"pool:lab::400::\n"}))
    grant(tree, "eve@pve")
    commit(tree, writes(advance_grants.noted_pool(tree, users_of(tree), ["400"], "lab", "root@pam")))
    assert create() == ("", "lab")
    commit(tree, guest_lifecycle.rolled_back(tree, 400))
    assert create() == ("", "lab")
    commit(tree, [*writes({"firewall/400.fw": b"[RULES]\n"}), Remove(CONFIG)])
    warnings, pool = create()
    assert "eve@pve" in warnings and "firewall/400.fw" in warnings and not pool
    commit(tree, guest_lifecycle.rolled_back(tree, 400))
    assert "eve@pve" in create()[0]


@pytest.mark.parametrize("prepared", [{}, {"firewall/400.fw": b"prepared"}])
@pytest.mark.parametrize("cloned", [{}, {"firewall/400.fw": b"cloned"}])
def test_a_rollback_leaves_the_firewall_as_it_was_before_the_creation(prepared, cloned):
    tree = commit(Tree(), writes({"firewall/400.fw": b"of an earlier guest"}))
    commit(tree, guest_lifecycle.created(tree, 400, CONFIG, b"", user="root@pam").operations)
    commit(tree, [Remove(CONFIG), Remove("firewall/400.fw"), *writes(prepared)])
    commit(tree, [*guest_lifecycle.created(tree, 400, CONFIG, b"", user="root@pam").operations, *writes(cloned)])
    assert files_of(commit(tree, guest_lifecycle.rolled_back(tree, 400))) == prepared


def test_a_deleted_user_is_also_removed_from_the_trash_of_a_removed_node(tree):
    record = "priv/removed/gamma/node/deleted-guests/401-1.conf.acl"
    commit(tree, writes({record: guest_rights.render(GuestRights((BOB,)))}))
    assert dict(guest_lifecycle.pruned_trash(tree, user_cfg.parse(b""))) == {record: guest_rights.render(GuestRights())}


def test_a_returning_guest_reports_the_pool_that_its_id_leaves(tree):
    rights, change = guest_lifecycle.restored_rights(users_of(tree), 400, GuestRights((BOB,)))
    assert not rights.pool and "pool lab" in change.warnings[0]
