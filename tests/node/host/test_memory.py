"""The ZFS cache counts as available memory, for every caller."""

from __future__ import annotations

import re
from pathlib import Path

import psutil
import pytest

from cluster.health.hosts.facts import ArcLimit
from cluster.health.hosts.zfs import check_arc
from cluster.node.checks.host_facts import HostFiles
from cluster.node.guests.runtime.ballooning import host_memory
from cluster.node.host import memory
from cluster.node.metrics.archive import SHAPES, Archive, NodeArchive
from cluster.node.metrics.samplers import read_figures

GIB = 1 << 30
ROOT = Path(__file__).parents[3]


def arcstats(size_gib: int) -> str:
    rows = {"hits": 7, "c_min": 2 * GIB, "c_max": 63 * GIB, "size": size_gib * GIB, "l2_size": 900 * GIB}
    head = "9 1 0x01 147 39984 5413716393 80213477012\nname                            type data\n"
    return head + "".join(f"{name:32}4    {value}\n" for name, value in rows.items())


@pytest.fixture
def stats(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A host with 64 GiB, of which the kernel reports one as available."""
    full = psutil.virtual_memory()._replace(total=64 * GIB, available=GIB)
    monkeypatch.setattr(psutil, "virtual_memory", lambda: full)
    monkeypatch.setattr(memory, "ARC_STATS", tmp_path / "arcstats")
    return tmp_path / "arcstats"


@pytest.mark.parametrize(("size_gib", "available_gib"), [(50, 49), (1, 1), (70, 64)])
def test_the_cache_above_its_minimum_is_available(stats: Path, size_gib: int, available_gib: int) -> None:
    stats.write_text(arcstats(size_gib))
    figures = read_figures()
    assert (figures["memavailable"], figures["memused"]) == (available_gib * GIB, (64 - available_gib) * GIB)
    assert figures["arcsize"] == size_gib * GIB
    assert host_memory() == (64 * GIB, available_gib * GIB)


@pytest.mark.parametrize("text", [None, "", "size 4 many\nc_min 4 1\nc_max 4 2\n"])
def test_without_statistics_the_kernels_estimate_counts(stats: Path, text: str | None) -> None:
    if text is not None:
        stats.write_text(text)
    assert read_figures()["memavailable"] == GIB and "arcsize" not in read_figures()
    assert HostFiles(stats.parent).arc_limit() is None


def test_only_one_module_reads_the_hosts_memory() -> None:
    reader = re.compile(r"virtual_memory|/proc/meminfo|MemAvailable|PHYS_PAGES|arcstats|virNodeGet\w*Memory")
    sources = (each for folder in ("cluster", "datacenter", "quire") for each in (ROOT / folder).rglob("*.py"))
    assert [each for each in sources if reader.search(each.read_text())] == [ROOT / "cluster/node/host/memory.py"]


def test_the_host_check_suggests_a_limit_that_zfs_accepts(stats: Path) -> None:
    stats.write_text(arcstats(50))
    assert f"zfs_arc_max={6553 << 20}'" in check_arc("alpha", HostFiles(stats.parent).arc_limit()).command
    ignored = ArcLimit(1024 * GIB, minimum=32 * GIB, maximum=512 * GIB, configured=16 * GIB)
    assert "32769 MiB" in check_arc("alpha", ignored).advice
    assert check_arc("alpha", ArcLimit(64 * GIB, 2 * GIB, 40 * GIB, configured=40 * GIB)).severity == "ok"


def test_the_history_gains_the_cache_and_keeps_older_rows(tmp_path: Path) -> None:
    for kind, first_s in ((Archive, 6000), (NodeArchive, 6060)):
        archive = kind(tmp_path, {}.get, lambda: 6200)
        for time_s in (first_s, first_s + 60):
            archive.add("alpha", time_s, {"memused": 1, "arcsize": 2})
        archive.keep(SHAPES)
    archive.rename("alpha", "beta")
    rows = NodeArchive(tmp_path, {}.get, lambda: 6200).history("beta", "hour", maximum=False)
    assert rows[-4:-2] == [{"time": 6000, "memused": 1}, {"time": 6060, "memused": 1, "arcsize": 2}]
