"""Facts are collected from real files in a temporary root, and from real iptables in a namespace."""

import asyncio
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.health.hosts.checks import check_host
from cluster.health.hosts.facts import Kvm, Watchdog
from cluster.node.checks import host_facts
from cluster.node.checks.host_facts import PACKAGE_FILES, HostFiles
from cluster.storage.definition import storages
from demo.visitor import ROOT
from tests.node.checks.facts import collector, write

MOUNTS = """40 1 0:40 / /var/lib/lxcfs rw,nosuid shared:1 - fuse.lxcfs lxcfs rw,user_id=0
41 1 0:41 / /mnt/nas rw shared:2 - nfs nas:/export rw,vers=3,local_lock=none
"""


def test_packages_are_recognized_by_their_files(tmp_path):
    files = HostFiles(tmp_path)
    assert files.missing_packages() == PACKAGE_FILES.keys() and files.installed_time_unit() == ""
    for path in ("usr/sbin/virtqemud", "usr/bin/swtpm", "usr/share/OVMF/OVMF_CODE_4M.fd", "usr/sbin/chronyd"):
        write(tmp_path, path)
    assert PACKAGE_FILES.keys() - files.missing_packages() == {"libvirt-daemon-system", "swtpm", "ovmf"}
    assert files.installed_time_unit() == "chrony"


def test_kvm_is_read(tmp_path):
    files = HostFiles(tmp_path)
    assert files.kvm(["fpu", "hypervisor"]) == Kvm("", True, False, None)
    write(tmp_path, "dev/kvm")
    assert files.kvm(["svm"]) == Kvm("svm", False, True, None)


async def test_lxcfs_and_this_nodes_nfs3_storages_are_found_among_the_mounts(tmp_path):
    before = (await collector(tmp_path).facts()).guests
    write(tmp_path, "proc/self/mountinfo", MOUNTS)
    after = (await collector(tmp_path).facts()).guests
    assert [(each.lxcfs_mounted, each.nfs3_storages) for each in (before, after)] == [(False, ()), (True, ("here",))]


@pytest.mark.slow
async def test_a_zfs_storage_that_lvm_scans_is_reported(tmp_path, monkeypatch):
    monkeypatch.setitem(
        host_facts.ENVIRONMENT, "LVM_SYSTEM_DIR", str(write(tmp_path, "lvm.conf", "devices {\n}\n").parent)
    )
    facts = await collector(tmp_path, defined=storages(b"zfspool: tank\n\tpool tank\n")).facts()
    assert facts.guests.scanned_by_lvm == ("tank",)


async def test_an_error_of_ha_with_the_watchdog_counts_only_while_its_process_runs(tmp_path):
    (tmp_path / "run").mkdir()
    os.mkfifo(tmp_path / "run/pipe")
    assert (await collector(tmp_path, problem="Refused.").facts()).guests.watchdog == Watchdog("/run/pipe")
    write(tmp_path, "watchdog.sock")
    assert (await collector(tmp_path, problem="Refused.").facts()).guests.watchdog.problem == "Refused."


async def test_the_fix_for_the_host_name_changes_only_the_installers_line(tmp_path):
    lines = "127.0.0.1\tlocalhost\n# 10.9.9.9 alpha\n{}\talpha.example.org Alpha # here\n127.0.1.10 other\n"
    hosts = write(tmp_path, "etc/hosts", lines.format("127.0.1.1"))
    found = check_host(await collector(tmp_path).facts())[-1]
    fix = await asyncio.create_subprocess_exec("sh", "-c", found.command.replace("/etc/hosts", str(hosts)))
    assert await fix.wait() == 0 and hosts.read_text() == lines.format("10.0.0.1")
    assert check_host(await collector(tmp_path).facts())[-1].severity == "ok"


async def test_a_hanging_libvirt_is_reported_and_does_not_delay_the_other_facts(tmp_path, monkeypatch):
    class Hanging:
        async def abilities(self):
            await asyncio.Event().wait()

    monkeypatch.setattr(host_facts, "STEP_S", 0.01)
    guests = (await collector(tmp_path, Hanging()).facts()).guests
    assert (guests.libvirt_responds, guests.kvm.works) == (False, None) and "ovmf" in guests.missing_packages


def test_the_legacy_variant_is_not_run_unless_its_table_exists(tmp_path):
    files = HostFiles(tmp_path)
    for variant in ("nft", "legacy"):
        write(tmp_path, f"usr/sbin/ip6tables-{variant}-save")
    assert files.filter_programs("ip6tables") == ["ip6tables-nft"]
    write(tmp_path, "proc/net/ip6_tables_names", "nat\nfilter\n")
    assert files.filter_programs("ip6tables") == ["ip6tables-nft", "ip6tables-legacy"]


@pytest.mark.corosync
@pytest.mark.skipif(not Path("/proc/sys/net/bridge").exists(), reason="br_netfilter is not loaded")
def test_dropped_bridge_traffic_is_reported_and_the_printed_fix_restores_it():
    command = ["unshare", "--net", "--mount", sys.executable, "-m", "tests.node.checks.bridged_host"]
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=180)
    assert ran.returncode == 0, ran.stderr
    rule = "-I FORWARD -i vmbr+ -m physdev --physdev-is-bridged -j ACCEPT"
    assert json.loads(ran.stdout) == {
        "clean": ["", True],
        "iptables-nft": [f"iptables-nft {rule}", False],
        "iptables-nft fixed": ["", True],
        "iptables-legacy": [f"iptables-legacy {rule}", False],
        "iptables-legacy fixed": ["", True],
        "not filtered": ["", True],
        "filtered on this bridge": [f"iptables-nft {rule}", False],
    }
