"""The units, flags and XML that reach libvirt's C functions, which are replaced by a recorder."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock
from xml.etree import ElementTree as ET

import pytest

from cluster.errors import TaskFailed
from cluster.hypervisor.backups import Export
from cluster.hypervisor.libvirt import LibvirtHypervisor
from cluster.hypervisor.libvirt_backups import LibvirtBackups
from cluster.hypervisor.libvirt_connection import Connection, description

DOMAIN = """<domain><iothreadids><iothread id='1'/></iothreadids><devices>
<disk><source file='/a'/><target dev='sda'/><alias name='ua-scsi1'/></disk>
<disk><source name='pool/image'/><target dev='sdb'/><alias name='ua-scsi10'/></disk>
<disk><source dev='/dev/c'/><target dev='sdc'/><alias name='ua-scsi2'/><readonly/></disk>
<interface type='bridge'><source bridge='a'/><target dev='tap0'/></interface>
<interface type='bridge'><source bridge='a'/><target dev='tap1'/><vlan/></interface></devices></domain>"""


@pytest.fixture
def calls(monkeypatch):
    lib = SimpleNamespace(main=Mock(), ffi=SimpleNamespace(NULL=None))

    async def on(self, guest_id, act, timeout_s=0):
        return ET.fromstring(DOMAIN) if act is description else act(lib, "domain")

    monkeypatch.setattr(Connection, "on", on)
    return lib.main


async def test_live_changes_have_the_units_and_flags_of_libvirt(calls):
    host = LibvirtHypervisor("test:///default")
    await host.set_balloon(100, 3 << 20)
    await host.migrator.allow_pause(100, 0.25)
    for switch, thread_id in ((True, 1), (False, 2)):
        await host.end_mirror(100, "sda", switch=switch)
        await host.add_iothread(100, thread_id)
    await host.move_nics(100, {"tap0": "a", "tap1": "b"})
    assert [(name.removeprefix("virDomain"), *args[1:]) for name, args, _ in calls.mock_calls] == [
        ("SetMemoryFlags", 3072, 1), ("MigrateSetMaxDowntime", 250, 0), ("BlockJobAbort", b"sda", 2),
        ("BlockJobAbort", b"sda", 0), ("AddIOThread", 2, 1),
        ("UpdateDeviceFlags", b'<interface type="bridge"><source bridge="b" /><target dev="tap1" /></interface>', 1),
    ]  # fmt: skip
    await host.detach(100, "<disk><alias name='ua-scsi3'/></disk>")
    with pytest.raises(TaskFailed):
        await host.detach(100, "<disk><alias name='ua-scsi1'/></disk>")
    await host.close()


async def test_a_backup_is_incremental_only_from_a_bitmap_that_still_records(calls, tmp_path):
    bitmaps = [{"name": f"own/{name}", "recording": name != "stopped"} for name in ("stopped", "older", "newer")]
    image = {"virtual-size": 1 << 20}
    nodes = [
        {"node-name": "n10", "image": image},
        {"node-name": "n1", "image": image, "dirty-bitmaps": [*bitmaps, {"name": "x/older", "recording": 1}]},
    ]
    answers = {
        "query-block": [{"qdev": "ua-scsi10", "inserted": nodes[0]}, {"qdev": "ua-scsi1", "inserted": nodes[1]}],
        "query-chardev": [{"label": "charmonitor", "filename": "unix:/vm/monitor.sock,server=on"}],
        "query-named-block-nodes": nodes,
    }
    monitor = AsyncMock(side_effect=lambda guest_id, command, arguments=None: answers.get(command))
    backups = LibvirtBackups(Connection("test:///default", Mock(), Mock()), "", monitor, AsyncMock())
    paths = {"scsi1": "/a", "scsi10": "rbd:pool/image:id=admin", "scsi2": "/dev/c"}
    assert await backups.begin(100, paths, str(tmp_path), "now", ["stopped", "newer", "older"], "own") == {
        "scsi1": Export("/vm/own.sock", "newer", "own-changes-scsi1", "own-changes"),
        "scsi10": Export("/vm/own.sock"),
    }
    disks = ET.fromstring(calls.virDomainBackupBegin.call_args.args[1]).iter("disk")
    assert {each.get("name"): each.get("exportname") for each in disks} == {"sda": "scsi1", "sdb": "scsi10"}
    sent = [each.args[2]["actions"] for each in monitor.call_args_list if each.args[1] == "transaction"]
    marks, (_, merge) = ([action["data"] for action in actions] for actions in sent)
    assert [(each["name"], each["disabled"]) for each in marks] == [("own/now", False)] * 2
    assert merge == {"node": "n1", "target": "own-changes", "bitmaps": ["own/newer"]}
    monitor.reset_mock()
    await backups.forget(100, lambda mark: mark == "older", "own")
    assert [each.args[2] for each in monitor.call_args_list[1:]] == [{"node": "n1", "name": "own/older"}]
