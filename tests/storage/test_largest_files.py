"""The scan for what uses a file system."""

from __future__ import annotations

from pathlib import Path

from cluster.host_disks.largest import Scan
from tests.full_disk import fill, small_disk


def test_space_is_counted_once_and_other_file_systems_are_left_out(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", "32m") as disk, small_disk(disk / "other", "4m") as other:
        (disk / "logs").mkdir()
        (disk / "logs/large").write_bytes(bytes(20 << 20))
        (disk / "logs/link").hardlink_to(disk / "logs/large")
        for number in range(100):
            (disk / f"logs/{number}").write_bytes(bytes(4096))
        (other / "elsewhere").write_bytes(bytes(2 << 20))
        found = Scan(str(disk), 60).run([str(other), str(disk / "logs"), str(disk)])
    assert [(each["size"], each["files"]) for each in found] == [(20 << 20, 1), (100 * 4096, 101)]


def test_without_free_inodes_the_directory_with_the_most_files_is_listed(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", "1m") as disk:
        fill(disk, "inodes")
        assert Scan(str(disk), 60).run([str(disk)])[0]["path"] == str(disk / "ballast")


def test_a_scan_that_runs_out_of_time_is_incomplete(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    scan = Scan(str(tmp_path), -1)
    scan.run([str(tmp_path)])
    assert not scan.is_complete
