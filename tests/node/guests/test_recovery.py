"""A daemon that is killed at any step leaves nothing locked and nothing half made, and each outcome is told."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

import pytest

from cluster.node.guests.lifecycle.recovery import Recovery
from cluster.node.guests.lifecycle.settings import Wanted
from tests.node.guests.office import Office

WISHED = {"memory": "64", "scsi0": "local:8", "scsi1": "fast:1"}


class Killed(BaseException):
    """Stands for kill -9: nothing of what would be taken back runs."""


@dataclass
class Runner:
    interrupted: tuple[str, ...] = ()
    told: dict[str, str] = field(default_factory=dict)

    def spare(self, types: Iterable[str]) -> None:
        return

    def conclude(self, upid: str, lines: Iterable[str], status: str) -> None:
        self.told[upid] = status


def dies_at(office: Office, step: int) -> Callable[[], int]:
    """From its `step`-th call on, neither the store nor a storage does anything; → how many calls there were."""
    count = 0

    def dying(act: Any) -> Any:
        async def call(*given: Any, **more: Any) -> Any:
            nonlocal count
            count += 1
            if count > step:
                raise Killed
            return await act(*given, **more)

        return call

    office.store.propose = dying(office.store.propose)  # type: ignore[method-assign]
    office.volumes.work = dying(office.volumes.work)  # type: ignore[method-assign]
    return lambda: count


async def recovered(office: Office) -> dict[str, str]:
    """→ what is told of each task."""
    runner, parts = Runner(), (office.provisioning, office.snapshots, office.disk_moves, office.power.hibernation)
    await Recovery(office.files, runner, *parts, office.deleted, lambda _: False, lambda: True, None, None).look()
    return runner.told


async def begin(office: Office, what: str) -> None:
    """Begin a piece of work, and see it to its end or the daemon's."""
    if what == "create":
        await office.provisioning.create(WISHED, "root@pam", 101)
    elif what == "clone":
        await office.provisioning.clone(100, "root@pam", 101)
    elif what == "snapshot":
        office.snapshots.take(100, "next", "root@pam")
    elif what == "delete":
        office.snapshots.delete(100, "before", "root@pam")
    elif what == "rollback":
        office.snapshots.roll_back(100, "before", "root@pam")
    elif what == "move":
        office.disk_moves.to_storage(100, "scsi0", "fast", "raw", "root@pam")
    elif what == "destroy":
        office.provisioning.destroy(100, "root@pam")
    elif what == "purge":
        office.provisioning.destroy(100, "root@pam", for_good=True)
    elif what == "import":
        disks = {"scsi1": "local:0,import-from=local:100/vm-100-disk-0.qcow2", "scsi2": "fast:1"}
        office.settings.change_later(100, Wanted(disks), "root@pam")
    elif what == "delete disk":
        office.settings.change_later(100, Wanted({}, ("scsi0",), force=True), "root@pam")
    elif what == "resize":
        office.settings.resize(100, "scsi0", "+1G", "root@pam")
    elif what == "template":
        office.provisioning.make_template(100, "root@pam")
    elif what == "hibernate":
        office.power.hibernate(100, "root@pam")
    await office.tasks.outcome()


@pytest.mark.parametrize(
    "what",
    [
        "create",
        "clone",
        "snapshot",
        "delete",
        "rollback",
        "move",
        "destroy",
        "template",
        "hibernate",
        "purge",
        "import",
        "delete disk",
        "resize",
    ],
)
async def test_whatever_step_a_daemon_is_killed_at_nothing_stays_locked_or_half_made(what: str, office: Office) -> None:
    for step in range(30):
        office = await office.anew()
        if what == "hibernate":
            await office.hypervisor.start(100, "<domain/>")
        elif what not in ("template", "delete disk"):
            office.snapshots.take(100, "before", "root@pam")
            assert await office.tasks.outcome() == "OK"
        plain = (office.store.propose, office.volumes.work)
        count = dies_at(office, step)
        with contextlib.suppress(Killed):
            await begin(office, what)
        office.store.propose, office.volumes.work = plain  # type: ignore[method-assign]
        await recovered(office)
        await check(office, f"{what}, killed after {step} steps")
        if count() <= step:
            return
    raise AssertionError(f"{what} has more steps than were tried")


async def check(office: Office, when: str) -> None:
    """Every image is some guest's, and every guest is whole."""
    used, known = set[str](), set[str]()
    kept_configs = [each.config for each in office.deleted.all()]
    for config in [*kept_configs, *(office.files.here(guest_id).config for guest_id in office.files.ids())]:
        assert config.main.get("lock") == ("suspended" if "vmstate" in config.main else None), when
        assert config.special == {}, when
        assert not any("snapstate" in values for values in config.snapshots.values()), when
        known |= set(config.snapshots)
        used |= {value.partition(",")[0] for value in config.main.values()}
    there = {f"{storage}:{name}" for storage in ("local", "fast") for name in await office.names_on(storage)}
    assert there <= used, when
    for volume in there:
        storage, _, name = volume.partition(":")
        kept = office.volumes.storages[storage].snapshots.get(name, set())
        assert set(kept) <= known, when


async def test_the_task_that_was_cut_off_says_what_became_of_the_guest(office: Office) -> None:
    plain = (office.store.propose, office.volumes.work)
    dies_at(office, 3)
    with pytest.raises(Killed):
        await begin(office, "create")
    office.store.propose, office.volumes.work = plain  # type: ignore[method-assign]
    (told,) = (await recovered(office)).values()
    assert told.endswith("VM 101 was incomplete and has been deleted.")
