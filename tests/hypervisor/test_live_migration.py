"""The definition and bitmaps of a live migration, and the call that completes it."""

import asyncio
import struct
from types import SimpleNamespace
from unittest.mock import AsyncMock
from xml.etree import ElementTree as ET

import pytest

from cluster.errors import TaskFailed
from cluster.guests.source import Source
from cluster.hypervisor import migration_xml
from cluster.hypervisor.outgoing_control import OutgoingControl
from cluster.hypervisor.write_tracking import WriteTracker

DOMAIN = """<domain><os><nvram>/efi</nvram></os><devices>
<disk device='disk'><driver type='qcow2'/><source file='/a'/><target dev='sda'/></disk>
<disk device='disk'><driver type='raw'/><source dev='/dev/b'/><target dev='sdb'/></disk>
<disk device='disk'><source file='/c'/><target dev='sdc'/><readonly/></disk>
<disk device='cdrom'><source file='/d'/><target dev='sdd'/></disk></devices></domain>"""


def test_disks_get_their_paths_and_formats_on_the_target():
    machine = ET.fromstring(DOMAIN)
    assert migration_xml.devices(machine, frozenset({"/a", "/dev/b"})) == ["sda", "sdb"]
    with pytest.raises(TaskFailed):
        migration_xml.devices(machine, frozenset({"/a", "/other"}))
    converted = {"/a": Source("/dev/a", is_block=True), "/dev/b": Source("/b", "qcow2")}
    migration_xml.relocate(machine, {"/a": "/unused", "/c": "/new/c", "/efi": "/new/efi"}, converted)
    sources = [each.attrib for each in machine.iter("source")]
    assert sources == [{"dev": "/dev/a"}, {"file": "/b"}, {"file": "/new/c"}, {"file": "/d"}]
    assert [each.get("type") for each in machine.iter("driver")] == ["raw", "qcow2"]
    assert migration_xml.writable_files(machine) == ["/b", "/new/efi"]


def test_only_shared_writable_files_keep_their_owner():
    for shared, with_variables, expected in (("/a /c /efi", True, "/efi /a"), ("/efi /d", False, ""), ("", True, "")):
        migration_xml.exempt_shared(machine := ET.fromstring(DOMAIN), shared.split(), with_variables=with_variables)
        assert [each.get("file") for each in machine.iterfind(".//seclabel[@relabel='no']/..")] == expected.split()


@pytest.mark.parametrize("canceled", [False, True])
async def test_only_the_awaited_finish_call_is_withheld(canceled):
    def call(procedure, last):
        return struct.pack(">8I", 32, 0x20008086, 1, procedure, 0, 1, 0, last)

    calls, withheld = [call(303, canceled), call(306, not canceled), call(306, canceled)], asyncio.Event()
    data = b"".join(calls)
    libvirt = SimpleNamespace(read=AsyncMock(side_effect=[data[:3], data[3:40], data[40:]]))
    control = OutgoingControl(libvirt, lambda _: withheld.set(), canceled=canceled)
    async with asyncio.timeout(30):
        assert [await control.read(), await control.read()] == calls[:2] and not withheld.is_set()
        reading = asyncio.create_task(control.read())
        await withheld.wait()
        assert not reading.done()
        control.proceed()
        assert await reading == calls[2]


async def test_one_bitmap_always_records_and_those_of_backups_are_kept():
    recording = {"quire-backup/a": False}

    async def monitor(guest_id, command, arguments):
        if command == "query-block":
            return [{"inserted": {"file": "/a", "node-name": "n"}}, {}]
        if command == "block-dirty-bitmap-remove":
            del recording[arguments["name"]]
        elif command.startswith("block-dirty-bitmap-"):
            recording[arguments["name"]] = command.endswith("add")
            assert any(recording.values())
        return [{"node-name": "n", "dirty-bitmaps": [{"name": name} for name in recording]}]

    tracker = WriteTracker(monitor, 100)
    await tracker.start(["/a"], 65536)
    finished = [await tracker.rotate(), await tracker.rotate()]
    assert [recording[name] for name in finished] == [False, False] and len(recording) == 4
    await tracker.stop()
    assert list(recording) == ["quire-backup/a"]
