"""The turns of a machine's life, on simulated machines and a tree in memory."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.errors import NotFound, QuireError
from cluster.guests.config import GuestConfig, parse
from cluster.replica.operations import Command, Write
from tests.node.guests.office import CONFIG, Office


async def test_a_machine_starts_as_its_file_says_with_what_was_pending(office: Office) -> None:
    await office.files.change(100, lambda config: config.pending.update(memory="1024"), "root@pam")
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    assert [usage.memory_host for usage in await office.hypervisor.usage()] == [1024 << 20]
    assert office.files.here(100).config.pending == {}
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "VM 100 already running"


async def test_a_guest_that_does_not_listen_runs_on_unless_its_plug_is_pulled(tmp_path: Path) -> None:
    office = Office(tmp_path, listens=False)
    await office.files.create(100, parse(CONFIG), "root@pam")
    await office.hypervisor.start(100, "<domain><memory>1</memory></domain>")
    office.power.shut_down(100, "root@pam", timeout_s=0.01)
    assert await office.tasks.outcome() == "VM quit/powerdown failed - got timeout"
    assert list(await office.hypervisor.running()) == [100]
    office.power.shut_down(100, "root@pam", timeout_s=0.01, force=True)
    assert await office.tasks.outcome() == "OK"
    assert await office.hypervisor.running() == {}


async def test_a_locked_guest_and_a_template_do_not_start(office: Office) -> None:
    await office.files.change(100, lambda config: config.main.update(lock="backup"), "root@pam")
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "VM is locked (backup)"


async def test_a_missing_disk_is_named_and_nothing_runs(office: Office) -> None:
    await office.files.change(100, lambda config: config.main.update(scsi1="local:100/missing.raw"), "root@pam")
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "volume 'local:100/missing.raw' does not exist"
    assert await office.hypervisor.running() == {}


async def test_a_guest_that_is_not_there_is_refused_in_the_words_programs_look_for(office: Office) -> None:
    with pytest.raises(NotFound, match="Configuration file 'nodes/alpha/qemu-server/7.conf' does not exist"):
        office.power.start(7, "root@pam")


async def test_of_two_that_want_one_id_one_gets_it(office: Office) -> None:
    with pytest.raises(QuireError, match="VM 100 already exists on node 'alpha'"):
        await office.files.create(100, parse(CONFIG), "root@pam")


async def test_a_change_that_others_overtake_is_done_on_what_is_there_then(office: Office) -> None:
    seen: list[str] = []

    def edit(config: GuestConfig) -> None:
        seen.append(config.main["name"])
        if len(seen) == 1:
            other = Write("nodes/alpha/qemu-server/100.conf", CONFIG.replace(b"web", b"db"))
            office.store.tree.apply(Command("x", 1, 0, "bob@pve", "api", (other,)))
        config.main["cores"] = "4"

    await office.files.change(100, edit, "root@pam")
    found = office.files.here(100).config.main
    assert seen == ["web", "db"] and (found["name"], found["cores"]) == ("db", "4")
