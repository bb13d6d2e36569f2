"""A directory moves to RAM and back, on a file system with shared mount propagation as under systemd."""

from __future__ import annotations

import subprocess
from pathlib import Path

from cluster.storage import memory_folder
from tests.full_disk import fill, free, small_disk


def test_files_follow_the_disk_and_subdirectories_stay_on_it(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", "16m") as disk:
        subprocess.run(["mount", "--make-shared", disk], check=True, timeout=10)
        folder = disk / "program"
        (folder / "saved").mkdir(parents=True)
        (folder / "ring").write_text("1")
        (folder / "vm.log").write_text("before\n")
        with small_disk(folder / "saved/mounted", "1m") as mounted:
            (mounted / "state").write_text("lasting")
            fill(disk)
            memory_folder.follow_disk(folder)
            assert (folder / "ring").read_text() == "1" and (mounted / "state").read_text() == "lasting"
            assert (folder / "saved").stat().st_dev == disk.stat().st_dev
            (folder / "ring").write_text("2")
            with (folder / "vm.log").open("a") as log:
                log.write("while full\n" * 1000)

            free(disk)
            memory_folder.follow_disk(folder)
            assert folder.stat().st_dev == disk.stat().st_dev
            assert (folder / "ring").read_text() == "2" and (mounted / "state").read_text() == "lasting"
            assert (folder / "vm.log").read_text() == "before\n" + "while full\n" * 1000
