"""Backups of real machines and containers. Every one that is made here is restored, and compared byte for byte."""

from __future__ import annotations

import base64
import contextlib
import io
import itertools
import os
import signal
import struct
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from demo.backups import back_up, backups_of, begin, download, list_files, path_of, record_of, restore, write
from demo.containers import Container
from demo.machines import LOCAL, Machine, lab_of
from demo.visitor import PVECM, Visit, Visited, eventually
from lab import containers, libvirt
from tests.cheap import EXHAUSTIVE
from tests.scenarios.conftest import hosts_with_libvirt

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

IDS, SOON_S = itertools.count(100), 90.0
NAS = "/run/nas"
STALL_S = 15  # longer than a healthy backup pauses on a busy machine
# Every name with its kind, owner, mode, links and target, and every file's digest.
SURVEY = (
    "cd /; find bin etc root srv ! -name lost+found | sort | xargs stat -c '%N %F %u %g %a %h' | grep -v directory;"
)
SURVEY += "find bin root srv -type f | sort | xargs md5sum; stat -c '%n %u %a %Y' root/* srv/data/*.txt"


@pytest.fixture(scope="module")
def host() -> Iterator[Visit]:
    with hosts_with_libvirt(1) as here:
        run(here.first, "mkdir", NAS)
        here.first.post("/storage", storage="nas", type="dir", path=NAS, content="backup", is_mountpoint="no")
        yield here


@pytest.fixture
def alpha(host: Visit) -> Iterator[Visited]:
    yield host.first
    containers.stop_all(lab_of(host), "alpha")
    for vmid in libvirt.machines(lab_of(host), "alpha"):
        Machine(host.first, vmid).do("status/stop")


def run(node: Visited, *words: str) -> str:
    ran = node.command(*words, timeout_s=120)
    assert ran.returncode == 0, ran.stderr + ran.stdout
    return ran.stdout


def failure_of(node: Visited, upid: str) -> str:
    assert node.task_end(upid) == "job errors"
    return next(line for line in node.task_log(upid) if line.startswith("ERROR: "))


def machine(node: Visited, **more: object) -> Machine:
    made = Machine(node, next(IDS)).create(scsi1="local:0.0625,format=raw", **more)
    made.ask("one")
    write(made, "scsi1", "write -q -P 1 0 24M")
    return made


def digests(guest: Machine) -> list[str]:
    """Of its disks as the guest sees them."""
    config, found = guest.config(), []
    for path in (path_of(guest.node, config[key]) for key in ("scsi0", "scsi1")):
        script = 'qemu-img convert -U -O raw "$0" /run/flat && md5sum </run/flat && rm /run/flat'
        found.append(run(guest.node, "sh", "-c", script, path))
    return found


def restored_digests(node: Visited, volume: str) -> list[str]:
    restore(copy := Machine(node, next(IDS)), volume)
    return digests(copy)


@contextlib.contextmanager
def small_target(node: Visited, mib: int, make: str = "mkfs.ext4 -qFm0") -> Iterator[None]:
    run(
        node,
        "sh",
        "-c",
        f"truncate -s {mib}M {LOCAL}/nas && {make} {LOCAL}/nas && mount -o loop {LOCAL}/nas {NAS}",
    )
    try:
        yield
    finally:
        node.command("fsfreeze", "--unfreeze", NAS)
        node.command("umount", "--lazy", NAS)
        run(node, "rm", f"{LOCAL}/nas")


def await_writing(node: Visited, upid: str, file: str = "/scsi1*", storage: str = NAS) -> None:
    def is_writing() -> bool:
        if node.command("sh", "-c", f"ls {storage}/dump/.vzdump-*{file}").returncode == 0:
            return True
        log = node.task_log(upid)
        assert not any(line.startswith("TASK ") for line in log), "\n".join(log)
        return False

    eventually("the backup writes", is_writing, SOON_S)


def test_each_backup_of_a_running_machine_holds_its_moment_whichever_others_are_removed(alpha: Visited) -> None:
    web, moments = machine(alpha), {}
    changes = [(), ("write -q -P 2 1M 100k", "write -q -P 3 60M 4k"), ("write -q -z 2M 1M", "write -q -P 0 8M 64k"), ()]
    for commands, mode in zip(changes, ("snapshot", "snapshot", "suspend", "stop"), strict=True):
        write(web, "scsi1", *commands)
        if mode == "stop":  # the lab's guest does not hear the power button
            web.do("status/stop")
        good = back_up(web, mode=mode)
        moments[good["volid"]] = digests(web)
        assert (good["written"] < 2 << 20) == bool(commands)
    first, second, third, stopped = moments
    assert restored_digests(alpha, first) == moments[first]
    for gone, left in ((first, second), (second, third), (third, stopped)):
        web.done(alpha.delete(f"/nodes/alpha/storage/local/content/{gone}"))
        assert restored_digests(alpha, left) == moments[left]


def test_a_slow_target_holds_no_write_up_and_the_backup_has_none_that_came_later(alpha: Visited) -> None:
    web = machine(alpha)
    with small_target(alpha, 128):
        hook = f'#!/bin/sh\n[ "$1" != post-restart ] || {{ fsfreeze --freeze {NAS} && touch /run/frozen; }}\n'
        run(alpha, "sh", "-c", f'printf %s "$0" >{LOCAL}/hook && chmod +x {LOCAL}/hook', hook)
        before, upid = digests(web), begin(web, storage="nas", mode="suspend", script=f"{LOCAL}/hook")
        eventually("the target stands still", lambda: alpha.command("rm", "/run/frozen").returncode == 0, SOON_S)
        write(web, "scsi1", "write -q -P 9 0 40M")
        assert web.ask("two")[0] == "two" and web.config()["lock"] == "backup"
        run(alpha, "fsfreeze", "--unfreeze", NAS)
        web.done(upid)
        assert restored_digests(alpha, record_of(web)["good"]["volid"]) == before
        assert restored_digests(alpha, back_up(web, storage="nas")["volid"]) == digests(web)


@pytest.mark.parametrize("fault", ["full", *(["vanished", "silent"] if EXHAUSTIVE else []), "killed daemon"])
def test_a_backup_that_fails_in_the_middle_harms_nothing_and_is_told(alpha: Visited, fault: str) -> None:
    web = machine(alpha)
    with small_target(alpha, 64 if fault == "full" else 128):
        older, then = back_up(web, storage="nas")["volid"], digests(web)
        write(web, "scsi1", "write -q -P 2 8M 40M")
        limits = {"bwlimit": 0 if fault == "full" else 4096, "stall-timeout": STALL_S if fault == "silent" else 300}
        upid = begin(web, storage="nas", **limits)
        if fault != "full":
            await_writing(alpha, upid)
        if fault == "vanished":
            run(alpha, "mount", "-t", "tmpfs", "gone", NAS)
        elif fault == "silent":
            run(alpha, "fsfreeze", "--freeze", NAS)
        elif fault == "killed daemon":
            alpha.kill()
            alpha.start_again()
        told = {"full": "nas is full|No space", "vanished": "No such file", "silent": "not responded"}.get(
            fault, "daemon stopped"
        )
        reason = alpha.task_end(upid) if fault == "killed daemon" else failure_of(alpha, upid)
        assert any(each in reason for each in told.split("|")), alpha.task_log(upid)
        assert record_of(web)["failure"]["upid"] == upid and record_of(web)["good"]["volid"] == older
        assert web.ask("two")[0] == "two" and "lock" not in web.config()
        if fault in ("vanished", "silent"):
            run(alpha, *(("umount", NAS) if fault == "vanished" else ("fsfreeze", "--unfreeze", NAS)))
        assert backups_of(web, "nas") == [older] and restored_digests(alpha, older) == then
        if fault != "full":
            assert restored_digests(alpha, back_up(web, storage="nas")["volid"]) == digests(web)
            assert "failure" not in record_of(web)
        assert ".partial" not in run(alpha, "ls", "-a", f"{NAS}/dump")


def test_a_buffer_that_runs_out_of_room_ends_the_backup_and_not_the_guest(alpha: Visited) -> None:
    web = machine(alpha)
    with small_target(alpha, 24):
        upid = begin(web, tmpdir=NAS, bwlimit=64)
        await_writing(alpha, upid, "/scsi*", LOCAL)
        write(web, "scsi1", "write -q -P 2 8M 8M")
        alpha.command("dd", "if=/dev/zero", f"of={NAS}/others", "bs=1M")
        assert "The buffer in /run/nas is full" in failure_of(alpha, upid)
    assert web.state() == "running" and restored_digests(alpha, back_up(web)["volid"]) == digests(web)


def test_a_machine_starts_from_its_backup_at_once_and_stands_by_itself_afterwards(alpha: Visited) -> None:
    web = machine(alpha)
    volume, then = back_up(web, compress="zstd")["volid"], digests(web)
    web.ask("two")
    web.do("status/stop")
    program = str(Path(PVECM).with_name("qmrestore"))
    run(alpha, program, "--socket", alpha.socket, volume, str(web.vmid), "--force", "--live-restore")
    web.done(alpha.delete(f"/nodes/alpha/storage/local/content/{volume}"))
    assert digests(web) == then and web.ask() == ("one", 0) and "lock" not in web.config()
    assert "backing" not in run(alpha, "qemu-img", "info", "-U", path_of(alpha, web.config()["scsi0"]))
    assert len(alpha.get("/nodes/alpha/storage/local/content", vmid=web.vmid)) == 2


@pytest.mark.exhaustive
def test_a_live_restore_of_several_disks_survives_a_crash_afterwards(alpha, host):
    web = Machine(alpha, next(IDS)).create(scsi1="local:0.0625")
    web.ask("one")
    write(web, "scsi1", "write -q -P 1 0 8M")
    volume, then = back_up(web)["volid"], digests(web)
    restore(copy := Machine(alpha, next(IDS)), volume, bwlimit=8192, **{"live-restore": 1})
    os.kill(libvirt.machines(lab_of(host), "alpha")[copy.vmid], signal.SIGKILL)
    web.done(alpha.delete(f"/nodes/alpha/storage/local/content/{volume}"))
    assert digests(copy) == then and "lock" not in copy.config()


def test_a_drill_proves_a_machine_that_starts_and_not_one_that_has_no_system(alpha: Visited, host: Visit) -> None:
    web, blank = machine(alpha, net0="virtio"), Machine(alpha, next(IDS))
    blank.done(
        alpha.post("/nodes/alpha/qemu", vmid=blank.vmid, memory=32, scsi0="local:0.01", scsihw="virtio-scsi-pci")
    )
    back_up(web), back_up(blank)
    web.done(alpha.post("/nodes/alpha/vzdump/drill", vmid=web.vmid, still=2))
    assert record_of(web)["proof"]["outcome"] == "still"
    picture = base64.b64decode(alpha.get("/nodes/alpha/vzdump/drill", vmid=web.vmid)["picture"])
    assert picture.startswith(b"\x89PNG")
    assert "stopped unexpectedly" in alpha.task_end(alpha.post("/nodes/alpha/vzdump/drill", vmid=blank.vmid, still=60))
    assert record_of(blank)["drill"]["outcome"] == "failed" and "proof" not in record_of(blank)
    assert [*libvirt.machines(lab_of(host), "alpha")] == [web.vmid] and "99" not in run(alpha, "ls", f"{LOCAL}/images")


@pytest.mark.exhaustive
def test_single_files_come_out_of_a_partition_of_a_machine(alpha: Visited, host: Visit, tmp_path: Path) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/große datei").write_bytes(content := os.urandom(3 << 20))
    with (image := lab_of(host).path("alpha", f"{LOCAL}/import/files.raw")).open("wb") as file:
        file.write(bytes(446) + struct.pack("<4xB3xII48xH", 0x83, 2048, 32768, 0xAA55))
        file.truncate(20 << 20)
    subprocess.run(["mkfs.ext4", "-qF", "-E", "offset=1048576", "-d", tmp_path, image, "16M"], check=True)
    web = Machine(alpha, next(IDS)).create(image="local:import/files.raw", start=0)
    volume = back_up(web)["volid"]

    def listed(path: str) -> list[str]:
        return [row["text"] for row in list_files(alpha, "alpha", volume, path)]

    assert [listed(each) for each in ("/", "/scsi0", "/scsi0/1/etc")] == [["scsi0"], ["1"], ["große datei"]]
    assert download(alpha, "alpha", volume, "/scsi0/1/etc/große datei") == content
    with tarfile.open(fileobj=io.BytesIO(download(alpha, "alpha", volume, "/scsi0/1/etc"))) as tar:
        assert tar.extractfile("etc/große datei").read() == content
    web.done(alpha.delete(f"/nodes/alpha/storage/local/content/{volume}"))  # also stops the file restore VM


def test_a_container_comes_back_file_for_file_however_it_was_held_still(alpha: Visited) -> None:
    box = Container(alpha, next(IDS)).make(
        hostname="box", mp0="local:0.0625,mp=/srv/data,backup=1", mp1="local:0.02,mp=/mnt/cache"
    )
    box.sh(
        "head -c 3000000 /dev/urandom >/root/big; ln /root/big /root/again; ln -s rootfs/x /root/link; "
        "chown 7:8 /root/big; chmod 4750 /root/big; truncate -s 9M /srv/data/sparse; echo 1 >>/srv/data/sparse;"
        "echo a >/srv/data/a.txt; echo b >/mnt/cache/b; echo c >/tmp/c; echo d >/root/d.skip"
    )
    for mode, compress in (("snapshot", "zstd"), ("stop", "0")):
        volume = back_up(box, mode=mode, compress=compress, **{"exclude-path": "*.skip"})["volid"]
        box.sh("rm -f /root/d.skip")
        copy = Container(alpha, next(IDS))
        upid = alpha.post("/nodes/alpha/lxc", vmid=copy.vmid, ostemplate=volume, restore=1, start=1)
        assert alpha.task_end(upid) == "WARNINGS: 1" and "mp1 is not in the backup" in str(alpha.task_log(upid))
        assert copy.sh(SURVEY) == box.sh(SURVEY) and copy.sh("ls /tmp; ls /mnt/cache") == "lost+found"
    names = run(alpha, "tar", "-tf", path_of(alpha, volume)).split()
    assert names[0] == "./etc/vzdump/pct.conf" and {"./srv/data/a.txt", "./root/big", "./srv/data/sparse"} <= set(names)
    assert download(alpha, "alpha", volume, "/srv/data/sparse") == bytes(9 << 20) + b"1\n"
    box.done(alpha.post("/nodes/alpha/vzdump/drill", vmid=box.vmid))
    assert record_of(box)["proof"]["outcome"] == "answered"
    assert alpha.get("/nodes/alpha/vzdump/drill", vmid=box.vmid)["text"].strip()
    assert box.sh("ls /sys/class/net") == "lo"  # what a container without cards has, as at its drill


@pytest.mark.exhaustive
def test_a_container_with_relative_mount_points_is_backed_up_and_restored(alpha: Visited) -> None:
    box = Container(alpha, next(IDS)).make(
        start=0, mp0="local:0.02,mp=srv/data,backup=1", mp1="local:0.02,mp=srv/data/inner,backup=1"
    )
    # The API stores absolute paths, but a config file from Proxmox VE may have a relative one.
    run(alpha, "sed", "-i", "/^mp0:/s,mp=/,mp=,", file := f"/etc/pve/lxc/{box.vmid}.conf")
    assert "mp=srv/data" in run(alpha, "cat", file)
    box.do("status/start")
    box.sh("cd /srv/data; echo outer >note; echo inner >inner/note; touch excluded")
    volume = back_up(box, **{"exclude-path": "/srv/data/excluded"})["volid"]
    copy = Container(alpha, next(IDS))
    copy.done(alpha.post("/nodes/alpha/lxc", vmid=copy.vmid, ostemplate=volume, restore=1, start=1))
    assert copy.sh("cd /srv/data; test ! -e excluded && cat note inner/note").split() == ["outer", "inner"]
    assert len(set(copy.sh("stat -c %d / /srv/data/note /srv/data/inner/note").split())) == 3


def test_a_container_on_a_storage_that_shares_blocks_is_saved_from_a_snapshot(alpha: Visited, host: Visit) -> None:
    alpha.post("/storage", storage="cow", type="dir", path=NAS, content="rootdir")
    with small_target(alpha, 320, "mkfs.xfs -q"):
        box = Container(alpha, next(IDS)).make(rootfs="cow:0.0625")
        box.sh("echo kept >/root/note")
        program = str(Path(PVECM).with_name("vzdump"))
        assert "Copying the files" not in run(
            alpha, program, str(box.vmid), "--socket", alpha.socket, "--dumpdir", "/run"
        )
        assert len(alpha.get("/nodes/alpha/storage/cow/content")) == 1 and box.sh("cat /root/note") == "kept"
        copy = Container(alpha, next(IDS))
        copy.pct("restore", record_of(box)["good"]["volid"], "--rootfs", "local:0.1", "--hostname", "copy", "--start")
        assert copy.sh("cat /root/note; hostname").split() == ["kept", "copy"]
        containers.stop_all(lab_of(host), "alpha")


def test_a_stopped_container_starts_again_while_its_backup_s_target_still_hangs(alpha: Visited) -> None:
    box = Container(alpha, next(IDS)).make(start=0)
    with small_target(alpha, 32):
        upid = begin(box, storage="nas", bwlimit=64, **{"stall-timeout": STALL_S})
        await_writing(alpha, upid, "")
        run(alpha, "fsfreeze", "--freeze", NAS)
        assert "not responded" in failure_of(alpha, upid)
        box.do("status/start")


def test_scripts_find_the_pid_file_and_the_log_of_the_last_backup(alpha: Visited) -> None:
    seen, snippet = "/run/seen", f"{LOCAL}/hooks/snippets/pin"
    alpha.post("/storage", storage="hooks", type="dir", path=f"{LOCAL}/hooks", content="snippets")
    script = f"#!/bin/sh\n[ $2 != post-start ] || cat /proc/$(cat /run/qemu-server/$1.pid)/cmdline >{seen}\n"
    run(alpha, "sh", "-c", 'mkdir -p "${0%/*}" && printf %s "$1" >"$0" && chmod +x "$0"', snippet, script)
    web = machine(alpha, hookscript="hooks:snippets/pin")
    assert f"guest=quire-{web.vmid}," in run(alpha, "cat", seen)
    back_up(web)
    assert f"Finished Backup of VM {web.vmid}" in run(alpha, "cat", f"/var/log/vzdump/qemu-{web.vmid}.log")
    web.do("status/stop")
    eventually("the PID file is gone", lambda: f"{web.vmid}.pid" not in run(alpha, "ls", "/run/qemu-server"), SOON_S)
