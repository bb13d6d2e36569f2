"""What of a guest is in its backup, and what comes out of one."""

from __future__ import annotations

import os

import pytest

from cluster.backup import contents
from cluster.errors import InvalidInput
from cluster.guests.config import parse
from cluster.guests.keys import Kind

MACHINE = parse(
    b"ide2: local:iso/a.iso,media=cdrom\nide3: local:100/vm-100-cloudinit.raw,media=cdrom\nlock: backup\n"
    b"net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\nscsi0: fast:100/vm-100-disk-0.qcow2,discard=on,size=8G\n"
    b"scsi1: /dev/sdb,backup=0\nsmbios1: uuid=1\nunused0: local:100/vm-100-disk-2.raw\nvga: serial0\n"
    b"[PENDING]\nmemory: 1024\n[before]\nmemory: 256\n"
)
CONTAINER = parse(
    b"dev0: /dev/fuse\nmp0: /srv,mp=/srv\nmp1: zfs:subvol-101-disk-1,mp=/data,backup=1,size=2G\n"
    b"net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:00:02,ip=dhcp,type=veth\nrootfs: zfs:subvol-101-disk-0,size=8G\n"
    b"lxc.net.1.type: none\nlxc.init.cwd: /app\n",
    Kind.CONTAINER,
)


def restored(config, sizes: dict[str, int], unique: bool = False) -> contents.Restored:
    return contents.restored(config, sizes, {}, lambda former: "local", {}, os.urandom, unique=unique)


def test_a_backup_has_disks_and_settings_but_no_discs_snapshots_or_what_is_pending() -> None:
    assert [*contents.saved_disks(MACHINE)] == ["scsi0"] and [*contents.saved_disks(CONTAINER)] == ["rootfs", "mp1"]
    assert not any(word in contents.saved_text(MACHINE) for word in ("lock", "unused", "memory"))


def test_disks_come_back_with_their_size_and_options_and_cards_with_their_address_unless_unique() -> None:
    plan = restored(MACHINE, {"scsi0": 4096})
    assert {each.key: each.format for each in plan.wishes} == {"scsi0": "qcow2", "ide3": "raw"}
    assert plan.wishes[1].value("new", 4096) == "new,discard=on,size=4K"
    assert [(each.key, each.size >> 30) for each in restored(CONTAINER, {}).wishes] == [("rootfs", 8), ("mp1", 2)]
    for config in (MACHINE, CONTAINER):
        assert restored(config, {}).config.main["net0"] == config.main["net0"]
        assert restored(config, {}, unique=True).config.main["net0"] != config.main["net0"]


def test_a_drill_has_no_network_and_nothing_of_the_node() -> None:
    machine, container = (contents.isolated(restored(each, {"scsi0": 4096})) for each in (MACHINE, CONTAINER))
    assert machine.config.main == {"reboot": "0", "vga": "std"} and [each.key for each in machine.wishes] == ["scsi0"]
    assert container.config.main == {"tty": "2"} and container.config.raw == {"": [("lxc.init.cwd", "/app")]}


def test_a_restore_names_every_disk_whose_data_it_does_not_bring() -> None:
    def named(config, sizes, before):
        notes = contents.restored(config, sizes, {}, lambda former: "local", before, os.urandom, unique=False).notes
        return {each.split()[0] for each in notes if "backup" in each}

    container = CONTAINER.copy()
    container.main["mp2"] = "zfs:subvol-101-disk-2,mp=/media,size=2G"
    assert named(container, {}, {}) == {"mp0", "mp2"}
    assert named(container, {}, container.main) == set()
    assert named(MACHINE, {"scsi0": 512, "virtio3": 512}, {}) == {"scsi1", "unused0", "virtio3"}
    assert named(MACHINE, {"scsi0": 512}, MACHINE.main | {"scsi1": "local:100/vm-100-disk-7.raw"}) == {"scsi1"}


def over(config, before, given=None, sizes=None):
    return contents.restored(config, sizes or {}, given or {}, "{}-2".format, before, os.urandom, unique=False)


def test_an_overwritten_guest_keeps_the_disks_that_the_backup_lacks():
    plan = over(MACHINE, {"scsi0": "a:100/vm-100-disk-8.raw", "scsi1": "a:100/vm-100-disk-9.raw"}, sizes={"scsi0": 512})
    assert {each.key: each.storage for each in plan.wishes} == {"scsi0": "fast-2", "ide3": "local-2"}
    assert "scsi0" not in plan.config.main and plan.config.main["scsi1"] == "a:100/vm-100-disk-9.raw"
    assert "scsi1" not in over(MACHINE, {}).config.main
    container = CONTAINER.copy()
    container.main["mp2"] = "zfs:subvol-101-disk-2,mp=/media,size=3G"
    before = dict.fromkeys(("mp1", "mp2"), "zfs:subvol-101-disk-9,mp=/media,size=4G")
    plan = over(container, before)
    assert {each.key: each.storage for each in plan.wishes} == {"rootfs": "zfs-2", "mp1": "zfs-2"}
    assert (plan.config.main["mp0"], plan.config.main["mp2"]) == ("/srv,mp=/srv", before["mp2"])
    sizes = {each.key: each.size >> 30 for each in over(container, {}, {"rootfs": "local:20"}).wishes}
    assert sizes == {"rootfs": 20, "mp1": 2, "mp2": 3}


def test_a_restore_takes_settings_but_no_vm_disks_and_no_existing_root_volume():
    assert over(MACHINE, {}, {"vga": "std"}).config.main["vga"] == "std"
    for config, key, value in ((MACHINE, "scsi0", "local:8"), (CONTAINER, "rootfs", "zfs:subvol-101-disk-5")):
        with pytest.raises(InvalidInput) as refused:
            over(config, {}, {key: value})
        assert list(refused.value.fields) == [key]


def test_a_restored_vm_has_a_new_generation_id_but_a_new_uuid_only_if_unique():
    uuid = "11111111-2222-3333-4444-555555555555"
    saved = parse(f"smbios1: uuid={uuid}\nvmgenid: {uuid}\n".encode())
    for unique, same in ((False, ["smbios1"]), (True, [])):
        assert [key for key, value in restored(saved, {}, unique).config.main.items() if uuid in value] == same
    assert restored(parse(b"vmgenid: 0\n"), {}).config.main["vmgenid"] == "0"


def test_a_restore_test_gets_no_host_device_and_no_tpm_state():
    saved = parse(
        b"hostpci0: 0000:01:00.0\nusb0: host=1-2\nvirtiofs0: share\nhugepages: 2\nfreeze: 1\ntemplate: 1\ncores: 2\n"
        b"vga: qxl\ntpmstate0: a:100/vm-100-disk-1.raw\nefidisk0: a:100/vm-100-disk-0.qcow2\n"
    )
    plan = contents.isolated(restored(saved, {"tpmstate0": 512, "efidisk0": 512}))
    assert plan.config.main == {"cores": "2", "vga": "qxl", "reboot": "0"}
    assert [(each.key, each.format) for each in plan.wishes] == [("efidisk0", "raw")]


def test_disks_that_a_backup_lacks_are_named():
    assert (contents.skipped_disks(MACHINE), contents.skipped_disks(CONTAINER)) == (["scsi1"], ["mp0"])
    old, other, new, kept = (f"fast:100/vm-100-disk-{number}.qcow2" for number in range(4))
    current = parse(f"scsi0: {other}\nscsi2: {new}\nscsi3: {old}\nscsi4: {kept}\n".encode())
    replaced, missing = contents.unrecovered(current, MACHINE, {old, other, new})
    assert old in replaced and other in replaced and new in missing
