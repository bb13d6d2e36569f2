"""What scripts around vzdump rely on: hook phases, exit statuses, log files, and the treatment of damaged backups."""

from __future__ import annotations

import gzip
import os
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cluster.backup.archives.directory import DirectoryArchives
from cluster.control import backup_requests as ask
from cluster.control import guest_requests as guests
from cluster.control.command_requests import CallApi
from cluster.control.container_requests import CreateContainer
from cluster.errors import Forbidden, TaskFailed
from cluster.hypervisor.base import Run
from cluster.secret import Secret
from cluster.storage.backups import damage
from cluster.storage.definition import Storage
from datacenter.api.local_call import local_call
from lab.appliances import pack_vma
from tests.cli import scripted
from tests.cli.shell import Shell
from tests.node.alone import alone
from tests.node.backup.office import Office
from tests.node.guests.simulated_node import TEMPLATE, simulated_node
from tests.waiting import until

pytestmark = pytest.mark.timeout(300)

AROUND_SNAPSHOT = "pre-stop pre-restart post-restart"


class Hook:
    """Records each call. `code` is more shell code, by phase."""

    def __init__(self, folder: Path, code: dict[str, str] | None = None) -> None:
        self.path, self._calls = folder / "hook", folder / "calls"
        self._calls.write_text("")
        cases = "".join(f"{phase}) {text};;\n" for phase, text in (code or {}).items())
        variables = "env | grep -E '^(STOREID|DUMPDIR|VMTYPE|HOSTNAME|TARGET|LOGFILE)=' | tr '\\n' ' '"
        self.path.write_text(f'#!/bin/sh\necho "$*|$({variables})" >>{self._calls}\ncase $1 in\n{cases}esac\n')
        self.path.chmod(0o755)

    def request(self, vmid: object, **more: str) -> ask.BackUp:
        return ask.BackUp({"vmid": str(vmid), "script": str(self.path), **more})

    def phases(self) -> str:
        return " ".join(re.findall(r"(?m)^[a-z-]+", self._calls.read_text()))

    def call(self, phase: str) -> tuple[str, dict[str, str]]:
        """The other arguments, and the variables."""
        [(words, variables)] = re.findall(rf"(?m)^{phase} ?(.*)\|(.*)$", self._calls.read_text())
        return words, dict(each.split("=") for each in variables.split())


def job(phases: str) -> str:
    return f"job-init job-start {phases} log-end job-end"


@pytest.fixture
async def office(tmp_path: Path) -> AsyncIterator[Office]:
    async with alone(tmp_path / "alpha", hypervisor="simulated", api=local_call) as node:
        made = Office(node)
        await made.machine()
        yield made


@pytest.fixture
async def simulated(tmp_path: Path) -> AsyncIterator[Office]:
    """VM 900 and container 901 are running. Its storage needs no worker processes."""
    async with simulated_node(tmp_path / "alpha", local_call) as node:
        made = Office(node.node)
        await made.done(guests.CreateGuest({"name": "web", "scsi0": "local:8"}, 900, True))
        await made.done(CreateContainer(TEMPLATE, {}, 901, start=True))
        yield made


async def test_a_failed_off_site_copy_fails_the_job_and_keeps_the_backup(office: Office, tmp_path: Path) -> None:
    hook, sh = Hook(tmp_path, {"backup-end": "echo no route to the NAS; exit 1"}), Shell(office.node)
    assert await office.outcome(hook.request(100)) == "job errors"
    assert hook.phases() == job("backup-start backup-end backup-abort")
    words, variables = hook.call("log-end")
    log = Path(variables["LOGFILE"]).read_text()
    assert "INFO: no route to the NAS" in log and re.search(r"(?m)^\S+ \S+ ERROR: Backup of VM 100 failed - ", log)
    assert "Finished" not in log and words == "stop 100" and Path(variables["TARGET"]).is_dir()
    assert "backup-end" in office.daemon.backups.records.of(100).failure.reason
    await sh(f"vzdump 100 --script {hook.path}", fails=True)


async def test_the_alert_of_a_job_has_the_reason(simulated: Office, tmp_path: Path) -> None:
    hook = Hook(tmp_path, {"backup-end": "exit 1"})
    await simulated.node.write("jobs.cfg", f"vzdump: nightly\n\tschedule yearly\n\tvmid 900\n\tscript {hook.path}\n")
    await simulated.daemon.jobs.run_everywhere("nightly", "root@pam")
    [alert] = await until(lambda: [each for each in simulated.daemon.jobs.conditions() if "nightly" in each.key])
    assert "Backup of VM 900 failed" in str(alert) and "backup-end" in str(alert)


async def test_the_alert_of_a_manual_backup_has_the_reason(simulated: Office, tmp_path: Path) -> None:
    assert await simulated.outcome(Hook(tmp_path, {"backup-end": "exit 1"}).request("900,901")) == "job errors"
    [alert] = await until(lambda: [each for each in simulated.daemon.alerting.current if each.kind == "task-failed"])
    assert "Backup of VM 900 failed" in alert.sentence and "backup-end" in alert.sentence


async def test_a_running_guest_has_all_phases_in_every_mode(simulated: Office, tmp_path: Path) -> None:
    for guest_id in (900, 901):
        for mode in ("snapshot", "suspend", "stop"):
            await simulated.done((hook := Hook(tmp_path)).request(guest_id, mode=mode))
            assert hook.phases() == job(f"backup-start {AROUND_SNAPSHOT} backup-end"), (guest_id, mode)
            used = "suspend" if "Copying the files" in simulated.log() else mode
            assert hook.call("backup-start")[0] == hook.call("pre-stop")[0] == f"{used} {guest_id}"
    assert hook.call("pre-stop")[1]["VMTYPE"] == "lxc"
    await simulated.daemon.guests.hypervisor.pause(900)
    await simulated.done((hook := Hook(tmp_path)).request(900))
    assert AROUND_SNAPSHOT in hook.phases()
    assert (await simulated.daemon.guests.hypervisor.running())[900] is Run.PAUSED


async def test_each_failing_phase_has_its_result(simulated: Office, tmp_path: Path) -> None:
    complete = job(f"backup-start {AROUND_SNAPSHOT} backup-end")
    for phase, mode, status, phases in (
        ("job-init", "snapshot", "phase job-init", "job-init"),
        ("job-start", "snapshot", "phase job-start", "job-init job-start job-abort"),
        ("backup-start", "snapshot", "job errors", job("backup-start backup-abort")),
        ("pre-stop", "stop", "job errors", job("backup-start pre-stop backup-abort")),
        ("pre-restart", "snapshot", "job errors", job("backup-start pre-stop pre-restart backup-abort")),
        ("post-restart", "snapshot", "job errors", job(f"backup-start {AROUND_SNAPSHOT} backup-abort")),
        ("pre-restart", "stop", "WARNINGS: 1", complete.replace(" post-restart", "")),
        ("post-restart", "suspend", "WARNINGS: 1", complete),
        ("log-end", "snapshot", "WARNINGS: 1", complete),
        ("job-end", "snapshot", "phase job-end", f"{complete} job-abort"),
    ):
        hook = Hook(tmp_path, {phase: "exit 1"})
        assert status in await simulated.outcome(hook.request(900, mode=mode)), (phase, mode)
        assert hook.phases() == phases
        assert (await simulated.daemon.guests.hypervisor.running())[900] is Run.RUNNING
        assert "lock" not in simulated.values(900)


async def test_pre_stop_is_undone_after_a_failure(simulated: Office, tmp_path: Path, monkeypatch) -> None:
    async def refuse(*_arguments: object) -> None:
        raise TaskFailed("QEMU cannot export the disk.")

    monkeypatch.setattr(simulated.daemon.guests.hypervisor.backups, "begin", refuse)
    assert await simulated.outcome((hook := Hook(tmp_path)).request(900, mode="suspend")) == "job errors"
    assert hook.phases() == job(f"backup-start {AROUND_SNAPSHOT} backup-abort")


async def test_a_stopped_task_runs_the_abort_phases(simulated: Office, tmp_path: Path) -> None:
    hook = Hook(tmp_path, {"backup-end": "exec tail -f /dev/null"})
    upid = (await simulated.ask(hook.request("900,901")))["upid"]
    await until(lambda: "backup-end" in hook.phases())
    simulated.daemon.tasks.stop(upid)
    assert (await simulated.daemon.tasks.wait(upid, 100)).status == "stopped"
    assert hook.phases().endswith("post-restart backup-end backup-abort log-end job-abort")


async def test_a_guest_that_cannot_be_backed_up_reaches_log_end(office: Office, tmp_path: Path) -> None:
    await office.done(guests.ChangeGuest(100, {"lock": "migrate"}, background=True))
    assert await office.outcome((hook := Hook(tmp_path)).request(100)) == "job errors"
    assert hook.phases() == job("backup-abort")
    assert "VM is locked (migrate)" in Path(hook.call("log-end")[1]["LOGFILE"]).read_text()
    assert await office.outcome((hook := Hook(tmp_path)).request(999)) == "job errors"
    assert hook.call("log-end") == ("snapshot 999", {"STOREID": "local", "DUMPDIR": f"{office.local}/dump"})
    assert "ERROR: Backup of VM 999 failed - " in office.log()


async def test_variables_and_log_files(office: Office, tmp_path: Path) -> None:
    await office.done(guests.ChangeGuest(100, delete=["name"], background=True))
    await office.done((hook := Hook(tmp_path)).request(100, dumpdir=str(tmp_path)))
    assert hook.call("job-init") == hook.call("job-end") == ("", {"DUMPDIR": str(tmp_path), "STOREID": ""})
    variables = hook.call("log-end")[1]
    assert sorted(variables) == ["DUMPDIR", "HOSTNAME", "LOGFILE", "STOREID", "TARGET", "VMTYPE"]
    assert variables["HOSTNAME"] == ""  # a script with `set -u` needs the empty ones too
    latest = (office.daemon.options.state_dir / "log/vzdump/qemu-100.log").read_text()
    assert latest == Path(variables["LOGFILE"]).read_text() and "INFO: Finished Backup of VM 100" in latest


async def test_the_log_names_the_volume_and_the_archive_on_one_line_each(simulated: Office) -> None:
    volume = await simulated.back_up(900)
    lines = simulated.log().splitlines()
    assert [found for line in lines for found in re.findall("local:backup/[^:]*", line)] == [volume]
    assert [line.endswith(".disks'") for line in lines if "archive" in line] == [True]
    await simulated.back_up(901, compress="zstd")
    assert simulated.log().count("tar.zst") == 1


async def test_a_backup_that_lost_a_disk_is_marked_refused_and_displaces_no_whole_one(office: Office, capsys) -> None:
    await office.done(guests.ChangeGuest(100, {"scsi1": "local:0.001"}, background=True))
    whole, damaged, sh = await office.back_up(), await office.back_up(), Shell(office.node)
    (office.local / "dump" / damaged.rpartition("/")[2] / "scsi1.0.qcow2").unlink()
    (office.local / "dump/vzdump-qemu-100-2020_01_31-21_00_00.disks").mkdir()

    assert "The backup is damaged" in await sh(f"qmrestore {damaged} 200", fails=True)
    assert 200 not in office.daemon.guests.files.ids()
    request = CallApi(
        "GET /nodes/{node}/storage/{storage}/content", Secret('{"storage": "local", "content": "backup"}')
    )
    rows = (await office.ask(request))["data"]
    assert [bool(each.get("damaged")) for each in rows] == [True, False, True]
    listing = scripted.run("pvesm list local", {"GET ~/storage/local/content": rows})
    assert "damaged" not in str(listing.lines)
    assert f"{damaged}: The backup is damaged: scsi1.0.qcow2 is missing." in capsys.readouterr().err

    await office.done(ask.Prune("local", "keep-last=1"))
    assert [each["volid"] for each in await office.backups()] == [whole, damaged]
    await office.done(ask.RestoreDisk(100, damaged, "scsi0"))
    assert office.holds(100, 1, "unused0") and "scsi1" in await office.ask(ask.BackupSettings(damaged))
    newest = await office.back_up(remove="0", prune_backups="keep-last=2")
    await office.done(ask.Prune("local", "keep-last=1"))
    assert [each["volid"] for each in await office.backups()] == [newest]


@pytest.mark.parametrize("kind", ["lxc", "qemu"])
async def test_a_truncated_archive_without_its_log_displaces_no_whole_one(office: Office, tmp_path: Path, kind) -> None:
    (disk := tmp_path / "disk").write_bytes(os.urandom(400_000))
    vma = pack_vma({"qemu-server.conf": "name: web\n"}, {"drive-scsi0": disk}, tmp_path / "a.vma.zst")
    ending, data = ("vma.zst", vma.read_bytes()) if kind == "qemu" else ("tar.gz", gzip.compress(disk.read_bytes()))
    (office.local / "dump").mkdir(exist_ok=True)
    files = [office.local / f"dump/vzdump-{kind}-300-2024_01_0{day}-21_00_00.{ending}" for day in range(1, 5)]
    for file, size in zip(files, (None, None, 300_000, -1), strict=True):
        file.write_bytes(data[:size])

    await office.done(ask.Prune("local", "keep-last=1"))
    assert [file.exists() for file in files] == [False, True, False, True]
    assert f"{files[3].name} does not count for the retention" in office.log()


@pytest.mark.parametrize("is_preallocated", [False, True])
async def test_an_incomplete_copy_with_its_log_displaces_no_whole_one(office: Office, is_preallocated: bool) -> None:
    archives = DirectoryArchives(Storage("local", "dir", str(office.local), ("backup",), (), False, False, {}), id)
    folder, texts = Path(archives.prepare(300)), {"config": "rootfs: local:8\n", "firewall": os.urandom(99_000).hex()}
    files = [folder / f"vzdump-lxc-300-2024_01_0{day}-21_00_00.tar.gz" for day in (1, 2)]
    for file in files:
        made = archives.write_container(name := f"backup/{file.name}", texts, {"paths": {}}, "gzip", 1, 0)
        lines = f"creating vzdump archive '{file}'", "0.1 MiB written", f"sample digest: {made.get('sample')}"
        archives.keep_log(name, [f"2024-01-01 21:00:00 INFO: {line}" for line in lines])
    assert damage.is_as_written(files[0])
    for size in (made["size"] - 3000, made["size"])[: 1 + is_preallocated]:
        os.truncate(files[1], size)

    await office.done(ask.Prune("local", "keep-last=1"))
    assert files[0].exists()


async def test_a_restore_enables_ha(simulated: Office) -> None:
    vm, container, sh = await simulated.back_up(900), await simulated.back_up(901), Shell(simulated.node)

    def states() -> dict[str, str]:
        text = (simulated.daemon.local_store.tree.read("ha/resources.cfg") or b"").decode()
        return dict(re.findall(r"(?m)^[a-z]+: (91\d)\n\tstate (\w+)", text))

    await sh(f"qmrestore {vm} 910 --ha-managed 1")
    await sh(f"pct restore 911 {container} --ha-managed 1 --start 1")
    assert states() == {"910": "stopped", "911": "started"}
    await sh(f"qmrestore {vm} 910 --force --live-restore --ha-managed")
    assert states()["910"] == "started"
    await simulated.grant("alice@pve", {"/vms": "PVEVMAdmin", "/storage": "PVEDatastoreAdmin"})
    with pytest.raises(Forbidden, match="Sys.Console"):
        await simulated.ask(ask.RestoreBackup(vm, "qemu", 912, user="alice@pve", ha=True))
