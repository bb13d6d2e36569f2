"""Starts, resumes and reboots on a node without quorum."""

import asyncio
import math

import pytest

from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.guests.without_quorum import Guest, boot_wait_s, refusal
from cluster.hypervisor.base import Run
from cluster.replica.operations import Mkdir, Remove, Rename, Write
from tests.node.guests.office import CONFIG, PATH, ROOT
from tests.waiting import until

JOB = b"local: 100-0\n\ttarget beta\n\nlocal: 200-0\n\ttarget beta\n"


@pytest.mark.parametrize(
    ("line", "starts", "starts_if_others_are_off"),
    [
        ("scsi0: local:100/vm-100-disk-0.raw", True, True),
        ("scsi0: /dev/disk/by-id/wwn-0x5000c500a1b2c3d4", False, True),
        ("scsi0: /mnt/pve/nas/images/100/vm-100-disk-0.raw", False, True),
        ("ide2: nas:iso/debian.iso,media=cdrom\nscsi0: local:100/vm-100-disk-0.raw", True, True),
        ("ide0: cdrom,media=cdrom\nide1: /dev/sr0,media=cdrom\nide2: none\nscsi0: local:100/a.raw", True, True),
        ("ide2: local:iso/debian.iso,media=cdrom\nide3: none,media=cdrom", False, True),
        ("net0: virtio", False, True),
        ("unused0: nas:100/vm-100-disk-0.raw\nscsi0: local:100/vm-100-disk-1.raw", True, True),
        ("mp0: /srv,mp=/srv", False, True),
        ("scsi0: nas:100/vm-100-disk-0.raw", False, True),
        ("scsi0: size=1G,file=nas:vm-100-disk-0", False, True),
        ("scsi0: /dev/mapper/lun,shared=1", False, True),
        ("efidisk0: nas:100/vm-100-disk-0.raw", False, True),
        ("ide2: nas:100/vm-100-cloudinit.raw,media=cdrom", False, True),
        ("mp0: mp=/srv,volume=nas:100/vm-100-disk-0.raw", False, True),
        ("tpmstate0: nas:100/vm-100-disk-0.raw\nsmbios1: uuid=1", False, True),
        ("tpmstate0: local:100/vm-100-disk-0.raw", False, False),
        ("lock: migrate", False, False),
        ("lock: suspended", False, False),
    ],
)
def test_which_settings_need_quorum(line, starts, starts_if_others_are_off):
    config = parse(line.encode(), Kind.CONTAINER if line.startswith("mp") else Kind.MACHINE)
    guest = Guest(config, has_ha=False, has_replica=False, is_in_doubt=False)
    assert [not refusal(guest, {"local"}, others_are_off=off) for off in (False, True)] == [
        starts,
        starts_if_others_are_off,
    ]


@pytest.mark.parametrize(("text", "seconds"), [("0", 0), ("90 # UPS\r", 90), ("Forever", math.inf), ("-1", math.inf)])
def test_the_wait_at_boot_is_read_from_the_datacenter_options(text, seconds):
    assert (boot_wait_s(b""), boot_wait_s(f"onboot-quorum-wait: {text}\n".encode())) == (60, seconds)


async def test_a_vm_with_a_disk_given_by_its_host_path_waits_for_quorum(office):
    await office.files.change(100, lambda config: config.main.update(scsi1="/mnt/pve/nas/a.raw"), ROOT)
    office.quorum.present = False
    office.power.start(100, ROOT)
    assert "Its disk scsi1 is a host path" in await office.tasks.outcome() and not await office.hypervisor.running()


async def test_a_local_vm_starts_without_a_write_and_warns_about_pending_changes(office):
    await office.files.change(100, lambda config: config.pending.update(memory="1024"), ROOT)
    office.quorum.present, version = False, office.store.tree.version
    office.quorum.operations = [Write(PATH, CONFIG + b"tags: web\n"), Remove("nodes/alpha/qemu-server/101.conf")]
    office.power.start(100, ROOT)
    assert await office.tasks.outcome() == "OK" and await office.hypervisor.running() == {100: Run.RUNNING}
    assert office.store.tree.version == version and "WARN: The pending changes" in str(office.tasks.lines)


@pytest.mark.parametrize(("action", "before"), [("start", []), ("reboot", ["start"]), ("resume", ["start", "pause"])])
@pytest.mark.parametrize("guest_id", [100, 200])
async def test_a_refusal_changes_nothing_until_the_expected_votes_are_lowered(office, guest_id, action, before):
    await office.volumes.work("local", "allocate", guest=200, size=1 << 30, format="raw")
    await office.files.create(200, parse(b"rootfs: local:200/vm-200-disk-0.raw\n", Kind.CONTAINER), ROOT)
    await office.store.propose([Write("replication.cfg", JOB)], ROOT)
    host = office.hypervisor if guest_id == 100 else office.containers.host

    async def do(name):
        if guest_id == 100:
            getattr(office.power, name)(100, ROOT)
        elif name == "reboot":
            await office.containers.power.end(200, ROOT, name)
        else:
            await getattr(office.containers.power, name)(200, ROOT)
        return await office.tasks.outcome()

    for name in before:
        assert await do(name) == "OK"
    office.quorum.present, state = False, dict(await host.running())
    assert "has no quorum. It is replicated" in await do(action) and await host.running() == state
    office.quorum.overridden = True
    assert await do(action) == "OK" and await host.running() == {guest_id: Run.RUNNING}


@pytest.mark.parametrize(
    "obstacle",
    [
        "ha",
        "removed",
        "replica",
        Rename(PATH, PATH.replace("alpha", "beta")),
        Remove(PATH),
        Write(PATH, CONFIG + b"lock: migrate\n"),
        Write(PATH, CONFIG.replace(b"local:", b"fast:")),
    ],
)
async def test_lowered_votes_do_not_help(office, obstacle):
    if obstacle == "ha":
        office.ha_guests.add(100)
    elif obstacle == "removed":
        office.quorum.notice = "alpha was removed."
    elif obstacle == "replica":
        await office.store.propose([Mkdir("nodes/alpha/copies"), Write("nodes/alpha/copies/100", b"{}")], ROOT)
    else:
        office.quorum.operations = [obstacle]
    office.quorum.present, office.quorum.overridden = False, True
    office.power.start(100, ROOT)
    assert "cannot start while alpha has no quorum" in await office.tasks.outcome()
    assert await office.hypervisor.running() == {}


async def test_the_machine_version_is_pinned_when_quorum_returns(office):
    await office.files.change(100, lambda config: config.main.update(ostype="win10"), ROOT)
    office.quorum.present = False
    office.power.start(100, ROOT)
    assert await office.tasks.outcome() == "OK" and "machine" not in office.files.settings(100)
    office.quorum.present = True
    async with asyncio.TaskGroup() as group:
        watch = group.create_task(office.rule.watch())
        await until(lambda: "machine" in office.files.settings(100), "The version is not pinned.")
        watch.cancel()


async def test_a_forced_shutdown_stops_an_outdated_paused_container(office):
    await office.volumes.work("local", "allocate", guest=200, size=1 << 30, format="raw")
    await office.files.create(200, parse(b"rootfs: local:200/vm-200-disk-0.raw\n", Kind.CONTAINER), ROOT)
    power = office.containers.power
    for action in power.start, power.pause:
        await action(200, ROOT)
        assert await office.tasks.outcome() == "OK"
    office.rule.stale_mark(200).parent.mkdir()
    office.rule.stale_mark(200).touch()
    await power.end(200, ROOT, "shutdown", force=True)
    assert await office.tasks.outcome() == "OK" and await power.host.running() == {}


async def test_an_outdated_vm_cannot_be_hibernated_but_stopped_and_started(office):
    office.power.start(100, ROOT)
    assert await office.tasks.outcome() == "OK"
    office.rule.stale_mark(100).parent.mkdir()
    office.rule.stale_mark(100).touch()
    office.power.hibernate(100, ROOT)
    assert "Stop the guest, then start it" in await office.tasks.outcome()
    for action in office.power.stop, office.power.start, office.power.hibernate:
        action(100, ROOT)
        assert await office.tasks.outcome() == "OK"


async def test_a_full_disk_is_named_instead_of_missing_votes(office):
    await office.files.change(100, lambda config: config.main.update(scsi1="nas:100/vm-100-disk-1.raw"), ROOT)
    office.quorum.present, office.quorum.trouble = False, "The disk is full."
    office.power.start(100, ROOT)
    assert "alpha is read-only. Its disk scsi1 is on shared storage. The disk is full." in await office.tasks.outcome()
