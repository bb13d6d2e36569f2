"""Incremental backups under the usual file tools, and the detection of damaged ones."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster.backup.archives.directory import DirectoryArchives, version_of
from cluster.errors import TaskFailed
from cluster.process.blocking import output
from cluster.storage import images
from cluster.storage.backups.damage import damage_of, log_path
from cluster.storage.definition import Storage

CONFIG = "scsi0: local:100/vm-100-disk-0.qcow2,size=4M\nscsi1: local:100/vm-100-disk-1.raw,backup=0\n"
PIECE = 256 << 10
Damage = Callable[[Path], object]


class Dump:
    """A running VM's backups in a directory. qemu-nbd exports the disk and its dirty bitmap, as QEMU does."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.disk = folder / "dump", folder / "disk.qcow2"
        self.archives = DirectoryArchives(Storage("nas", "dir", str(folder), ("backup",), (), False, False, {}), id)

    def name(self, day: int) -> str:
        return f"backup/vzdump-qemu-100-2026_01_{day:02}-21_00_00.disks"

    def path(self, day: int) -> Path:
        return self.folder / self.name(day).removeprefix("backup/")

    def back_up(self, day: int) -> dict:
        """The guest has written the day's number to its own part of the disk since the day before."""
        output("qemu-img", "bitmap", "--add", str(self.disk), f"day{day}")
        output("qemu-io", "-c", f"write -P {day} {day * PIECE} {PIECE}", str(self.disk))
        socket, pid = self.disk.with_suffix(f".{day}"), self.disk.with_suffix(".pid")
        serving = ("--fork", f"--pid-file={pid}", "-t", "-r", "-e", "8", "-x", "scsi0", "-k", str(socket))
        shutil.copy(self.disk, frozen := self.disk.with_suffix(f".{day}.qcow2"))
        subprocess.run(["qemu-nbd", *serving, "-B", f"day{day}", frozen], check=True)
        try:
            disk = {"key": "scsi0", "path": str(frozen), "format": "qcow2", "shared": True, "socket": str(socket)}
            disk |= {"base": self.path(day - 1).name, "bitmap": f"day{day}", "changes": "scsi0"}
            return self.archives.write_machine(self.name(day), {"config": CONFIG, "firewall": "[RULES]"}, [disk], "", 0)
        finally:
            os.kill(int(pid.read_text()), 15)

    def age(self, days: int) -> None:
        for file in self.folder.rglob("*"):
            os.utime(file, (then_s := file.stat().st_mtime - days * 86400, then_s))

    def restores(self, day: int) -> bool:
        (target := self.folder.with_name("restored.raw")).write_bytes(bytes(4 << 20))
        assert self.archives.settings(self.name(day))["sizes"] == {"scsi0": 4 << 20}
        self.archives.restore_disk(self.name(day), "scsi0", str(target), "raw", 0)
        return target.read_bytes()[PIECE : (day + 1) * PIECE : PIECE] == bytes(range(1, day + 1))

    def damaged(self) -> list[int]:
        return [int(each["name"][31:33]) for each in self.archives.list() if each.get("damaged")]

    def as_release_0_4(self, day: int, *, with_log: bool) -> None:
        (self.path(day) / "manifest.json").unlink(missing_ok=True)
        rewrite("qemu-server.conf", lambda data: CONFIG.encode())(self.path(day))
        if with_log:
            written = max(self.path(day).glob("*.qcow2")).stat().st_size / (1 << 20)
            lines = (
                f"creating vzdump archive '{self.path(day)}'",
                "scsi0: incremental backup",
                f"{written:.1f} MiB written",
            )
            self.archives.keep_log(self.name(day), [f"2026-01-03 21:00:00 INFO: {line}" for line in lines])


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    dump = Dump(folder := tmp_path_factory.mktemp("chain"))
    images.create(dump.disk, "qcow2", 4 << 20)
    output("qemu-io", "-c", "write -P 255 2M 2M", str(dump.disk))
    dump.archives.prepare(100)
    assert [dump.back_up(day)["whole"] for day in (1, 2, 3)] == [["scsi0"], [], []]
    return folder


@pytest.fixture
def dump(original: Path, tmp_path_factory: pytest.TempPathFactory) -> Dump:
    """Has a full backup and two incremental ones."""
    output(
        "cp", "-a", str(original / "dump"), str(original / "disk.qcow2"), str(folder := tmp_path_factory.mktemp("d"))
    )
    return Dump(folder)


def lose(*patterns: str) -> Damage:
    return lambda backup: [file.unlink() for pattern in patterns for file in backup.glob(pattern)]


def rewrite(name: str, change: Callable[[bytes], bytes]) -> Damage:
    def damage(backup: Path) -> None:
        data = (backup / name).read_bytes()
        (backup / name).unlink()  # the older backups keep theirs
        (backup / name).write_bytes(change(data))

    return damage


WITHOUT_METADATA = {
    "base layer lost": lose("scsi0.0.qcow2"),
    "middle layer lost": lose("scsi0.1.qcow2"),
    "disk lost": lose("scsi0.*"),
    "config lost": lose("qemu-server.conf"),
    "config empty": rewrite("qemu-server.conf", lambda data: b""),
    "empty directory": lose("*"),
    "layer truncated": rewrite("scsi0.0.qcow2", lambda data: data[: 1 << 20]),
}
WITH_LOG = {"increments lost": lose("scsi0.[12].qcow2")}
WITH_MANIFEST = {
    "top layer lost": lose("scsi0.2.qcow2"),
    "copy interrupted": lose("scsi0.2.qcow2", "manifest.json"),
    "copy just begun": lambda backup: (lose("*")(backup), (backup / "qemu-server.conf").write_text("#vzdump#ma")),
    "firewall lost": lose("qemu-server.fw"),
    "layer of another chain": rewrite("scsi0.1.qcow2", lambda data: data.replace(b"\2" * 512, b"\7" * 512)),
    "manifest truncated": rewrite("manifest.json", lambda data: data[:20]),
}
DAMAGES = WITHOUT_METADATA | WITH_LOG | WITH_MANIFEST


def test_a_recent_backup_survives_a_clean_up_by_age(dump: Dump) -> None:
    dump.age(5)
    browsed = version_of(dump.path(3))
    assert dump.back_up(4)["whole"] == []
    assert version_of(dump.path(3)) == browsed  # a download from it continues
    output("find", str(dump.folder), "-type", "f", "-mtime", "+3", "-delete")
    assert dump.restores(4) and dump.damaged() == [1, 2, 3]


def test_the_next_backup_deletes_the_empty_directories_that_a_clean_up_left(dump: Dump) -> None:
    for day in (1, 2):
        lose("*")(dump.path(day))
    Path(f"{dump.path(2)}.protected").touch()
    dump.age(2)
    dump.path(4).mkdir()  # a copy that is just arriving
    dump.archives.prepare(100)
    assert dump.damaged() == [2, 4] and dump.restores(3)


def test_the_files_of_a_backup_expire_together(dump: Dump) -> None:
    assert len({file.stat().st_mtime_ns for file in dump.path(3).iterdir()}) == 1


def test_a_live_restore_survives_a_clean_up_by_age(dump: Dump) -> None:
    dump.age(5)
    images.create(live := dump.folder.with_name("live.qcow2"), "qcow2", 4 << 20)
    assert dump.archives.lend(dump.name(3), 200, {"scsi0": str(live)})
    output("find", str(dump.folder), "-type", "f", "-mtime", "+3", "-delete")
    dump.archives.take_in(200, "scsi0", str(live))
    assert images.read(live, "qcow2") == images.read(dump.disk, "qcow2")


@pytest.mark.parametrize("command", ["cp -r", "cp -a --sparse=always", "rsync -r", "rsync -aHS"])
def test_a_copy_restores_without_the_original(dump: Dump, tmp_path: Path, command: str) -> None:
    (copy := Dump(tmp_path)).archives.prepare(100)
    output(*command.split(), str(dump.path(3)), str(copy.folder))
    shutil.rmtree(dump.folder)
    assert copy.restores(3) and copy.damaged() == []


@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_backup_is_marked_and_refused(dump: Dump, damage: str) -> None:
    DAMAGES[damage](dump.path(3))
    with pytest.raises(TaskFailed, match="The backup is damaged"):
        dump.archives.settings(dump.name(3))
    assert dump.damaged() == [3]


def test_an_emptied_manifest_accepts_a_config_that_was_changed_on_purpose(dump: Dump) -> None:
    rewrite("qemu-server.conf", lambda data: data + b"name: web\n")(dump.path(3))
    rewrite("manifest.json", lambda data: b"{}\n")(dump.path(3))
    assert dump.restores(3) and dump.archives.settings(dump.name(3))["config"] == f"{CONFIG}name: web\n"


@pytest.mark.parametrize("with_log", [False, True])
def test_a_backup_of_release_0_4_restores(dump: Dump, with_log: bool) -> None:
    dump.as_release_0_4(3, with_log=with_log)
    assert dump.restores(3) and dump.damaged() == []


@pytest.mark.parametrize("damage", WITHOUT_METADATA | WITH_LOG)
def test_damage_in_a_backup_of_release_0_4_is_detected(dump: Dump, damage: str) -> None:
    dump.as_release_0_4(3, with_log=damage in WITH_LOG)
    test_a_damaged_backup_is_marked_and_refused(dump, damage)


def test_the_log_of_release_0_4_reveals_a_lost_top_layer_by_its_size(dump: Dump) -> None:
    output("qemu-io", "-c", "write -P 9 3M 1M", str(dump.path(3) / "scsi0.2.qcow2"))
    dump.as_release_0_4(3, with_log=True)
    test_a_damaged_backup_is_marked_and_refused(dump, "top layer lost")


@pytest.mark.parametrize("has_manifest", [True, False])
def test_a_backup_does_not_build_on_one_that_lost_its_top_layer(dump: Dump, has_manifest: bool) -> None:
    if not has_manifest:
        dump.as_release_0_4(3, with_log=False)
    DAMAGES["top layer lost"](dump.path(3))
    dump.back_up(4)
    assert dump.restores(4)


@pytest.mark.parametrize(("compress", "kept"), [("", 1024), ("zstd", 0), ("gzip", 200_000)])
def test_a_truncated_container_backup_is_marked_and_refused(tmp_path: Path, compress: str, kept: int) -> None:
    dump, ending = Dump(tmp_path), {"": "tar", "zstd": "tar.zst", "gzip": "tar.gz"}[compress]
    file = Path(dump.archives.prepare(101), f"vzdump-lxc-101-2026_01_03-21_00_00.{ending}")
    texts = {"config": "rootfs: local:8\n", "firewall": os.urandom(400_000).hex() if compress else ""}
    size = dump.archives.write_container(name := f"backup/{file.name}", texts, {"paths": {}}, compress, 1, 0)["size"]
    if compress == "gzip":
        lines = f"creating vzdump archive '{file}'", f"{size / (1 << 20):.1f} MiB written"
        dump.archives.keep_log(name, [f"{time.strftime('%F %T')} INFO: {line}" for line in lines])
    assert not dump.archives.list()[0].get("damaged") and dump.archives.settings(name)["type"] == "lxc"
    os.truncate(file, kept)
    assert dump.archives.list()[0].get("damaged")
    with pytest.raises(TaskFailed, match="The backup is damaged"):
        dump.archives.settings(name)


def test_a_tar_archive_whose_copy_was_preallocated_and_interrupted_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "vzdump-lxc-101-2026_01_03-21_00_00.tar"
    for name, content in {"a": os.urandom(50_000), "b": os.urandom(50_000), "zeros": bytes(100_000)}.items():
        (tmp_path / name).write_bytes(content)
    output("tar", "cf", str(file), "-C", str(tmp_path), "a", "b", "zeros")
    assert not damage_of(file, thorough=True)
    size = file.stat().st_size
    for length in (70_000, size):
        os.truncate(file, length)
    assert "truncated" in damage_of(file, thorough=True)


@pytest.mark.parametrize("own", ["", "nas:backup/{name}: "])
@pytest.mark.parametrize("hook", ["tape: 734.2 MiB written", "734.2 MiB written", "tape: 0.0 MiB written"])
@pytest.mark.parametrize("is_vm", [False, True])
def test_a_size_that_a_hook_script_logs_changes_no_verdict(tmp_path: Path, is_vm: bool, own: str, hook: str) -> None:
    backup = file = tmp_path / "vzdump-lxc-101-2026_01_03-21_00_00.tar.zst"
    if is_vm:
        (backup := tmp_path / "vzdump-qemu-100-2026_01_03-21_00_00.disks").mkdir()
        (backup / "qemu-server.conf").write_text(CONFIG)
        images.create(file := backup / "scsi0.0.qcow2", "qcow2", 4 << 20)
    with file.open("ab") as opened:
        opened.truncate(2 << 20)
    lines = f"creating vzdump archive '{backup}'", f"{own.format(name=backup.name)}2.0 MiB written", hook
    log_path(backup).write_text("".join(f"2026-01-03 21:00:00 INFO: {line}\n" for line in lines))
    assert not damage_of(backup, thorough=False)
    os.truncate(file, 1 << 20)
    assert "its size differs" in damage_of(backup, thorough=False)


def test_the_logs_of_failed_backups_are_deleted_only_on_request(tmp_path: Path) -> None:
    archives = DirectoryArchives(Storage("nas", "dir", str(tmp_path), ("backup",), (), False, False, {}), id)
    folder = Path(archives.prepare(100))
    logs = {folder / f"vzdump-qemu-{guest}-2026_01_03-21_00_00.log": guest for guest in (100, 1001, 2100)}
    for log in logs:
        log.touch()
    archives.tidy(100)
    assert set(folder.iterdir()) == logs.keys()
    archives.tidy(100, logs=True)
    assert {logs[each] for each in folder.iterdir()} == {1001, 2100}
