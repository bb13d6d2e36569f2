"""`replication.cfg`, when its jobs run, and what a copy makes of a guest's file."""

from __future__ import annotations

from datetime import UTC

import pytest

from cluster.errors import Conflict, InvalidInput
from cluster.guests.config import parse, render
from cluster.guests.keys import Kind
from cluster.replication import jobs, volumes
from cluster.replication.records import Outcome
from cluster.replication.schedule import next_run_s
from cluster.storage.definition import storages

FILE = b"""# kept by hand
local: 101-1
\tcomment db%3A caf%C3%A9
\tdisable
\ttarget gamma
\trate 2.5
\tnewer-key 7

local: 100-0
\ttarget beta
\tschedule */5

local: 100-1
\ttarget beta

local: nonsense
\ttarget beta

local: 102-0
\trate 5
"""
NOON_S = 1_700_049_600


def test_jobs_are_read_by_guest_and_what_is_no_job_is_passed_over() -> None:
    assert [jobs.api_settings(job) for job in jobs.read_jobs(FILE)] == [
        {"id": "100-0", "type": "local", "guest": 100, "jobnum": 0, "target": "beta", "schedule": "*/5"},
        {"id": "101-1", "type": "local", "guest": 101, "jobnum": 1, "target": "gamma", "comment": "db: café",
         "disable": 1, "rate": 2.5},
    ]  # fmt: skip


@pytest.mark.parametrize("saved", [b"\xef\xbb\xbf" + FILE, FILE.replace(b"\n", b"\r\n"), FILE.replace(b"\t", b"  ")])
def test_the_file_is_read_as_editors_save_it(saved: bytes) -> None:
    assert jobs.read_jobs(saved) == jobs.read_jobs(FILE)


def test_a_change_keeps_all_other_lines_and_keys() -> None:
    job = jobs.changed(jobs.read_jobs(FILE)[1], {"disable": "0", "comment": "a\nb", "rate": "10.0"})
    wanted = FILE.replace(b"db%3A caf%C3%A9\n\tdisable", b"a%0Ab").replace(b"\trate 2.5\n", b"")
    assert jobs.with_job(FILE, job) == wanted.replace(b"key 7\n", b"key 7\n\trate 10\n")


@pytest.mark.parametrize(
    ("key", "value"), [("rate", "0.5"), ("rate", "nan"), ("schedule", "often"), ("target", "x"), ("remove_job", "1")]
)
def test_a_wrong_setting_is_refused_by_its_name(key: str, value: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        jobs.changed(jobs.read_jobs(FILE)[0], {key: value})
    assert [*refused.value.fields] == [key]


@pytest.mark.parametrize(
    ("last", "is_whole", "due_s"),
    [
        (Outcome(), False, 0), (Outcome(NOON_S), True, NOON_S + 300), (Outcome(NOON_S), False, 0),
        (Outcome(NOON_S, 20, 1), False, NOON_S + 320), (Outcome(NOON_S, 0, 2), True, NOON_S + 600),
        (Outcome(NOON_S, 0, 3), True, NOON_S + 900), (Outcome(NOON_S, 0, 99), True, NOON_S + 1800),
    ],
)  # fmt: skip
def test_a_job_runs_at_once_then_by_schedule_and_ever_later_after_failures(
    last: Outcome, is_whole: bool, due_s: int
) -> None:
    enabled, disabled = jobs.read_jobs(FILE)
    assert next_run_s(enabled, last, NOON_S, is_whole=is_whole, zone=UTC) == due_s
    assert next_run_s(disabled, last, NOON_S, is_whole=is_whole, zone=UTC) is None


def test_local_disks_are_copied_but_no_discs_shared_disks_or_those_excused() -> None:
    config = parse(
        b"scsi0: local:100/vm-100-disk-0.qcow2\nscsi1: nas:100/vm-100-disk-0.qcow2\n"
        b"scsi2: local:100/vm-100-disk-1.raw,replicate=0\nide0: local:iso/a.iso,media=cdrom\n"
        b"ide2: local:100/vm-100-cloudinit.raw,media=cdrom\nefidisk0: local:100/vm-100-disk-2.raw\n"
    )
    copied = {disk.key: disk.is_written for disk in volumes.copied_disks(config, 100, {"nas"})}
    assert copied == {"scsi0": True, "ide2": False, "efidisk0": False}
    with pytest.raises(Conflict, match="no disk to replicate"):
        volumes.copied_disks(config, 100, {"nas", "local"})


def test_a_recovered_guest_loses_what_is_not_copied_and_its_link_to_a_template() -> None:
    config = parse(
        b"lock: suspended\nparent: before\nscsi0: local:900/base-900-disk-0.qcow2/100/vm-100-disk-0.qcow2,size=1G\n"
        b"unused0: local:100/vm-100-disk-1.raw\nunused1: nas:100/vm-100-disk-0.raw\n"
        b"vmstate: local:100/vm-100-state-suspend.raw\n\n[before]\nsnaptime: 1\n"
    )
    assert len(volumes.recover(config, {"nas"})) == 3
    assert render(config) == b"scsi0: local:100/vm-100-disk-0.qcow2,size=1G\nunused1: nas:100/vm-100-disk-0.raw\n"


def test_a_recovered_container_keeps_its_volumes_and_folders_of_the_host() -> None:
    text = b"mp0: /srv,mp=/srv\nmp1: local:100/vm-100-disk-1.raw,mp=/a\nrootfs: local:100/vm-100-disk-0.raw\n"
    config = parse(text, Kind.CONTAINER)
    assert volumes.recover(config, ()) == [] and render(config) == text


def test_settings_are_stored_and_deleted_and_the_default_schedule_is_every_15_minutes():
    job = jobs.changed(jobs.find(jobs.read_jobs(FILE), "100-00"), {"rate": "1", "skip_verify": "1"}, ["schedule"])
    assert jobs.api_settings(job) == {
        "id": "100-0",
        "type": "local",
        "guest": 100,
        "jobnum": 0,
        "target": "beta",
        "rate": 1,
        "skip_verify": 1,
    }
    for one, last, due_s in (
        (job, Outcome(NOON_S), NOON_S + 900), (job, Outcome(NOON_S, 60), NOON_S + 900), (job, Outcome(NOON_S, 61), 0),
        (job.with_(schedule="often"), Outcome(NOON_S), 0), (jobs.changed(job, {"remove_job": "full"}), Outcome(), None),
    ):  # fmt: skip
        assert next_run_s(one, last, NOON_S, is_whole=True, zone=UTC) == due_s


def test_a_foreign_disk_or_a_directory_blocks_replication_and_a_shared_disk_is_skipped():
    own = b"scsi0: a:vm-100-disk-0,ro=1\nscsi1: a:vm-100-disk-1,shared=1\ntpmstate0: a:vm-100-disk-2\n"
    copied = volumes.copied_disks(parse(own), 100, ())
    assert {disk.key: disk.is_written for disk in copied} == {"scsi0": False, "tpmstate0": False}
    for config in (
        parse(b"scsi0: a:vm-101-disk-0\n"),
        parse(b"rootfs: a:100/subvol-100-disk-0.subvol\n", Kind.CONTAINER),
    ):
        with pytest.raises(Conflict, match="not owned"):
            volumes.copied_disks(config, 100, ())


def test_disks_replicate_as_files_or_on_a_single_zfs_storage():
    text = b"zfspool: tank\n\tpool tank\n\ndir: data\n\tpath /data\n\nlvmthin: thin\n\tvgname a\n\tthinpool b\n"
    by_name = {each.name: each for each in storages(text)}

    def storage(*names):
        disks = [volumes.LocalDisk("scsi0", f"{name}:vm-100-disk-0", True, True) for name in names]
        return volumes.zfs_storage(disks, by_name.get)

    assert (storage("tank", "tank"), storage("data", "local")) == ("tank", "")
    for names in (["data", "tank"], ["thin"]):
        with pytest.raises(Conflict):
            storage(*names)


def test_recovery_keeps_surviving_volumes_and_backup_locks_and_drops_lost_pending_disks():
    kept = b"lock: backup\nunused0: a:vm-100-disk-1\n"
    config = parse(kept + b"\n[PENDING]\nscsi1: a:vm-100-disk-2\n")
    assert len(volumes.recover(config, (), {"a:vm-100-disk-1"})) == 1 and render(config) == kept
