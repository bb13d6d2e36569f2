"""Whether the host's LVM scans guest disks, read with the real `lvmconfig`."""

import subprocess

import pytest

from cluster.formats.lvm_filter import REJECT_GUESTS
from cluster.health.hosts.facts import GuestSupport
from cluster.health.hosts.guest_support import check_guest_support
from cluster.node.checks.lvm import scanned_storages
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.storage import definition

STORAGES = definition.storages(b"zfspool: tank\n\tpool tank\n\nrbd: mapped\n\tkrbd 1\n\nrbd: ceph\n\tpool vms\n")
BOTH = ("tank", "mapped")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "scanned"),
    [
        ("", BOTH),
        (f"global_filter = [ {REJECT_GUESTS} ]", ()),
        (f'global_filter = [ {REJECT_GUESTS}, "a|.*|" ]', BOTH),
        ('global_filter = ["r|/dev/zd.*|",\n "r|/dev/rbd.*|"] # as on Proxmox VE', ()),
        ('global_filter = "r|/dev/zd.*|"', ("mapped",)),
        ('filter = [ "a|^/dev/sda2$|", "r/.*/" ]', ()),
    ],
)
async def test_the_storages_that_the_filter_does_not_cover_are_found(tmp_path, setting, scanned):
    def run(command):
        return subprocess.check_output(command, text=True, env=SYSTEM_ENVIRONMENT | {"LVM_SYSTEM_DIR": str(tmp_path)})

    async def output(*command):
        return run(command)

    (tmp_path / "lvm.conf").write_text(f"devices {{\n{setting}\n}}\n")
    assert await scanned_storages(STORAGES, tmp_path, output) == scanned


def test_the_warning_has_the_pattern_to_add():
    finding = check_guest_support("alpha", GuestSupport(scanned_by_lvm=BOTH))[-1]
    assert (finding.code, finding.severity) == ("lvm-filter", "warning") and REJECT_GUESTS in finding.advice
