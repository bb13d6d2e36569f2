"""Encrypted configuration backups and their restore, with the real age."""

import asyncio
import gzip
import subprocess
import sys
from dataclasses import replace

import pytest

from cluster.backup import job_file
from cluster.backup.config_backups import put
from cluster.backup.job_file import RECIPIENTS
from cluster.control.job_requests import AddBackupJob, ChangeBackupJob, RunBackupJob
from cluster.errors import Forbidden, InvalidInput
from cluster.node.backup.jobs.handlers import JobHandlers
from tests.node.alone import alone

pytestmark = pytest.mark.slow
JOB = {"schedule": "2100-01-01", "cluster-store": "1"}
USERS = "user:alice@pve:1:0::::::\nacl:1:/:alice@pve:Administrator:\n"


def output(*command):
    return subprocess.run(command, capture_output=True, check=True, timeout=60).stdout


def new_key(path):
    output("age-keygen", "-o", path)
    return output("age-keygen", "-y", path).decode().strip()


async def run_job(node, name):
    (started,) = await node.ask(RunBackupJob(name))
    return (await node.daemon.tasks.wait(started["upid"], 100)).status


async def command(node, *words):
    words = (sys.executable, "-m", *words, "--socket", node.daemon.options.socket)
    return await asyncio.to_thread(subprocess.run, words, capture_output=True, text=True, timeout=100)


async def test_only_a_recipient_can_restore_the_backup(tmp_path):
    key, ssh_key, wrong_key, dump = (tmp_path / each for each in ("key", "ssh", "wrong", "dump"))
    output("ssh-keygen", "-t", "ed25519", "-N", "", "-C", "alice at home", "-f", ssh_key)
    new_key(wrong_key)
    recipients = f"{new_key(key)}, {ssh_key.with_suffix('.pub').read_text()}"
    async with alone(tmp_path / "old") as node:
        await node.write("user.cfg", USERS)
        await node.daemon.host_recorder.save()
        job = await node.ask(AddBackupJob(JOB | {"dumpdir": str(dump), RECIPIENTS: recipients}))
        assert await run_job(node, job) == "OK"
    (backup,) = dump.iterdir()
    assert b"alice@pve" in gzip.decompress(output("age", "-d", "-i", key, backup))
    (truncated := tmp_path / "truncated").write_bytes(backup.read_bytes()[:-1])

    async with alone(tmp_path / "new") as node:
        for words, reason in {
            (dump,): "is encrypted",
            (dump, "--identity", wrong_key): "no identity matched",
            (truncated, "--identity", key): "age failed",
        }.items():
            assert reason in (await command(node, "quire", "rescue", *words)).stderr
        imported = await command(node, "cluster.cli", "store", "import", backup, "--identity", key, "--dry-run")
        assert "Replace the store" in imported.stdout, imported.stderr
        rescued = await command(node, "quire", "rescue", dump, "--identity", ssh_key)
        assert rescued.returncode == 0, rescued.stderr
        tree = node.daemon.local_store.tree
        assert b"alice@pve" in tree.read("user.cfg")
        assert b"eno1" in tree.read("priv/rescued/nodes/alpha/host-settings.json")


async def test_keys_are_checked_and_a_bad_one_never_leads_to_a_plain_backup(tmp_path):
    public = new_key(tmp_path / "key")
    private = (tmp_path / "key").read_text().split()[-1]
    async with alone(tmp_path / "node") as node:
        await node.write("user.cfg", USERS)
        for text in private, "age1" + "q" * 58, f"{public} {public}", "ssh-ed25519 AAAA":
            with pytest.raises(InvalidInput) as refusal:
                await node.ask(AddBackupJob(JOB | {RECIPIENTS: text}))
            assert private not in refusal.value.fields[RECIPIENTS]
        job = await node.ask(request := AddBackupJob(JOB | {RECIPIENTS: public}))
        for text in "", new_key(tmp_path / "other"):
            with pytest.raises(Forbidden):
                await node.ask(ChangeBackupJob(job, {RECIPIENTS: text}, user="alice@pve"))

        daemon, state = node.daemon, node.daemon.publisher.current()
        mixed = replace(state, nodes=(*state.nodes, replace(state.nodes[0], name="beta", version="0.3.0")))
        with pytest.raises(InvalidInput) as refusal:
            await JobHandlers(daemon.jobs, daemon.guests.files, daemon.access.rights, lambda: mixed).add(request)
        assert refusal.value.fields == {RECIPIENTS: "Upgrade Quire on beta first."}

        await node.write("jobs.cfg", daemon.local_store.tree.read("jobs.cfg").decode().replace(public, "typo"))
        assert "was not backed up" in await run_job(node, job)
        assert not list(tmp_path.rglob("quire-store-*"))


def test_retention_counts_plain_and_encrypted_backups_together(tmp_path):
    for day, suffix in enumerate(("", ".age", ".age", ".age"), 20_000):
        put(tmp_path, "alpha", day * 86400, b"backup", {"keep-last": 2}, suffix)
    assert [each.suffix for each in tmp_path.iterdir()] == [".age", ".age"]


def test_an_encrypted_job_lacks_the_key_for_which_0_3_0_writes_a_plain_backup():
    data = job_file.written(b"", job_file.JOB, "daily", values := JOB | {RECIPIENTS: "age1"})
    assert b"cluster-store " not in data and job_file.read(data).jobs["daily"].values == values
    plain = job_file.changed(values, {RECIPIENTS: ""})
    assert b"cluster-store 1" in job_file.written(data, job_file.JOB, "daily", plain)
