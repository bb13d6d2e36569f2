"""Whether the host's LVM scans guest disks, read with the real `lvmconfig`."""

import subprocess

import pytest

from cluster.formats.lvm_filter import REJECT_GUESTS, with_own_filter
from cluster.health.hosts.facts import GuestSupport
from cluster.health.hosts.guest_support import check_guest_support
from cluster.node.checks.lvm import scanned_storages
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.storage import definition

STORAGES = definition.storages(b"zfspool: tank\n\tpool tank\n\nrbd: mapped\n\tkrbd 1\n\nrbd: ceph\n\tpool vms\n")
BOTH = ("tank", "mapped")


def lvm(directory, *command):
    return subprocess.check_output(command, text=True, env=SYSTEM_ENVIRONMENT | {"LVM_SYSTEM_DIR": str(directory)})


async def scanned_by(directory):
    async def output(*command):
        return lvm(directory, *command)

    return await scanned_storages(STORAGES, directory, output)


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
    (tmp_path / "lvm.conf").write_text(f"devices {{\n{setting}\n}}\n")
    assert await scanned_by(tmp_path) == scanned


@pytest.mark.slow
@pytest.mark.parametrize(
    ("main", "local", "scanned"),
    [
        ("", "", ()),
        ('filter = [ "r|/dev/sdx|", "a|.*|" ]', "", ()),
        ('global_filter = [ "r|/dev/sdx|", "a|.*|" ]', "", ()),
        ("", 'filter = [ "r|/dev/sdx|", "a|.*|" ]', ()),
        ('filter = "r|/dev/sdx|"\nglobal_filter = "r|/dev/sdy|"', "", ()),
        ('filter = [ "r|/dev/sdx|", "a|.*|" ]\nglobal_filter = "r|/dev/sdy|"', "", BOTH),
    ],
)
async def test_quires_filter_works_beside_those_of_the_administrator(tmp_path, main, local, scanned):
    (tmp_path / "lvm.conf").write_text(text := f"devices {{\n{main}\n}}\n")
    (tmp_path / "lvmlocal.conf").write_text(with_own_filter(f"devices {{\n{local}\n}}", text))
    assert await scanned_by(tmp_path) == scanned
    settings = lvm(tmp_path, "lvmconfig", "--typeconfig", "full", "devices")
    assert [each for each in ("sdx", "sdy") if each in settings] == [
        each for each in ("sdx", "sdy") if each in main + local
    ]


def test_the_warning_has_the_pattern_to_add():
    finding = check_guest_support("alpha", GuestSupport(scanned_by_lvm=BOTH))[-1]
    assert (finding.code, finding.severity) == ("lvm-filter", "warning") and REJECT_GUESTS in finding.advice
