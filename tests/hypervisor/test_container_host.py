"""What the node reads about a container from cgroup v1 and LXC's log, and how it mounts and writes its files."""

import shutil

import pytest

from cluster.errors import TaskFailed
from cluster.hypervisor.base import Run, Usage
from cluster.hypervisor.containers import exits, inside, lxc, worker
from cluster.hypervisor.containers.cgroups import Cgroups


def test_cgroup_v1_has_a_folder_for_each_controller(tmp_path):
    files = {
        "freezer.state": "FROZEN\n",
        "cpuacct.usage": "7\n",
        "memory.usage_in_bytes": "1000\n",
        "memory.stat": "active_file 1\nswap 2\ntotal_inactive_file 300\ntotal_active_file 100\ntotal_swap 50\n",
        "blkio.throttle.io_service_bytes_recursive": "7:0 Read 1\n7:0 Write 2\n7:1 Read 10\n7:0 Total 3\n",
    }
    for name, text in files.items():
        (folder := tmp_path / name.partition(".")[0] / "lxc.payload.100").mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    membership = "".join(f"1:{name}:/lxc.payload.100\n" for name in ("freezer", "cpu,cpuacct", "memory", "blkio"))
    assert Cgroups(membership, tmp_path).usage(100) == Usage(100, Run.PAUSED, 7, 1000, 600, 11, 2, swap=50)


def test_the_last_exit_is_a_crash_unless_it_was_a_shutdown_or_reboot(tmp_path):
    log = tmp_path / "log"
    assert not exits.has_crashed(log)
    for ending, crashed in (("signal (2)", False), ("signal (1)", False), ("signal (9)", True), ("error (1)", True)):
        log.write_text(f"Child <5> ended on signal Killed(9)\nChild <6> ended on {ending}\n")
        assert exits.has_crashed(log) == crashed, ending


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("lxc-stop"), reason="needs LXC")
async def test_stopping_a_container_that_has_just_ended_succeeds(tmp_path, monkeypatch):
    monkeypatch.setattr(lxc, "FOLDER", tmp_path)
    (tmp_path / "100").mkdir()
    (tmp_path / "100/config").write_text("lxc.uts.name = ended\n")
    host = lxc.LxcContainers()
    await host.shut_down(100)
    await host.stop(100)
    with pytest.raises(TaskFailed):
        await host.pause(100)


def test_a_volume_is_always_mounted_without_devices():
    assert worker._options("s:a,mp=/a,ro=0") == ["nodev"]
    assert sorted(worker._options("s:a,ro=1,mountoptions=noatime;nosuid")) == ["noatime", "nodev", "nosuid", "ro"]


def test_a_file_keeps_its_mode_and_an_ignored_one_its_content(tmp_path):
    file = tmp_path / "etc/shadow"
    inside._write(str(file), "one", 0o600)
    inside._write(str(file), "two", 0o644)
    (tmp_path / "etc/.pve-ignore.shadow").touch()
    inside._write(str(file), "three", 0o644)
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("two", 0o600)
