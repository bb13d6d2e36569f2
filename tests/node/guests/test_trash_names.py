"""The trash holds no volume name that a script computes, and a guest returns from it with all its data."""

import asyncio
import itertools

import pytest

from cluster.control import guest_requests as requests
from cluster.control.storage_requests import VolumeAllocate
from cluster.errors import Conflict, InvalidInput, Unavailable
from cluster.guests import trash_names
from cluster.guests.cloud_init import is_disc
from cluster.guests.drives import base_of, is_base, is_memory, owner_of
from cluster.guests.volume_ids import format_of
from cluster.node.guests.tasks import Account
from cluster.node.migration.planning import Wish
from tests.node.guests.node_shell import DISK, Shell
from tests.node.guests.pair import ROOT, Pair
from tests.node.guests.simulated_node import create, simulated_node


@pytest.fixture
async def pair(tmp_path):
    yield (made := Pair(tmp_path))
    await made.close()


@pytest.fixture
def alpha(pair):
    return Shell(pair, "alpha")


async def test_a_script_rebuilds_a_vm_under_the_same_names_and_the_old_one_returns_whole(alpha, tmp_path):
    await alpha.create(140, scsi0=f"local:{DISK}", efidisk0="local:1", ide2="local:cloudinit")
    alpha.io(140, "write -P 1 0 4k")
    await alpha.run(alpha.guests.snapshots.take(140, "old", ROOT))
    alpha.io(140, "write -P 2 0 4k")
    before, files, attached = alpha.config(140), alpha.files(), alpha.volume(140)
    await alpha.destroy(140)
    assert await alpha.listed(140) == await alpha.listed(None) == [] and not set(files) & set(alpha.files())
    assert len(await alpha.listed(140, check_references=True)) == len(files) == 4

    (image := tmp_path / "new.raw").write_bytes(b"\3" * 4096)
    await alpha.create(140, ide2="local:cloudinit")
    await alpha.run(alpha.guests.disk_moves.from_file(140, str(image), "local", "qcow2", ROOT))
    await alpha.set(140, scsi0="local:140/vm-140-disk-0.qcow2")
    alpha.io(140, "read -P 3 0 4k")

    await alpha.destroy(140, for_good=True)
    assert await alpha.undelete(140) == []
    assert (alpha.config(140), alpha.files(), alpha.volume(140)) == (before, files, attached)
    alpha.io(140, "read -P 2 0 4k")
    await alpha.run(alpha.guests.snapshots.roll_back(140, "old", ROOT))
    alpha.io(140, "read -P 1 0 4k")


@pytest.mark.parametrize("order", [(9000, 100), (100, 9000)])
async def test_a_template_is_rebuilt_while_its_linked_clone_is_in_the_trash(alpha, order):
    await alpha.template(9000, byte=1)
    await alpha.clone(9000, 100)
    before = {each: alpha.config(each) for each in order}
    await alpha.destroy(100)
    await alpha.destroy(9000)
    await alpha.template(9000, byte=2)
    assert alpha.volume(9000) == "local:9000/base-9000-disk-0.qcow2"
    await alpha.destroy(9000, for_good=True)
    for each in order:
        await alpha.undelete(each)
        alpha.io(each, "read -P 1 0 4k")
    assert {each: alpha.config(each) for each in order} == before


async def test_a_linked_clone_on_another_node_keeps_its_base_when_the_template_is_rebuilt(pair, alpha):
    beta = Shell(pair, "beta")
    await alpha.template(9000, byte=1, storage="nas")
    await alpha.clone(9000, 100)
    await alpha.run(await alpha.guests.migration.departure.begin(Wish(100, "beta"), ROOT))
    await beta.destroy(100)
    await alpha.destroy(9000)
    await alpha.template(9000, byte=2, storage="nas")
    assert alpha.volume(9000) == "nas:9000/base-9000-disk-0.qcow2"
    await beta.undelete(100)
    beta.io(100, "read -P 1 0 4k")
    with pytest.raises(Conflict, match="is the base of VM 100"):
        alpha.guests.deleted.purge(9000, ROOT)


async def test_a_guest_migrates_to_the_node_whose_trash_had_its_names(pair, alpha):
    beta = Shell(pair, "beta")
    await alpha.create(140, scsi0=f"local:{DISK}")
    await alpha.destroy(140)
    await beta.create(140, scsi0=f"local:{DISK}")
    await beta.run(await beta.guests.migration.departure.begin(Wish(140, "alpha"), ROOT))
    assert alpha.volume(140) == "local:140/vm-140-disk-0.qcow2"


@pytest.mark.parametrize("trigger", ["recovery", "creation"])
async def test_an_entry_of_release_0_4_0_gives_up_its_names(alpha, trigger):
    await alpha.create(140, scsi0=f"local:{DISK}")
    alpha.io(140, "write -P 1 0 4k")
    before = alpha.config(140)
    await alpha.destroy_as_0_4_0(140)
    if trigger == "recovery":
        await alpha.guests.recovery.look()
        assert await alpha.listed(140) == []
    await alpha.create(140, scsi0=f"local:{DISK}")
    assert alpha.volume(140) == "local:140/vm-140-disk-0.qcow2"
    await alpha.destroy(140, for_good=True)
    await alpha.undelete(140)
    assert alpha.config(140) == before
    alpha.io(140, "read -P 1 0 4k")


async def test_a_disk_that_another_guest_uses_keeps_its_name_and_is_not_attached_to_the_next_guest(alpha):
    await alpha.create(140, scsi0=f"local:{DISK}")
    await alpha.create(141, scsi0=(volume := alpha.volume(140)))
    await alpha.destroy(140)
    await alpha.create(140)
    with pytest.raises(InvalidInput) as refusal:
        await alpha.set(140, scsi0=volume)
    assert "VM 140 in the trash" in refusal.value.fields["scsi0"]
    await alpha.set(141, scsi0=f"{volume},cache=none")
    alpha.io(141, "read 0 4k")


async def test_the_name_of_a_missing_disk_is_not_allocated_while_the_trash_refers_to_it(alpha):
    await alpha.create(140, scsi0=f"local:{DISK}")
    (alpha.node.images["local"] / "140/vm-140-disk-0.qcow2").unlink()
    await alpha.destroy(140)
    with pytest.raises(Conflict, match="in the trash"):
        await alpha.storage.allocate(VolumeAllocate(ROOT, "local", 140, filename="vm-140-disk-0.qcow2", size=4096))


async def test_a_guest_is_restored_although_its_disks_name_is_taken_but_not_with_ram_that_names_it(alpha):
    await alpha.create(140, scsi0=f"local:{DISK}", memory="16")
    alpha.io(140, "write -P 1 0 4k")
    await alpha.run(alpha.guests.power.start(140, ROOT))
    await alpha.run(alpha.guests.snapshots.take(140, "ram", ROOT, memory=True))
    await alpha.run(alpha.guests.power.stop(140, ROOT))
    await alpha.destroy(140)
    taken = await alpha.storage.allocate(VolumeAllocate(ROOT, "local", 140, filename="vm-140-disk-0.qcow2", size=4096))
    (warning,) = await alpha.undelete(140)
    assert taken in warning and alpha.volume(140) in await alpha.listed(140)
    alpha.io(140, "read -P 1 0 4k")
    assert "was renamed" in await alpha.node.outcome(alpha.guests.snapshots.roll_back(140, "ram", ROOT))


async def test_a_container_is_created_again_under_the_same_names(tmp_path):
    async with simulated_node(tmp_path / "alpha") as office:
        await create(office, 900, "lxc")
        first = office.values(900)["rootfs"]
        await office.done(requests.TakeSnapshot(900, "old"))
        before = office.daemon.guests.files.here(900)
        await office.done(requests.DestroyGuest(900))
        await create(office, 900, "lxc")
        assert office.values(900)["rootfs"] == first
        await office.done(requests.DestroyGuest(900, for_good=True))
        await office.ask(requests.RestoreGuest(900))
        assert office.daemon.guests.files.here(900) == before
        await office.done(requests.RollBack(900, "old"))


@pytest.mark.parametrize(
    "volume",
    [
        "local:7/vm-7-state-old.raw",
        "local:7/my disk.qcow2",
        "local:7/base-own.raw",
        "local:9/base-9-disk-0.raw/7/vm-7-disk-0.qcow2",
        "tank:basevol-9-disk-0/subvol-7-disk-0",
        "tank:vm-7-cloudinit",
        "tank:vm-7-state-old",
    ],
)
def test_a_marked_name_says_the_same_about_its_volume(volume):
    marked = trash_names.marked(volume, "0123abcd")
    assert trash_names.is_marked(marked) and not trash_names.is_marked(volume)
    assert trash_names.unmarked(marked) == volume
    for fact in (owner_of, base_of, is_base, is_memory, is_disc, format_of):
        assert fact(marked) == fact(volume)


class Killed(BaseException):
    pass


class Steps:
    """Counts the moments before and after each change of the store or a volume. From `fatal` on, nothing happens."""

    def __init__(self, shell, monkeypatch):
        self.number, self.fatal = 0, None
        monkeypatch.setattr(shell.pair, "propose", self._counted(shell.pair.propose))
        monkeypatch.setattr(shell.node.volumes, "work", self._counted(shell.node.volumes.work))

    def _counted(self, function):
        async def counted(*arguments, **named):
            self._step()
            result = await function(*arguments, **named)
            self._step()
            return result

        return counted

    def _step(self):
        self.number += 1
        if self.fatal is not None and self.number >= self.fatal:
            raise Killed

    async def is_killed(self, fatal, work):
        self.number, self.fatal = 0, fatal
        try:
            await work
        except Killed:
            return True
        finally:
            self.fatal = None
        return False


@pytest.mark.parametrize("operation", ["destroy", "undelete"])
@pytest.mark.parametrize("recovers_first", [True, False])
async def test_a_crash_at_any_step_loses_nothing(alpha, monkeypatch, operation, recovers_first):
    await alpha.template(9000, byte=1)
    await alpha.set(9000, scsi1=f"local:{DISK}")
    await alpha.clone(9000, 100)
    before, files, steps = [alpha.config(9000), alpha.config(100)], alpha.files(), Steps(alpha, monkeypatch)
    deleted = alpha.guests.deleted
    for fatal in itertools.count(1):
        await alpha.destroy(100)
        work = deleted.discard(Account(""), 9000, lambda: asyncio.sleep(0), for_good=False, purge=False)
        if operation == "undelete":
            await work
            work = alpha.undelete(9000)
        is_killed = await steps.is_killed(fatal, work)
        if recovers_first:
            await alpha.guests.recovery.look()
            assert 9000 in alpha.guests.files.ids() or await alpha.listed(9000) == []
        for each in sorted({9000, 100} - alpha.guests.files.ids().keys()):
            await alpha.undelete(each)
        assert ([alpha.config(9000), alpha.config(100)], alpha.files()) == (before, files)
        alpha.io(100, "read -P 1 0 4k")
        if not is_killed:
            break
    assert fatal > 8


async def test_a_storage_that_refuses_to_rename_blocks_neither_deletion_nor_restore(alpha, monkeypatch):
    def refuse(source, target):
        if source.exists():
            raise Unavailable("Read-only file system.")

    await alpha.create(140, scsi0=f"local:{DISK}")
    before = alpha.config(140)
    monkeypatch.setattr("cluster.storage.durable.rename", refuse)
    await alpha.destroy(140)
    await alpha.undelete(140)
    assert alpha.config(140) == before and alpha.files() == ["vm-140-disk-0.qcow2"]
