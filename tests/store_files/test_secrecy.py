"""Who may read each file, and which values are masked, as in docs/reference/files.md."""

from cluster.store_files import own_secrets
from cluster.store_files.catalog import declaration_of, secrets_in
from cluster.store_files.declaration import Readers

READERS = {
    Readers.ROOT: "priv/x nodes/a/priv/x x.key nodes/a/x.key.bak sdn/.lock ha/fence.cfg nodes/a/restic.json",
    Readers.GUEST: "nodes/a/lxc/100.conf firewall/100.fw backups/100.json replication-runs/100-0 nodes/a/copies/100 "
    "firewall/trials/firewall%2F100.fw nodes/a/stale-disks/100 nodes/a/migration-leftovers/100",
    Readers.ALL_GUESTS: "nodes/a/deleted-guests/100-1.conf nodes/a/deleted-guests/100-1.conf.fw nodes/a/lxc/100.conf~ "
    "nodes/a/deleted-guests/100-1.conf.acl nodes/a/qemu-server/x sdn/pve-ipam-state.json sdn/mac-cache.json",
    Readers.AUDITORS: "user.cfg storage.cfg firewall/cluster.fw notes.txt",
}
# The secret parts are in angle brackets.
TEXTS = {
    "nodes/a/deleted-guests/100-1.conf": "cipassword: <a b>\nciuser: ann\n",
    "domains.cfg": "\tclient-key <a>\n\tclient-id b\n#\tpassword <c>\n\ttfa type=yubico,key=<d>,id=1\n",
    "user.cfg": "user:a@pve:1:0:A:B:c:d:<KEY>:\nuser:b@pve:1:0:::::x!oath:\nuser:c@pve:1:0:::::x:\n",
    "alerts.cfg": "\turl https://example.org/<a?b>\n\turl https://example.org\n\ttemplate <c>\n",
    "datacenter.cfg": "http_proxy: http://ann:<a@b>@proxy:3128\ntemplate-server: https://ann:<c>@example.org\n",
    "storage.cfg": "\tpassword <a>\n\tsecret-key <b>\n\tkeyring <c>\n\trestic-repository rest:https://ann:<d>@nas/\n",
    "corosync.conf": "  key: <a>\n  keyfile: /b\n",
    "ceph.conf": "key = <a>\nkeyring = /b\n",
    "status.cfg": "\ttoken <a>\n\totel-headers <b>\n",
    "notifications.cfg": "\turl https://example.org/<a>\n\theader <b>\n\tbody <c>\n",
    "sdn/ipams.cfg": "\ttoken <a>\n",
    "sdn/dns.cfg": "\tkey <a>\n",
    "domains.cfg.bak": "\tclient-key <a>\ncipassword: <b>\n",
}


def test_each_kind_of_file_has_its_documented_readers():
    expected = {path: readers for readers, paths in READERS.items() for path in paths.split()}
    assert {path: declaration_of(path).readers for path in expected} == expected


def test_exactly_the_secret_values_are_masked():
    for path, text in TEXTS.items():
        parts, secrets = text.replace(">", "<").split("<"), secrets_in(path)
        assert secrets.masked("".join(parts).encode()).decode() == "**********".join(parts[::2])
        assert secrets.privilege == ("Sys.Modify" if path in ("alerts.cfg", "datacenter.cfg") else ""), path


def test_a_key_rotation_lists_the_secrets_that_it_cannot_change():
    listed = "priv/shadow.cfg priv/token.cfg priv/tfa.cfg priv/realm/a.pw priv/storage/a.pw priv/ceph.mon.keyring "
    listed += "priv/rescued/priv/fence.cfg priv/alerts.cfg priv/acme/a nodes/a/pveproxy-ssl.key priv/witness.json "
    paths = [*listed.split(), "storage.cfg", "priv/notes"]
    files = dict.fromkeys([*paths, "priv/authkey.key", "jobs.cfg"], b"password x\n") | {"priv/empty": b"\n"}
    assert [line.partition(": ")[2] for line in own_secrets.describe(files)] == paths
