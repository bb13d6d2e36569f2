"""Values that Proxmox VE accepts work, or their refusal names the character."""

import pytest

from cluster.errors import InvalidInput
from cluster.storage import edits
from cluster.storage.definition import storages
from cluster.storage.mount_table import mounts, why_not_mounted
from cluster.storage.names import folder_of

REQUIRED = {
    "dir": {"path": "/srv"},
    "nfs": {"server": "nas", "export": "/vm"},
    "cifs": {"server": "nas", "share": "vm"},
    "zfspool": {"pool": "tank"},
}


def added(kind, key, value):
    return storages(edits.added(b"", kind, "nas", REQUIRED[kind] | {key: value}))[1]


@pytest.mark.parametrize(
    ("kind", "key", "value", "stored"),
    [
        ("dir", "path", "/mnt/data/", "/mnt/data"),
        ("dir", "path", "//mnt/./data", "/mnt/data"),
        ("dir", "is_mountpoint", "True", None),
        ("dir", "is_mountpoint", "/media/My Disk/", "/media/My Disk"),
        ("dir", "content", "iso,backup,iso", "iso,backup"),
        ("dir", "prune-backups", "keep-all=yes,", "keep-all=1"),
        ("dir", "bwlimit", "move=976.5625", None),
        ("nfs", "export", "/mnt/tank/VM Storage #2 (old)", None),
        ("cifs", "share", "C# builds", None),
        ("cifs", "subdir", "/VM backups # old", None),
        ("cifs", "subdir", "/共有\N{IDEOGRAPHIC SPACE}VM", None),
        ("cifs", "domain", "BÜRO NORD", None),
        ("zfspool", "blocksize", "256k", None),
        ("zfspool", "blocksize", "1M", None),
        ("zfspool", "blocksize", "8192", None),
    ],
)
def test_a_value_is_accepted_and_read_back(kind, key, value, stored):
    assert added(kind, key, value).properties[key] == (stored or value)


@pytest.mark.parametrize(
    ("kind", "key", "value", "reason"),
    [
        ("cifs", "subdir", "/VM backups, old", 'must not contain ","'),
        ("cifs", "share", "vm,uid=0", 'must not contain ","'),
        ("cifs", "share", "vm/../c$", 'must not contain ".."'),
        ("cifs", "username", "CORP\\alice", 'must not contain "\\"'),
        ("nfs", "export", "/vm #old", 'must not contain "#"'),
        ("nfs", "export", "/vm\n\tpath /etc", "cannot be printed"),
        ("nfs", "path", "/mnt/my nas", "must not contain spaces"),
        ("dir", "content-dirs", "backup=/../dump", 'must not contain ".."'),
        ("dir", "content-dirs", "backup=/a,iso=a/", "different subdirectories"),
        ("dir", "path", "//", "an absolute path"),
        ("zfspool", "blocksize", "24k", "a power of two"),
        ("zfspool", "blocksize", "32M", "a power of two"),
    ],
)
def test_a_refusal_has_the_real_reason(kind, key, value, reason):
    with pytest.raises(InvalidInput) as refusal:
        added(kind, key, value)
    assert reason in refusal.value.fields[key]


@pytest.mark.parametrize(
    ("value", "folder"),
    [("backup=/dump2", "/srv/dump2"), ("iso=a; backup=dump/", "/srv/dump"), ("backup=/", "/srv")],
)
def test_content_directories_stay_in_the_storage(value, folder):
    assert folder_of(added("dir", "content-dirs", value), "backup") == folder


@pytest.mark.parametrize(
    ("kind", "key", "value", "source"),
    [
        ("cifs", "share", "C# builds", r"//nas/C\043\040builds"),
        ("cifs", "share", "data/vm/", "//nas/data/vm"),
        ("nfs", "export", "/VM Storage//a:b", r"[fd00::1]:/VM\040Storage/a:b"),
    ],
)
def test_a_share_is_recognized_in_the_mount_table(kind, key, value, source):
    storage, line = added(kind, key, value), "9 1 0:4 / /mnt/pve/nas rw - {} {} rw"
    assert why_not_mounted(storage, mounts(line.format(kind, source))) == ""
    assert "different share" in why_not_mounted(storage, mounts(line.format(kind, f"{source}2")))


def test_a_stored_mount_point_may_end_with_a_slash():
    found = storages(b"nfs: one\n\tpath /mnt/a/\n\ndir: two\n\tpath /mnt/a/b\n\tis_mountpoint /mnt/a/\n")[1:]
    assert [each.must_be_mounted for each in found] == ["/mnt/a", "/mnt/a"]


def test_zfs_volumes_are_a_multiple_of_the_block_size():
    assert [added("zfspool", "blocksize", each).can.size_step >> 20 for each in ("16k", "4m")] == [1, 4]


def test_stored_values_can_be_repeated_or_deleted_even_if_they_are_invalid():
    data = b"dir: old\n\tpath /mnt/my disk/\n\tformat vdi\n\tnocow 1\n\tfuture 1\n"
    given = {"path": "/mnt/my disk", "format": "vdi", "nocow": "1", "content": "iso"}
    assert storages(edits.changed(data, "old", given, ["future"]))[1].properties == given | {"path": "/mnt/my disk/"}


def test_an_edit_corrects_the_spelling_of_a_stored_value():
    data = edits.changed(b"zfspool: tank\n\tpool tank\n\tmountpoint /tank/\n", "tank", {"mountpoint": "/tank"}, ())
    assert storages(data)[1].properties["mountpoint"] == "/tank"


def outcome(act, *given):
    try:
        return bool(act(*given))
    except InvalidInput:
        return False


def test_the_values_on_both_sides_of_each_rule():
    for kind, key, accepted, refused in (
        ("nfs", "server", "fd00::1 192.0.2.1 a-1.b", "[fd00::1] -a a..b"),
        ("cifs", "options", "seal,noperm", "seal,Password=a credentials=/a secret=a conf=/a"),
        ("cifs", "smbversion", "default 2.0 2.1 3 3.0 3.11", "1.0 3.1"),
        ("dir", "max-protected-backups", "-1 0", "-2"),
        ("dir", "preallocation", "off metadata falloc full", "on"),
        ("dir", "prune-backups", "keep-hourly=1,keep-weekly=2,keep-monthly=3,keep-yearly=0", "keep-all=2 keep-last"),
        ("dir", "bwlimit", "5 clone=1,default=2,migration=3,restore=4", "backup=1 -1"),
        ("dir", "restic-repository", "/r sftp:al@nas:/r s3:https://nas/r", "r sftp:-o:/r rclone:a"),
        ("zfspool", "blocksize", "512 16M", "256"),
        ("zfspool", "pool", "tank/a:b", "tank/.. tank/ 1tank"),
        ("zfspool", "content", "images,rootdir none", "iso"),
    ):
        values = f"{accepted} {refused}".split()
        assert [each for each in values if outcome(added, kind, key, each)] == accepted.split()


def test_the_location_of_a_storages_data_cannot_be_changed():
    for kind, fixed, editable in (
        ("nfs", "server=a export=/a", "options=ro"),
        ("cifs", "server=a share=a subdir=/a", "username=a domain=a"),
        ("cephfs", "fs-name=a subdir=/a", "monhost=a fuse=1"),
        ("rbd", "pool=a namespace=a", "data-pool=a username=a krbd=1"),
        ("zfspool", "pool=a", "sparse=1 mountpoint=/a"),
        ("lvmthin", "vgname=a thinpool=a", "disable=1"),
        ("dir", "path=/a restic-repository=/a", "shared=1"),
    ):
        data, changes = f"{kind}: nas\n".encode(), f"{fixed} {editable}".split()
        possible = [each for each in changes if outcome(edits.changed, data, "nas", dict([each.split("=")]), ())]
        assert possible == editable.split()


def test_what_each_type_can_do_by_default():
    for kind, expected in {
        "dir": (True, "images,rootdir", True), "nfs": (True, "images", False), "cifs": (True, "images", False),
        "cephfs": (True, "backup", False), "rbd": (True, "images", False),
        "zfspool": (False, "images,rootdir", True), "lvmthin": (False, "images,rootdir", False),
    }.items():  # fmt: skip
        found = storages(f"{kind}: nas\n\tshared 1\n\tformat qcow2\n".encode())[1]
        assert (found.shared, ",".join(found.content), found.can.replicates) == expected
        assert found.format == ("raw" if kind in ("rbd", "zfspool", "lvmthin") else "qcow2")
