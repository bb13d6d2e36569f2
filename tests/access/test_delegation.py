"""The limits for users who are not administrators: ACL changes, the space in `user.cfg`, and stored secrets."""

from cluster.access import bridge_grants, delegation, domains, reserve, stored_secrets, user_cfg
from cluster.access.permissions import Permissions
from cluster.access.privileges import BUILT_IN
from cluster.errors import QuireError
from cluster.formats.sections import Section

HEAD = "user:ann@pve:1:\nuser:bob@pve:1:\ngroup:ops:bob@pve:\npool:lab::100:\npool:lab/a::101:\n"


def config(entries):
    return user_cfg.parse((HEAD + "".join(f"acl:1:{each}:\n" for each in entries.split())).encode())


def passes(check, *arguments, **options):
    try:
        check(*arguments, **options)
    except QuireError:
        return False
    return True


def test_only_the_allocate_privilege_of_the_objects_kind_allows_acl_changes():
    paths = ("/vms/100", "/storage/nas", "/pool/lab", "/vms", "/nodes/alpha")
    names = ("VM.Allocate", "Datastore.Allocate", "Pool.Allocate", "Permissions.Modify")
    allowed = [tuple(path for path in paths if delegation.may_edit({name: True}, path)) for name in names]
    assert allowed == [("/vms/100",), ("/storage/nas",), ("/pool/lab",), paths]


def test_a_role_needs_all_its_privileges_and_on_a_pool_their_propagation():
    held = {"VM.Audit": True, "VM.Console": False}
    for path, privileges, propagate, expected in [
        ("/vms/100", "VM.Audit VM.Console", True, True), ("/vms/100", "VM.Audit VM.Clone", False, False),
        ("/storage/nas", "VM.Console", True, True), ("/vms/100", "", False, False),
        ("/pool/lab", "VM.Audit VM.Console", True, False), ("/pool/lab", "VM.Console", False, True),
        ("/pool/lab", "VM.Audit", True, True),
    ]:  # fmt: skip
        assert passes(delegation.check_role, held, path, "R", {*privileges.split()}, propagate=propagate) == expected


def test_no_user_gains_or_loses_what_the_caller_lacks():
    for before, added, expected in [
        ("", "/vms/200:bob@pve:PVEVMUser", True),
        ("/:bob@pve:PVEAuditor", "/vms/200:bob@pve:PVEVMUser", True),  # Sys.Audit has no effect on a guest
        ("/:bob@pve:Administrator", "/vms/200:bob@pve:PVEVMUser", False),
        ("/:bob@pve:Administrator", "/vms/200:@ops:PVEVMUser", False),
        ("/vms:bob@pve:NoAccess", "/vms/200:bob@pve:PVEVMUser", False),
        ("", "/pool/lab:bob@pve:PVEVMUser", True),
        ("/vms/101:ann@pve:PVEAuditor /pool/lab/a:ann@pve:PVEPoolUser", "/pool/lab:bob@pve:PVEVMUser", False),
        ("/vms/100:ann@pve:NoAccess", "/pool/lab:bob@pve:PVEVMUser", False),
    ]:
        path, subject, _ = added.split(":")
        before += " /pool/lab:ann@pve:PVEVMAdmin,PVEPoolAdmin /vms/200:ann@pve:PVEVMAdmin"
        versions = config(before), config(f"{before} {added}")
        for old, new in versions, versions[::-1]:
            assert passes(delegation.check_effect, old, new, "ann@pve", path, [subject]) == expected, (before, added)


def test_the_end_of_user_cfg_is_reserved_for_administrators():
    users = config("/access/groups:ann@pve:PVEUserAdmin /:bob@pve:PVEVMAdmin")
    for essential, limit in (False, 768 << 10), (True, 896 << 10):
        cases = [(0, limit, "bob"), (0, limit + 1, "bob"), (limit + 1, limit + 1, "bob"), (0, limit + 1, "ann")]
        assert [
            passes(reserve.check, "user.cfg", bytes(old), bytes(new), users, f"{name}@pve", essential=essential)
            for old, new, name in cases
        ] == [True, False, True, True]


def test_restricting_bridges_keeps_each_users_privileges_and_denials():
    users = config(
        "/:ann@pve:PVEAuditor /vms:@ops:PVEVMAdmin /:@ops:PVEAuditor /sdn/zones/localnetwork/b:@ops:NoAccess"
    )
    assert bridge_grants.affected(users) == bridge_grants.keep_access(users) == ["@ops"]
    rules = Permissions(users)
    assert rules.held("bob@pve", "/sdn/zones/localnetwork/a").keys() == BUILT_IN["PVEAuditor"] | {"SDN.Use"}
    assert rules.held("bob@pve", "/sdn/zones/localnetwork/b") == {} and bridge_grants.keep_access(users) == []


def test_a_stored_password_follows_no_change_of_server_port_or_encryption():
    def keeps(changes, user="ann@pve"):
        realm = {"server1": "a", "server2": "b", "mode": "ldaps"}
        before, after = (domains.addresses(Section("ldap", "x", each)) for each in (realm, realm | changes))
        return passes(stored_secrets.check_kept, ["password"], before, after, user)

    assert all(map(keeps, [{}, {"server2": ""}, {"port": "636"}, {"mode": "", "secure": "1"}, {"verify": "1"}]))
    moved = [{"server2": "c"}, {"port": "389"}, {"mode": "ldap+starttls"}, {"verify": "0"}, {"capath": "/x"}]
    assert not any(map(keeps, moved)) and keeps(moved[0], "root@pam")
    assert not passes(stored_secrets.check_kept, ["password"], None, frozenset(), "ann@pve")
    assert [domains.ldap_port({"mode": each}) for each in ("", "ldap+starttls", "LDAPS")] == ["389", "389", "636"]
