"""The privileges that requests need, from docs/reference/permissions.md and Proxmox VE's API viewer."""

from types import SimpleNamespace

import pytest

from cluster.errors import Conflict
from cluster.node.access import acl_handlers, factor_handlers, realm_handlers, require, session_handlers, user_checks
from cluster.node.access import user_handlers as users
from cluster.node.access.volumes import demand_read
from cluster.node.backup import handlers as backups
from cluster.node.backup.permissions import check_protectable, may_see_backups
from cluster.node.guests import permissions as guests
from cluster.node.guests.handlers import agent_handlers, deployment_handlers
from cluster.node.migration import handlers as migration
from cluster.node.updates.record import may_update
from cluster.storage.definition import storages
from tests.cast import ALICE, BOB, CHARLIE
from tests.node.stored import is_allowed, rights_of_alice

ROOT, TOKEN = "root@pam", "alice@pve!ci"
BACKUP = "nas:backup/vzdump-lxc-101-2026_01_02-03_04_05.tar"
VM, NAS, STAFF = "/vms/100", "/storage/nas", "/access/groups/staff"
ALLOCATE_USER = "/access/realm/pve Realm.AllocateUser"


def reads(rights, request):
    demand_read(rights, request.user, request.volume)


# The check, the request, and privileges that are all needed and together sufficient.
NEEDED = [
    (guests.create, {"pool": ""}, [f"{VM} VM.Allocate"]),
    (guests.create, {"pool": "", "vmid": None}, ["/vms VM.Allocate"]),
    (guests.create, {"pool": "lab"}, ["/pool/lab VM.Allocate"]),
    (guests.read_config, {"snapshot": ""}, [f"{VM} VM.Audit"]),
    (guests.read_config, {"snapshot": "a"}, [f"{VM} VM.Snapshot"]),
    (guests.read_config, {"snapshot": "a"}, [f"{VM} VM.Snapshot.Rollback"]),
    (guests.start, {"force_cpu": ""}, [f"{VM} VM.PowerMgmt"]),
    (guests.suspend, {"to_disk": False}, [f"{VM} VM.PowerMgmt"]),
    (guests.suspend, {"to_disk": True}, [f"{VM} VM.PowerMgmt", f"{VM} VM.Config.Disk"]),
    (guests.move_disk, {"other": 101}, [f"{VM} VM.Config.Disk", "/vms/101 VM.Config.Disk"]),
    (deployment_handlers._may_deploy, {"pool": "", "template": 900, "ha": True},
     [f"{VM} VM.Allocate", "/vms/900 VM.Clone", "/ Sys.Console"]),
    (agent_handlers._may_control, {"command": "fstrim"}, [f"{VM} VM.GuestAgent.FileSystemMgmt"]),
    (agent_handlers._may_control, {"command": "suspend-ram"}, [f"{VM} VM.GuestAgent.Unrestricted"]),
    (require.on_guests("VM.PowerMgmt"), {"vmids": [100, 101]}, [f"{VM} VM.PowerMgmt", "/vms/101 VM.PowerMgmt"]),
    (require.on_guests("VM.PowerMgmt"), {"vmids": []}, ["/vms/101 VM.PowerMgmt"]),
    (migration._may_migrate, {"network": ""}, [f"{VM} VM.Migrate"]),
    (migration._may_evacuate, {}, ["/nodes Sys.Modify", "/vms VM.Migrate"]),
    (may_update, {}, ["/nodes Sys.Modify", "/nodes Sys.PowerMgmt", "/vms VM.Migrate"]),
    (backups._may_back_up, {"values": {"mode": "stop"}}, []),
    (backups._may_back_up, {"values": {"ionice": "7"}}, ["/ Sys.Modify"]),
    (backups._may_prune, {"storage": "nas", "vmid": None}, [f"{NAS} Datastore.Allocate"]),
    (backups._may_prune, {"storage": "nas"}, [f"{NAS} Datastore.AllocateSpace", f"{VM} VM.Backup"]),
    (backups._may_restore_disk, {"volume": BACKUP},
     [f"{VM} VM.Backup", f"{VM} VM.Config.Disk", f"{NAS} Datastore.AllocateSpace", "/vms/101 VM.Backup"]),
    (reads, {"volume": BACKUP}, [f"{NAS} Datastore.Allocate"]),
    (reads, {"volume": "nas:100/vm-100-disk-0.raw"}, [f"{NAS} Datastore.Audit", f"{VM} VM.Config.Disk"]),
    (reads, {"volume": "nas:iso/a.iso"}, [f"{NAS} Datastore.Audit"]),
    (reads, {"volume": "nas:vztmpl/a.tar.zst"}, [f"{NAS} Datastore.AllocateSpace"]),
    (reads, {"volume": "nas:import/a.qcow2"}, [f"{NAS} Datastore.Audit"]),
    (users._may_add, {"userid": BOB, "groups": []}, [ALLOCATE_USER, "/access/groups User.Modify"]),
    (users._may_add, {"userid": BOB, "groups": ["staff"]}, [ALLOCATE_USER, f"{STAFF} User.Modify"]),
    (users._may_change, {"userid": BOB, "groups": ["ops"]}, [f"{STAFF} User.Modify", "/access/groups/ops User.Modify"]),
    (users._may_set_password, {"userid": ALICE}, []),
    (users._may_set_password, {"userid": BOB}, [ALLOCATE_USER, f"{STAFF} User.Modify"]),
    (user_checks.self_or_auditor, {"userid": BOB}, [f"{STAFF} Sys.Audit"]),
    (factor_handlers._may_unlock, {"userid": CHARLIE}, ["/access/groups User.Modify"]),
    (session_handlers._may_manage, {"userid": BOB}, [f"{STAFF} User.Modify"]),
    (realm_handlers._may_sync, {"realm": "pve"}, [ALLOCATE_USER, "/access/groups User.Modify"]),
    (acl_handlers._may_read_group, {"groupid": "staff"}, [f"{STAFF} Group.Allocate"]),
    (acl_handlers._may_read_group, {"groupid": "staff"}, ["/access/groups Sys.Audit"]),
    (acl_handlers.may_read_permissions, {"userid": TOKEN}, []),
    (acl_handlers.may_read_permissions, {"userid": BOB}, ["/access Sys.Audit"]),
]  # fmt: skip
# Privileges that look sufficient and are not.
REFUSED = [
    (guests.read_config, {"snapshot": ""}, [f"{VM} VM.Snapshot"]),
    (guests.start, {"force_cpu": "host"}, [f"{VM} VM.PowerMgmt"]),
    (migration._may_migrate, {"network": "192.0.2.0/24"}, [f"{VM} VM.Migrate"]),
    (backups._may_back_up, {"values": {"script": "/hook"}}, ["/ Sys.Modify"]),
    (backups._may_read, {"volume": "/srv/a.tar"}, ["/ Sys.Modify"]),
    (reads, {"volume": BACKUP}, [f"{NAS} Datastore.Audit", "/vms/101 VM.Backup"]),
    (reads, {"volume": "nas:snippets/a.yml"}, [f"{NAS} Datastore.Audit", f"{NAS} Datastore.AllocateSpace"]),
    (user_checks.self_or_manager, {"userid": BOB}, [f"{STAFF} Sys.Audit"]),
    (user_checks.self_or_manager, {"userid": CHARLIE}, [f"{STAFF} User.Modify"]),
    (user_checks.self_or_manager, {"userid": ROOT}, ["/access/groups User.Modify"]),
    (users._may_set_password, {"user": TOKEN, "userid": BOB}, [ALLOCATE_USER, f"{STAFF} User.Modify"]),
    (factor_handlers._may_change, {"user": TOKEN, "userid": ALICE}, []),
    (factor_handlers._may_unlock, {"user": TOKEN, "userid": ALICE}, []),
    (session_handlers._may_manage, {"user": TOKEN, "userid": None}, []),
]  # fmt: skip


def passes(check, fields, grants):
    return is_allowed(check, rights_of_alice(*grants), SimpleNamespace(**{"user": ALICE, "vmid": 100} | fields))


def test_each_listed_privilege_is_needed_and_no_other():
    for check, fields, grants in NEEDED:
        assert passes(check, fields, grants), (check, fields)
        for missing in grants:
            assert not passes(check, fields, set(grants) - {missing}), (check, fields, missing)


def test_similar_privileges_are_not_enough():
    assert [case for case in REFUSED if passes(*case)] == []


def test_only_root_skips_a_lock():
    cases = ((ROOT, True), (ROOT, False), (ALICE, True), ("root@pam!ci", True))
    skipped = [bool(guests.skipped_lock(SimpleNamespace(user=user, skip_lock=skip))) for user, skip in cases]
    assert skipped == [True, False, False, False]


def test_a_guests_backups_are_listed_for_its_auditors_and_backup_operators():
    rights = rights_of_alice("/vms/100 VM.Audit", "/vms/101 VM.Backup", "/vms/102 VM.Console")
    assert [may_see_backups(rights, ALICE, each) for each in (100, 101, 102)] == [True, True, False]


@pytest.mark.parametrize(
    ("setting", "privilege", "limit"),
    [
        ("", "AllocateSpace", 5),
        ("", "Allocate", None),
        ("2", "Allocate", 2),
        ("0", "Allocate", 0),
        ("-1", "Audit", None),
    ],
)
def test_the_limit_of_protected_backups(setting, privilege, limit):
    line = f"\tmax-protected-backups {setting}\n" if setting else ""
    storage = storages(f"dir: nas\n\tpath /nas\n{line}".encode())[1]
    rights = rights_of_alice(f"{NAS} Datastore.{privilege}")
    for count in range(8):
        try:
            check_protectable(rights, ALICE, storage, [{"protected": True}] * count + [{"protected": False}])
        except Conflict:
            break
    else:
        count = None
    assert count == limit
