"""The locks and the identity of a repository, with the real restic."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from unittest import mock

import pytest

from cluster.control import backup_requests as ask
from cluster.control import storage_requests as storages
from cluster.control.job_requests import AddBackupJob, RunBackupJob
from cluster.errors import Forbidden
from cluster.node.backup.repositories import Repositories
from cluster.process import aio
from cluster.replica.operations import Write
from cluster.storage import restic_repository
from cluster.storage.restic import tags_of
from tests.backup import trees
from tests.node.alone import alone
from tests.node.backup.cheap_restic import make_key_cheap
from tests.node.backup.office import ROOT, Office
from tests.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

BACK_UP = ask.BackUp({"vmid": "100", "storage": "vault"})


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("RESTIC_REPOSITORY", str(tmp_path / "repository"))
    monkeypatch.setenv("RESTIC_PASSWORD", "open sesame")
    return tmp_path / "repository"


@pytest.fixture
async def office(tmp_path: Path, repository: Path) -> AsyncIterator[Office]:
    """VM 100 has one backup in the repository."""

    async def create_with_cheap_key(*arguments):
        await create(*arguments)
        make_key_cheap(repository, "open sesame")

    create = restic_repository.create
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        made = Office(node)
        await made.machine()
        settings = {"path": str(tmp_path / "staging"), "content": "backup", "restic-repository": str(repository)}
        with mock.patch.object(restic_repository, "create", create_with_cheap_key):
            await made.ask(storages.StorageAdd(ROOT, "vault", "dir", settings | {"password": "open sesame"}))
            await until(lambda: made.daemon.storages.room("vault"))
            await made.done(BACK_UP)
        yield made


def restic(*words: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen(["restic", "--no-cache", "--quiet", *words], stdin=subprocess.PIPE)


@contextlib.asynccontextmanager
async def other_backup(office: Office, repository: Path) -> AsyncIterator[None]:
    """It is killed at the end, and leaves a stale lock."""
    with restic("backup", "--stdin") as process:
        try:
            await until(lambda: os.listdir(repository / "locks"))
            yield
        finally:
            process.kill()


@pytest.fixture
def prunes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A file with the arguments of each `restic forget`. A retry repeats its line."""
    (wrapper := tmp_path / "bin/restic").parent.mkdir()
    log, program = tmp_path / "prunes", shutil.which("restic")
    wrapper.write_text(f'#!/bin/sh\n[ "$1" != forget ] || echo "$*" >>{log}\nexec {program} "$@"\n')
    wrapper.chmod(0o755)
    monkeypatch.setenv("PATH", str(wrapper.parent), prepend=os.pathsep)
    return log


async def becomes_inactive(office: Office, reason: str) -> None:
    await until(lambda: (state := office.daemon.storages.state("vault")) and reason in state.reason)
    assert reason in await office.failure(BACK_UP)


async def test_another_backup_delays_only_the_pruning_at_the_end_of_a_run(
    office: Office, repository: Path, prunes: Path
) -> None:
    await office.machine(101)
    await office.back_up(101, storage="vault")
    async with other_backup(office, repository):
        protected = await office.back_up(storage="vault", protected="1", notes_template="{{guestname}}, kept")
        run = ask.BackUp({"vmid": "100,101", "storage": "vault", "prune-backups": "keep-last=1"})
        office.upid = (await office.ask(run))["upid"]
        await until(lambda: "Waiting for the lock" in office.log())
        assert "Finished Backup of VM 101" in office.log()
    assert (await office.daemon.tasks.wait(office.upid, 100)).status == "OK"
    first, *others = await office.backups("vault")
    assert (first["volid"], first["notes"], first["protected"]) == (protected, "web, kept", 1)
    assert [each["volid"].split("-")[2] for each in others] == ["100", "101"]
    assert len(set(prunes.read_text().splitlines())) == 1, "one prune removes the old backups of both VMs"


async def test_a_missing_or_different_repository_is_refused_until_accepted(office: Office, repository: Path) -> None:
    shutil.move(repository, repository.with_name("unmounted"))
    assert "is missing" in await office.failure(BACK_UP)
    await becomes_inactive(office, "is missing")
    assert "repository" not in os.listdir(repository.parent)

    await office.grant("alice@pve", {"/": "Administrator"})
    with pytest.raises(Forbidden):
        await office.ask(storages.AcceptRepository("alice@pve", "vault"))
    daemon, request = office.daemon, storages.AcceptRepository(ROOT, "vault")
    nodes = [
        Repositories(each, daemon.guests.disks.ownership.store, daemon.storages, daemon.volumes)
        for each in ("alpha", "beta")
    ]
    first, second = await asyncio.gather(*(each.accept(request) for each in nodes))
    assert first == second and len(os.listdir(repository / "keys")) == 1, "two nodes at once create one repository"
    await until(lambda: office.daemon.storages.room("vault"))
    assert await office.backups("vault") == []

    shutil.rmtree(repository)
    shutil.move(repository.with_name("unmounted"), repository)
    await becomes_inactive(office, "different restic repository")
    await office.ask(storages.AcceptRepository(ROOT, "vault", keep=True))
    await until(lambda: office.daemon.storages.room("vault"))
    assert len(await office.backups("vault")) == 1 and len(recorded(office)) == 2


def recorded(office: Office) -> list[str]:
    (ids,) = json.loads(office.daemon.guests.files.read("nodes/alpha/restic.json")).values()
    return ids


async def test_a_repository_of_an_earlier_release_is_adopted_and_not_replaced(office: Office, repository: Path) -> None:
    before = recorded(office)
    await office.node.write("nodes/alpha/restic.json", "{}")
    shutil.move(repository, repository.with_name("unmounted"))
    assert "is missing" in await office.failure(BACK_UP)
    shutil.move(repository.with_name("unmounted"), repository)
    await office.done(BACK_UP)
    assert recorded(office) == before


async def test_a_repository_from_0_3_0_is_not_recreated_after_a_backup_to_another_storage(
    office: Office, repository: Path
) -> None:
    await office.back_up(storage="local")
    await office.node.change(Write(f"nodes/{office.daemon.options.name}/restic.json", b"{}"))
    await until(lambda: office.daemon.storages.room("vault"))
    shutil.rmtree(repository)
    assert "is missing" in await office.failure(BACK_UP)
    assert repository.name not in os.listdir(repository.parent)


async def test_a_directory_is_downloaded_from_a_repository(office: Office, tmp_path: Path) -> None:
    log, file = trees.build(tmp_path / "root"), "vzdump-lxc-101-2024_01_31-21_00_00.tar"
    trees.pack(log.parent, tmp_path / file)
    tags = tags_of(file, (tmp_path / file).stat().st_size, "", False)
    await aio.run("restic", "--no-cache", "backup", "--tag", tags, file, cwd=tmp_path, timeout_s=200)
    chunks = [await office.ask(ask.BackupFileChunk(f"vault:backup/{file}", "/log", each << 20)) for each in range(5)]
    trees.assert_extracts_to(b"".join(each["data"] for each in chunks), log, tmp_path)


async def test_a_second_storage_keeps_the_record_of_the_repository(office: Office, repository: Path) -> None:
    settings = {"path": f"{repository}-staging", "restic-repository": f"{repository}/", "password": "open sesame"}
    await office.ask(storages.StorageAdd(ROOT, "second", "dir", settings | {"content": "backup"}))
    shutil.move(repository, repository.with_name("unmounted"))
    assert "is missing" in await office.failure(BACK_UP)


async def test_a_job_warns_that_the_cluster_configuration_is_not_in_the_repository(office: Office) -> None:
    job = await office.ask(AddBackupJob({"schedule": "2099-01-01", "storage": "vault", "cluster-store": "1"}))
    (run,) = await office.ask(RunBackupJob(job))
    office.upid = run["upid"]
    assert (await office.daemon.tasks.wait(office.upid, 100)).status == "WARNINGS: 1"
    assert "not stored in the restic repository" in office.log()
