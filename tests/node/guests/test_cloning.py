"""The settings and disks that a clone gets."""

import pytest

from cluster.errors import InvalidInput
from cluster.guests.drives import DriveWish, Wish
from cluster.node.guests.lifecycle import cloning

BASE, DISK = "nas:900/base-900-disk-0.qcow2", "nas:900/vm-900-disk-1.raw"


def test_a_clone_inherits_no_identity_state_or_unused_disk():
    dropped = ("lock", "parent", "template", "smbios1", "vmgenid", "description", "protection", "unused0", "unused12")
    nics = {"net0": "virtio=02:00:00:00:00:01,bridge=vmbr0,tag=5", "net1": "e1000=02:00:00:00:00:02"}
    found = cloning.settings(dict.fromkeys(dropped, "1") | nics | {"cores": "2", "meta": "ctime=5"}, 1000)
    assert "ctime=1000" in found.pop("meta")
    assert found == {"net0": "virtio,bridge=vmbr0,tag=5", "net1": "e1000", "cores": "2"}


def test_only_the_templates_read_only_data_disks_are_linked():
    for key, value, storage, format, template, expected in (
        ("scsi0", BASE, "fast", "", 900, (Wish.LINK, "nas", "")),
        ("scsi0", BASE, "fast", "", None, (Wish.COPY, "fast", "qcow2")),
        ("scsi0", BASE, "", "vmdk", 901, (Wish.COPY, "nas", "vmdk")),
        ("scsi0", DISK, "", "", 900, (Wish.COPY, "nas", "raw")),
        ("scsi0", "tank:vm-900-disk-0", "fast", "", None, (Wish.COPY, "fast", "raw")),
        ("efidisk0", BASE, "", "", 900, (Wish.COPY, "nas", "qcow2")),
        ("ide2", "nas:iso/a.iso,media=cdrom", "fast", "", 900, (Wish.THERE, "nas", "")),
    ):
        wish = cloning.drive(key, value, storage, format, template)
        assert (wish.wish, wish.storage, wish.format) == expected and wish.source == value.partition(",")[0]
    assert cloning.drive("scsi0", f"{DISK},size=8G,format=raw,ssd=1", "", "", None).options == {"ssd": "1"}
    for storage, expected in (("", "nas"), ("fast", "fast")):
        wish = cloning.drive("ide2", "nas:900/vm-900-cloudinit.qcow2,media=cdrom", storage, "", 900)
        assert (wish.wish, wish.storage) == (Wish.CLOUD_INIT, expected)


def test_only_the_boot_disk_is_enlarged_and_never_shrunk():
    values = {"scsi0": f"{DISK},size=2G", "scsi1": f"{BASE},size=8G", "boot": "order=scsi1"}
    wishes = [DriveWish(key, Wish.COPY) for key in ("scsi0", "scsi1")]
    for gib in (8, 9):
        assert [each.size for each in cloning.with_disk_size(wishes, values, f"{gib}G")] == [0, gib << 30]
    for given, text in ((values, "8191M"), (values, "big"), ({}, "9G")):
        with pytest.raises(InvalidInput):
            cloning.with_disk_size(wishes, given, text)
