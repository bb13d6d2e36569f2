"""A restore after nodes, guests or accounts have been renamed, removed or replaced."""

from cluster.access import sessions
from cluster.node.store.operations import writes
from cluster.replica.tree import Tree
from cluster.store_files.restore.past import Past, content_in
from cluster.store_files.restore.plan import plan_restore
from tests.store_files.examples import commit, files_of


def restored(then, now, **history):
    """The edits are unknown, so a guest's ID alone does not show that it is the same guest."""
    before, tree = (commit(Tree(), writes({path: text.encode() for path, text in it.items()})) for it in (then, now))
    changed = frozenset(path for path, _ in then.items() ^ now.items())
    plan = plan_restore(tree, "", (), 1000, Past(lambda path: content_in(before, path), changed, **history))
    return {path: data.decode() for path, data in files_of(commit(tree, plan.operations)).items()}, plan


def test_settings_follow_a_renamed_node_and_skip_removed_and_later_ones():
    storage = "dir: x\n\tpath /x\n\tnodes {}\n"
    then = {"nodes/a/config": "old", "nodes/gone/config": "old", "storage.cfg": storage.format("a,gone")}
    now = {"nodes/c/config": "new", "nodes/later/config": "new"}
    files, _ = restored(then, now, renames=(("a", "b"), ("b", "c")))
    assert files == {"nodes/c/config": "old", "nodes/later/config": "new", "storage.cfg": storage.format("c")}


def test_a_guest_and_its_firewall_are_restored_only_with_the_same_uuid_or_mac_address():
    for folder, identity in ("qemu-server", "smbios1: uuid={}"), ("lxc", "net0: name=eth0,hwaddr={}"):
        path = f"nodes/a/{folder}/100.conf"
        then, same, other = (
            {path: f"cores: {cores}\n{identity.format(value)}\n", "firewall/100.fw": cores}
            for cores, value in ("1A", "2A", "2B")
        )
        assert restored(then, same)[0] == then and restored(then, other)[0] == other


def test_a_later_account_is_deleted_with_its_credentials():
    users = "user:ann@pve:1:0::::::\n"
    now = {
        "user.cfg": f"{users}token:ann@pve!ci:0:1::\nuser:bob@pve:1:0::::::\n",
        "priv/shadow.cfg": "ann:a:\nbob:b:\n",
        "priv/token.cfg": "ann@pve!ci c\n",
    }
    files, plan = restored(now | {"user.cfg": users}, now)
    assert plan.removed_accounts == ["ann@pve!ci", "bob@pve"]
    assert (files["priv/shadow.cfg"], files["priv/token.cfg"]) == ("ann:a:\n", "")
    assert sessions.parse(files["priv/sessions.cfg"].encode()).ended == {"bob@pve": 1000}


def test_a_later_expiry_date_is_reported_for_a_user_and_refused_for_a_token():
    text = "user:ann@pve:1:{0}::::::\ntoken:ann@pve!ci:{0}:1::\n"
    for then, now, token in (4, 5, 4), (6, 5, 5), (0, 5, 5), (5, 0, 5):
        files, plan = restored({"user.cfg": text.format(then)}, {"user.cfg": text.format(now)})
        assert f"ann@pve:1:{then}:" in files["user.cfg"] and f"!ci:{token}:" in files["user.cfg"]
        assert [each["kind"] for each in plan.returning] == (["user", "token"] if token != then else [])


def test_a_returning_user_stays_disabled_or_loses_legacy_totp_keys():
    then = {"user.cfg": "user:ann@ld:1:0:::::JBSWY3DPEHPK3PXP:\nuser:bob@ld:0:0::::::\n"}
    lines = restored(then, {"user.cfg": ""})[0]["user.cfg"].splitlines()
    assert lines[:2] == ["user:ann@ld:0:0::::::", "user:bob@ld:0:0::::::"]
