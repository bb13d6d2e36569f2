"""What the scans and the measurement of a directory read from their programs."""

import json

import pytest

from cluster.process.base import Result
from cluster.process.pool import ProcessPool
from cluster.storage import scanning
from cluster.storage.measuring import Measured
from cluster.storage.usage import Usage
from tests.storage.programs import defined

THIN = [("data", "pve", "twi"), ("root", "pve", "-wi"), ("more", "other", "twi")]
OUTPUT = {
    "showmount": "/srv/my vms  192.0.2.0/24,nas\n/iso *\n",
    "smbclient": "Disk|vm|Guests\nDisk|C$|Default\nIPC|IPC$|\nPrinter|laser|\n",
    "zfs": "tank\ntank/a\ntank/a/subvol-1-disk-0\ntank/replica_subvol-2-disk-0\ntank/incoming_subvol-2-disk-0\n",
    "lvs": json.dumps({"report": [{"lv": [{"lv_name": a, "vg_name": b, "lv_attr": c} for a, b, c in THIN]}]}),
    "stat": "512 100 30 20\n",
}


@pytest.fixture
def calls(monkeypatch):
    async def run(_pool, *command, environment, **_options):
        calls.append((command, environment.get("PASSWD")))
        return Result(0, OUTPUT.get(command[0], "").encode(), "")

    calls = []
    monkeypatch.setattr(ProcessPool, "run", run)
    monkeypatch.setattr(scanning, "require_program", lambda *_: None)
    return calls


async def test_scans_list_only_what_can_be_added(calls):
    scanner = scanning.Scanner()
    assert await scanner.cifs("nas.invalid", "al", "pw", "AD") == [{"share": "vm", "description": "Guests"}]
    assert (calls[0][0][-2:], calls[0][1]) == (("--user=al", "--workgroup=AD"), "pw")
    assert (await scanner.nfs("nas.invalid"))[0] == {"path": "/srv/my vms", "options": "192.0.2.0/24,nas"}
    assert await scanner.zfs() == [{"pool": "tank"}, {"pool": "tank/a"}]
    assert await scanner.thin_pools("pve") == [{"lv": "data"}]


async def test_a_directory_is_measured_without_its_reserve_and_created_unless_forbidden(calls):
    for setting, created in (
        ("", ["/a", "/a/dump"]), ("create-base-path 0", ["/a/dump"]), ("create-subdirs 0", ["/a"]), ("mkdir 0", []),
    ):  # fmt: skip
        calls.clear()
        measured = Measured(defined("dir", f"path /a|content backup|is_mountpoint no|{setting}"))
        assert await measured.usage() == await measured.usage() == Usage(100 * 512, 70 * 512, 20 * 512)
        assert [command[-1] for command, _ in calls if command[0] == "mkdir"] == created
