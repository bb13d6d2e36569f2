"""The built-in roles have Proxmox VE's privileges."""

from cluster.access.privileges import BUILT_IN, PRIVILEGES

ROLES = """
Auditor Datastore.Audit Mapping.Audit Pool.Audit SDN.Audit Sys.Audit VM.Audit VM.GuestAgent.Audit
DatastoreAdmin Datastore.Allocate,AllocateSpace,AllocateTemplate,Audit
DatastoreUser Datastore.AllocateSpace,Audit
MappingAdmin Mapping.Audit,Modify,Use
MappingUser Mapping.Audit,Use
PoolAdmin Pool.Allocate,Audit
PoolUser Pool.Audit
SDNAdmin SDN.Allocate,Audit,Use
SDNUser SDN.Audit,Use
SysAdmin Sys.Audit,Console,Syslog
TemplateUser VM.Audit,Clone
UserAdmin Group.Allocate Realm.AllocateUser User.Modify
VMUser VM.Audit,Backup,Console,PowerMgmt VM.Config.CDROM,Cloudinit VM.GuestAgent.Audit,FileRead,FileSystemMgmt,FileWrite
"""


def expanded(words):
    return {
        f"{family}.{name}" for family, names in (each.rsplit(".", 1) for each in words) for name in names.split(",")
    }


def test_each_role_has_exactly_its_privileges():
    for role, *words in map(str.split, ROLES.strip().splitlines()):
        assert BUILT_IN[f"PVE{role}"] == expanded(words), role
    only_root = "Sys.AccessNetwork,Incoming,Modify,PowerMgmt Realm.Allocate Permissions.Modify Mapping.Modify"
    assert PRIVILEGES - BUILT_IN["PVEAdmin"] == expanded(only_root.split())
