"""A forced pending deletion deletes only the volume that it was requested for."""

import pytest

from cluster.control.backup_requests import RestoreDisk
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from cluster.replica.operations import Write
from cluster.storage import images
from tests.node.guests.node_shell import DISK, Shell
from tests.node.guests.pair import ROOT, Pair


@pytest.fixture
async def shell(tmp_path):
    """VM 100 has stopped by itself, and the forced deletion of `sata1` is pending."""
    shell = Shell(Pair(tmp_path), "alpha")
    await shell.create(100, sata0=f"local:{DISK}", sata1=f"local:{DISK}", memory="64")
    await shell.run(shell.guests.power.start(100, ROOT))
    await shell.guests.settings.change(Account(""), 100, Wanted({}, delete=("sata1",), force=True))
    await shell.guests.hypervisor.stop(100)
    yield shell
    await shell.pair.close()


async def started(shell):
    """The key of each volume after a start."""
    await shell.run(shell.guests.power.start(100, ROOT))
    keys = {value.partition(",")[0]: key for key, value in shell.config(100).main.items()}
    return {volume: keys.get(volume) for volume in await shell.listed(100)}


async def edit_file(shell, old, new):
    path = shell.guests.files.here(100).path
    await shell.pair.propose([Write(path, shell.pair.tree.read(path).replace(old, new))], ROOT, "api")


async def test_a_restored_disk_stays_attached(shell, tmp_path):
    (backup := tmp_path / "nas/dump/vzdump-qemu-100-2027_01_01-00_00_00.disks").mkdir(parents=True)
    (backup / "qemu-server.conf").write_text("sata1: local:100/vm-100-disk-1.qcow2,size=1M\n")
    images.create(backup / "sata1.0.qcow2", "qcow2", 1 << 20)
    volume = f"nas:backup/{backup.name}"
    request = RestoreDisk(user=ROOT, vmid=100, volume=volume, disk="sata1", replace=True, storage="local")
    await shell.run(await shell.node.backups.restores.disk(request))
    restored, order = shell.volume(100, "sata1"), shell.config(100).main.get("boot")
    assert (await started(shell)).get(restored) == "sata1"
    assert shell.config(100).main.get("boot") == order


async def test_a_reassigned_disk_stays_attached_although_it_has_the_same_name(shell):
    name = shell.volume(100, "sata1")
    await shell.create(101, sata0=f"local:{DISK}")
    await shell.run(shell.guests.disk_moves.to_guest(100, "sata1", 101, "sata2", ROOT))
    await shell.run(shell.guests.disk_moves.to_guest(101, "sata0", 100, "sata1", ROOT))
    assert (await started(shell)).get(name) == "sata1"


async def test_a_moved_disk_becomes_unused(shell):
    await shell.run(shell.guests.disk_moves.to_storage(100, "sata1", "local", "raw", ROOT, delete=True))
    moved = shell.volume(100, "sata1")
    assert (await started(shell)).get(moved) == "unused0"


async def test_a_disk_becomes_unused_after_another_writer_has_changed_the_config(shell):
    """A node of release 0.4.0 can exchange the volume for one of the same name, and leave the same text."""
    name = shell.volume(100, "sata1")
    await edit_file(shell, b"sata1: ", b"sata2: ")
    await edit_file(shell, b"sata2: ", b"sata1: ")
    await shell.set(100, cores="2")
    assert (await started(shell)).get(name) == "unused0"


async def test_a_disk_from_the_trash_becomes_unused(shell):
    await shell.destroy(100)
    await shell.undelete(100)
    name = shell.volume(100, "sata1")
    assert (await started(shell)).get(name) == "unused0"


async def test_the_requested_disk_is_deleted_after_unrelated_changes(shell):
    await shell.set(100, sata2=f"local:{DISK}")
    assert sorted((await started(shell)).values()) == ["sata0", "sata2"]


async def test_a_pending_disk_of_a_template_becomes_a_base_image(shell):
    await shell.run(shell.guests.power.start(100, ROOT))
    await shell.set(100, sata2=f"local:{DISK}")
    await shell.guests.hypervisor.stop(100)
    await shell.run(shell.guests.provisioning.make_template(100, ROOT))
    await shell.set(100, cores="2")
    assert "/base-100-" in shell.volume(100, "sata2")


async def test_a_vm_starts_and_keeps_the_disk_if_its_storage_is_unavailable(shell):
    await shell.create(101, sata0=f"local:{DISK}", sata1=f"nas:{DISK}", memory="64")
    name = shell.volume(101, "sata1")
    await shell.run(shell.guests.power.start(101, ROOT))
    await shell.guests.settings.change(Account(""), 101, Wanted({}, delete=("sata1",), force=True))
    disabled = shell.pair.tree.read("storage.cfg").replace(b": nas\n", b": nas\n\tdisable\n")
    await shell.pair.propose([Write("storage.cfg", disabled)], ROOT, "api")
    assert (await shell.node.tasks.wait(shell.guests.power.stop(101, ROOT), 30)).status.startswith("WARNINGS")
    assert "lock" not in shell.config(101).main and shell.config(101).main["unused0"] == name
    await shell.run(shell.guests.power.start(101, ROOT))
