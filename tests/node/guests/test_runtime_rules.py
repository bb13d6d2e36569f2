"""The limits and choices of starting, pausing and hibernating a guest."""

from types import SimpleNamespace

import pytest

from cluster.errors import InvalidInput
from cluster.guests.config import parse
from cluster.guests.drives import DriveWish, Wish
from cluster.model import StorageState
from cluster.node.guests.runtime import bulk_actions
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.device_paths import device_paths
from cluster.node.guests.runtime.hibernation import storage_for_memory
from cluster.node.guests.runtime.out_of_space import _has_space
from cluster.storage.definition import storages
from tests.node.stored import guest_files

GIB = 1 << 30
STORAGES = b"""\
dir: local\n\tcontent iso

dir: off\n\tpath /off\n\tcontent images\n\tdisable 1

dir: far\n\tpath /far\n\tcontent images\n\tnodes beta

dir: near\n\tpath /near\n\tcontent images

dir: nas\n\tpath /nas\n\tcontent images\n\tshared 1

zfspool: tank\n\tpool tank\n\tcontent images

rbd: ceph\n\tpool vms\n\tcontent images
"""


def test_a_guest_may_use_exactly_what_there_is():
    room = Room(lambda: GIB, {"a": 10, "b": 4}.get)
    room.check_memory(1024)
    with pytest.raises(InvalidInput):
        room.check_memory(1025)
    sizes = ((Wish.NEW, "a", 6), (Wish.COPY, "a", 4), (Wish.LINK, "a", 9), (Wish.NEW, "b", 4), (Wish.NEW, "c", 99))
    wishes = [DriveWish("scsi0", *each) for each in sizes]
    room.check_disks(wishes)
    with pytest.raises(InvalidInput):
        room.check_disks([*wishes, DriveWish("scsi1", Wish.NEW, "a", 1)])


def test_a_paused_vm_resumes_with_a_gib_or_two_percent_free():
    for total, enough in ((1000 * GIB, GIB), (5000, 100)):
        states = [StorageState("a", True, 0, total, available=each) for each in (enough - 1, enough)]
        assert list(map(_has_space, states)) == [False, True]
    for active, metadata, expected in ((True, 0.97, True), (True, 0.99, False), (False, None, False)):
        assert _has_space(StorageState("a", active, 0, 100, 0, 100, metadata=metadata)) == expected


def test_the_startup_option():
    configs = [parse(f"startup: {text}\n".encode()) for text in ("order=3,up=20,down=45", "7,up=9999", "up=x")]
    first, second, last = map(bulk_actions.start_order, configs)
    assert (first, second) == (3, 7) and last > 1_000_000
    assert list(map(bulk_actions.start_delay_s, configs)) == [20, 600, 0]
    assert [bulk_actions.startup_seconds(each, "down") for each in configs] == [45, 0, 0]


def test_ram_is_saved_to_a_file_storage_that_is_as_shared_as_the_disks():
    defined = {each.name: each for each in storages(STORAGES)}
    disks = SimpleNamespace(storage=defined.__getitem__, ownership=SimpleNamespace(storages=defined.values))
    zfs, rbd, file = "scsi0: tank:vm-100-disk-0\n", "scsi0: ceph:vm-100-disk-0\n", "scsi1: nas:100/vm-100-disk-1.raw\n"
    for text, requested, expected in (
        (zfs, "", "near"), (rbd, "", "nas"), (zfs + file, "", "nas"),
        (file + "vmstatestorage: near\n", "", "near"), (zfs + "vmstatestorage: near\n", "nas", "nas"),
    ):  # fmt: skip
        assert storage_for_memory(disks, parse(text.encode()), "alpha", requested) == expected, text
    for text, requested in ((file, "tank"), ("memory: 64\n", "")):
        with pytest.raises(InvalidInput):
            storage_for_memory(disks, parse(text.encode()), "alpha", requested)


def test_a_host_disk_is_in_use_by_local_guests_and_by_others_that_share_it():
    files = guest_files({
        "alpha/qemu-server/100": "scsi0: /dev/sda\n\n[PENDING]\nscsi1: /dev/sdb\n\n[old]\nscsi0: /dev/sdc\n",
        "alpha/lxc/101": "dev0: /dev/sdd,mode=0660\nmp0: /dev/sde,mp=/a\nlxc.mount.entry: /dev/sdf dev/x none bind\n",
        "beta/qemu-server/102": "scsi0: /dev/sdg,shared=1\nscsi1: /dev/sdh\n",
        "beta/lxc/103": "lxc.mount.entry: /dev/sdi dev/x none bind\n",
    })  # fmt: skip
    used = {
        f"/dev/sd{letter}": guest for guest, letters in ((100, "ab"), (101, "def"), (102, "g")) for letter in letters
    }
    assert device_paths(files, with_snapshots=False) == used
    assert device_paths(files, with_snapshots=True) == used | {"/dev/sdc": 100}
