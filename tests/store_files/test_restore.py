"""The rules of a restore from the history, on a tree in memory."""

import re

import pytest

from cluster.access import user_cfg
from cluster.availability import resources
from cluster.corosync import conf
from cluster.model import Link, Node
from cluster.node.store.operations import writes
from cluster.replica.operations import Command
from cluster.replica.tree import Tree
from cluster.store_files.catalog import FILES
from cluster.store_files.declaration import Join, Readers, Restore
from cluster.store_files.restore.past import Edit, Past, content_in
from cluster.store_files.restore.plan import NEVER, plan_restore

VM = "nodes/alpha/qemu-server/100.conf"
DISK_0, DISK_1 = "local:100/vm-100-disk-0.raw", "local:100/vm-100-disk-1.raw"
BOB = "user:bob@pve:1:0::::::\n"


def tree_of(files):
    tree = Tree()
    commit(tree, writes({path: text.encode() for path, text in {"nodes/alpha/config": "", **files}.items()}))
    return tree


def commit(tree, operations):
    tree.apply(Command("request", 1, 0, "root@pam", "api", tuple(operations)))


class Restored:
    """Restores `scope` after one change has turned the files `then` into `now`."""

    def __init__(self, then, now, scope="", by_hand=False, running=()):
        before, tree = tree_of(then), tree_of(now)
        changed = frozenset(path for path in then.keys() | now.keys() if then.get(path) != now.get(path))
        edit = Edit(tuple((path, "file" if path in now else "removed") for path in changed), by_hand)
        self.plan = plan_restore(
            tree, scope, running, 1000, Past(lambda path: content_in(before, path), changed, (edit,))
        )
        commit(tree, self.plan.operations)
        self.files = {path: data.decode() for path in then.keys() | now.keys() if (data := tree.read(path)) is not None}
        self.reasons = " ".join(each["reason"] for each in self.plan.skipped)
        self.returning = [each["description"] for each in self.plan.returning]

    @property
    def users(self):
        return user_cfg.parse(self.files["user.cfg"].encode())


def test_no_generated_file_state_or_private_file_is_declared_restorable():
    def is_setting(file):
        is_private = file.readers is Readers.ROOT and not file.pattern.endswith("/fence.cfg")
        return not (file.join is Join.IGNORE or file.stays_with_cluster or is_private)

    assert [each.pattern for each in FILES if each.restore not in NEVER and not is_setting(each)] == ["corosync.conf"]


@pytest.mark.parametrize("is_named", [False, True])
def test_every_such_file_is_neither_rewound_nor_deleted_nor_recreated(is_named):
    for file in (each for each in FILES if each.restore in NEVER):
        path = re.sub(r"\*+", "x", file.pattern).format(node="alpha", guest=100)
        for then, now in (({path: "old"}, {path: "new"}), ({}, {path: "new"}), ({path: "old"}, {})):
            restored = Restored(then, now, path if is_named else "", by_hand=True)
            assert restored.files == now and restored.plan.skipped == [{"path": path, "reason": NEVER[file.restore]}]
            assert bool(restored.plan.refusal) == is_named


def test_every_kind_of_restore_is_used():
    assert {each.restore for each in FILES} == set(Restore)


# --- guests -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("then", "now", "expected"),
    [
        (f"boot: order=scsi1;net0\nscsi1: {DISK_1}\n", "", "boot: order=net0\n"),  # deleted, or another guest's
        ("", f"scsi1: {DISK_1}\n", None),
        (f"scsi1: {DISK_1}\n", f"unused0: {DISK_1}\n", None),
        (f"unused0: {DISK_1}\n", "", None),
        (f"scsi0: {DISK_0},ssd=1,size=1G\n", f"scsi0: {DISK_0},size=2G\n", f"scsi0: {DISK_0},ssd=1,size=2G\n"),
        ("ide2: none,media=cdrom\n", "ide2: local:iso/a.iso,media=cdrom\n", "ide2: none,media=cdrom\n"),
        ("cores: 2\nlock: backup\n\n[special:unfinished]\nunfinished-images: x\n", "", "cores: 2\n"),
        ("cores: 2\n", "lock: migrate\n", None),
        ("cores: 2\n", "template: 1\n", "cores: 2\ntemplate: 1\n"),
        ("parent: old\n\n[old]\nsnaptime: 1\n", "parent: new\n\n[new]\nsnaptime: 2\n", None),
        (f"lock: suspended\nvmstate: {DISK_1}\n", "", None),
    ],
)
def test_a_guest_keeps_its_volumes_snapshots_and_lock(then, now, expected):
    for scope in ("", VM):
        assert Restored({VM: then}, {VM: now}, scope).files[VM] == (now if expected is None else expected)


def test_a_manual_edit_is_undone_as_a_whole_unless_another_guest_has_the_disk():
    then = {VM: f"name: web\nscsi0: {DISK_0}\n\n[one]\nsnaptime: 1\n"}
    assert Restored(then, {VM: ""}, VM, by_hand=True).files == then
    other = {"nodes/alpha/qemu-server/101.conf": f"scsi0: {DISK_0}\n"}
    assert Restored(then, {VM: "", **other}, VM, by_hand=True).files[VM] == "name: web\n"


def test_no_file_refers_to_a_deleted_guest_again():
    then = {
        "ha/resources.cfg": "vm: 100\n",
        "user.cfg": f"{BOB}acl:1:/vms/100:bob@pve:PVEVMAdmin:\n",
        "sdn/port-forwards.cfg": "forward: web\n\tvnet lan\n\tvmid 100\n",
        "replication.cfg": "local: 100-0\n\ttarget beta\n",
    }
    restored = Restored({**then, VM: ""}, dict.fromkeys(then, "") | {"user.cfg": BOB})
    assert [path for path, text in restored.files.items() if "100" in text] == [] and VM not in restored.files


def test_a_replication_job_keeps_the_direction_that_a_migration_gave_it():
    job = "local: 100-0\n\ttarget {}\n\tschedule {}\n\tsource {}\n"
    then, now = job.format("beta", "*/5", "alpha"), job.format("alpha", "*/30", "beta")
    restored = Restored({"replication.cfg": then}, {"replication.cfg": now})
    assert restored.files["replication.cfg"] == job.format("alpha", "*/5", "beta")


def test_a_restore_makes_ha_neither_start_nor_stop_a_guest():
    then = "vm: 100\n\tstate stopped\n\tmax_restart 5\n\nvm: 101\n\nvm: 102\n\tstate stopped\n\nvm: 103\n"
    now = "vm: 100\n\tstate started\n\nvm: 101\n\tstate disabled\n"
    restored = Restored({resources.PATH: then}, {resources.PATH: now}, running=(100, 102))
    found = resources.parse(restored.files[resources.PATH].encode())[0]
    assert [each.state for each in found.values()] == ["started", "disabled", "started", "stopped"]
    assert found["vm:100"].max_restart == 5


def test_a_later_guest_keeps_its_ha_resource_and_pool_and_other_losses_are_named():
    now = {VM: "name: new\n", resources.PATH: "vm: 100\n", "user.cfg": "pool:lab::100::\n"}
    restored = Restored({"user.cfg": "pool:lab::::\n"}, now)
    assert restored.files[resources.PATH] == "vm: 100\n" and restored.users.pools["lab"].guests == ("100",)
    assert restored.plan.warnings == []
    assert Restored({"user.cfg": ""}, now).plan.warnings == [
        "These guests stay, but lose their entries in user.cfg: 100."
    ]


# --- users ------------------------------------------------------------------------------------------------------------


def test_credentials_that_were_revoked_in_user_cfg_alone_return_only_if_it_is_named():
    secrets = {"priv/shadow.cfg": "bob:hash:\n", "priv/token.cfg": "root@pam!ci hash\n"}
    text = f"{BOB}user:root@pam:1:0::::::\ntoken:root@pam!ci:0:1::\nacl:1:/:root@pam!ci:Administrator:\n"
    then, now = {"user.cfg": text, **secrets}, {"user.cfg": "", **secrets}
    restored = Restored(then, now)
    assert not restored.users.users["bob@pve"].enabled and "root@pam!ci" not in restored.files["user.cfg"]
    assert restored.returning == ["User bob@pve, disabled"] and "root@pam!ci is left out" in restored.reasons
    restored = Restored(then, now, "user.cfg")
    assert restored.files == then
    assert restored.returning[:2] == [
        "User bob@pve, who can sign in again",
        "API token root@pam!ci, whose secret works again",
    ]


def test_a_user_whose_second_factor_was_deleted_returns_disabled():
    factors = '{"users": {"eve@ldap": {"totp": [{"id": "1", "entry": "otpauth://totp/x?secret=AAAA"}]}}}'
    then = {"user.cfg": "user:eve@ldap:1:0:::::x:\nuser:pat@ldap:1:0::::::\n", "priv/tfa.cfg": factors}
    restored = Restored(then, {"user.cfg": "", "priv/tfa.cfg": "{}"}, "user.cfg")
    assert restored.returning == ["User eve@ldap, disabled", "User pat@ldap, who can sign in again"]
    assert not restored.users.users["eve@ldap"].enabled


def test_totp_keys_and_a_tokens_expiry_are_not_rewound():
    then = "user:bob@pve:1:0:::::JBSWY3DPEHPK3PXP:\ntoken:bob@pve!ci:0:1::\n"
    user = Restored({"user.cfg": then}, {"user.cfg": f"{BOB}token:bob@pve!ci:5:1::\n"}).users.users["bob@pve"]
    assert (user.keys, user.tokens["ci"].expire_s) == ("", 5)


@pytest.mark.parametrize(
    ("then", "now", "expected"),
    [
        (BOB, BOB.replace(":1:", ":0:"), "User bob@pve, enabled again or with a later expiry date"),
        (f"{BOB}token:bob@pve!ci:0:0::\n", f"{BOB}token:bob@pve!ci:0:1::\n", "API token bob@pve!ci, without privilege"),
        (f"{BOB}group:ops:bob@pve::\n", f"{BOB}group:ops:::\n", "Membership of bob@pve in group ops"),
        ("role:Ops:VM.Audit,VM.Console:\n", "role:Ops:VM.Audit:\n", "VM.Console in role Ops"),
        ("pool:lab::7::\n", "pool:lab::::\n", "Membership of 7 in pool lab"),
        ("acl:1:/:@ops:PVEAuditor:\n", "acl:0:/:@ops:PVEAuditor:\n", "Role PVEAuditor on / for @ops"),
        (
            f"{BOB}role:See:VM.Audit:\nacl:1:/:bob@pve:See:\n",
            f"{BOB}role:See:VM.Audit:\nacl:1:/:bob@pve:See:\nacl:1:/vms/7:bob@pve:NoAccess:\n",
            "VM.Audit on /vms/7 for bob@pve",
        ),
    ],
)
def test_every_way_to_regain_access_is_named(then, now, expected):
    (named,) = Restored({"user.cfg": then}, {"user.cfg": now}).returning
    assert named.startswith(expected)


def test_the_access_that_returns_with_a_realm_is_named():
    users = {"user.cfg": "user:ann@ld:1:0::::::\nacl:1:/:ann@ld:Administrator:\n"}
    realm = "ldap: ld\n\tserver1 one\n"
    then = {**users, "domains.cfg": realm}
    assert Restored(then, users).returning == [
        "User ann@ld, who can sign in again",
        "Role Administrator on / for ann@ld",
        "Sign-in through realm ld",
    ]
    assert Restored(then, {**users, "domains.cfg": realm.replace("one", "two") + "\ttfa type=oath\n"}).returning == [
        "Sign-in through realm ld without a second factor",
        "Sign-in through realm ld with other settings: server1",
    ]


# --- entries with secrets ---------------------------------------------------------------------------------------------

ENTRIES = [
    ("storage.cfg", "cifs: nas\n\tserver {}\n", "priv/storage/nas.pw", "password={}\n"),
    ("domains.cfg", "ldap: nas\n\tserver1 {}\n", "priv/realm/nas.pw", "{}\n"),
    ("status.cfg", "influxdb: nas\n\tserver {}\n", "priv/metricserver/nas.pw", "{}"),
    ("alerts.cfg", "webhook: nas\n\turl https://{}/\n", "priv/alerts.cfg", "webhook: nas\n\tsecret {}\n"),
]


@pytest.mark.parametrize(("path", "entry", "secret_path", "secret"), ENTRIES)
def test_an_entry_returns_only_with_its_own_secret(path, entry, secret_path, secret):
    then = {path: entry.format("old"), secret_path: secret.format("one")}
    for now in ({path: ""}, {**then, path: entry.format("new")}):
        restored = Restored(then, now)
        assert {key: text.strip() for key, text in restored.files.items()} == {key: then[key].strip() for key in then}
        assert not restored.reasons
    now = {path: entry.format("new"), secret_path: secret.format("two")}
    for earlier, reason in ((then, "nas stays as it is"), ({}, "nas was created later")):
        restored = Restored(earlier, now)
        assert restored.files == now and reason in restored.reasons
    cleared = {path: entry.format("new")}
    assert Restored(then, cleared, "priv").files == Restored(then, cleared).files == cleared


@pytest.mark.parametrize(
    ("path", "secret", "other"),
    [
        ("domains.cfg", "openid: sso\n\tclient-key {}\n", "\npve: pve\n\tcomment {}\n"),
        ("alerts.cfg", "webhook: chat\n\turl https://chat/{}\n", "\nrule: disk\n\tseverity {}\n"),
        ("priv/fence.cfg", "fence: alpha\n\tsnmp_priv_passwd {}\n", "\nfence: beta\n\tip {}\n"),
        ("status.cfg", "influxdb: db\n\ttoken {}\n", "\ngraphite: g\n\tserver {}\n"),
        ("datacenter.cfg", "http_proxy: http://me:{}@proxy\n", "keyboard: {}\n"),
        (VM, "cipassword: {}\n", "name: {}\n"),
    ],
)
def test_a_secret_in_a_settings_file_is_not_rewound(path, secret, other):
    then, now = ({path: secret.format(each) + other.format(each)} for each in ("old", "new"))
    for scope in ("", path):
        restored = Restored(then, now, scope, by_hand=True)
        assert secret.format("new") in restored.files[path] and other.format("old") in restored.files[path]
        assert secret.format("old") not in restored.files[path] and "password or key has changed" in restored.reasons


def test_an_unknown_private_file_is_not_called_a_key():
    refusal = Restored({"priv/notes.txt": "old"}, {"priv/notes.txt": "new"}, "priv/notes.txt").plan.refusal
    assert "unknown private files" in refusal and "pvecm store show" in refusal


def test_a_newer_storage_stays_while_a_guest_uses_it():
    used, guest = "dir: fast\n\tpath /fast\n", {VM: "scsi0: fast:100/vm-100-disk-0.raw\n"}
    restored = Restored({}, {"storage.cfg": f"{used}\ndir: spare\n\tpath /spare\n", **guest})
    assert restored.files == {"storage.cfg": used, **guest} and "Storage fast stays" in restored.reasons


# --- corosync and Ceph ------------------------------------------------------------------------------------------------


def test_corosync_conf_is_restored_only_by_name_and_keeps_the_members():
    alone = conf.new("office", Node("alpha", 1, 1, (Link(0, "10.0.0.1"),)))
    joined = conf.add_node(alone, Node("beta", 2, 1, (Link(0, "10.0.0.2"),)))
    then, now = (
        {"corosync.conf": text} for text in (conf.render(alone), conf.render(joined).replace("debug: off", "debug: on"))
    )
    assert Restored(then, now).files == now
    assert Restored(then, now, "corosync.conf").files["corosync.conf"] == conf.render(conf.raise_version(joined))
    assert Restored(then, {}, "corosync.conf").plan.refusal and Restored({}, now, "corosync.conf").plan.refusal


def test_the_ceph_conf_of_a_deployed_cluster_is_restored_only_by_name_and_with_the_same_monitors():
    def files(monitors, size):
        text = f"[global]\nmon_host = {monitors}\nosd_pool_default_size = {size}\n"
        return {"ceph.conf": text, "ceph/deployment.json": "{}"}

    then, tuned, grown = files("10.0.0.1", 3), files("10.0.0.1", 2), files("10.0.0.1 10.0.0.2", 2)
    assert Restored(then, tuned).files == tuned and Restored(then, {}).files == {}
    assert Restored(then, tuned, "ceph.conf").files == then
    assert Restored(then, grown, "ceph.conf").files == grown
    assert Restored({"ceph.conf": "old"}, {"ceph.conf": "new"}).files == {"ceph.conf": "old"}
