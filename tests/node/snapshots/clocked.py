"""A node whose snapshot scheduler has a clock that the test sets."""

import asyncio
import time

import pytest

from cluster.control import snapshot_requests as ask
from cluster.node.snapshots.scheduler import SnapshotScheduler
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office


class Clocked(Office):
    """Its scheduler and its VMs' snapshots use a clock that the test advances."""

    def __init__(self, node):
        super().__init__(node)
        self.now_s = time.time() // 3600 * 3600 + 3600
        self.daemon.guests.snapshots._now_s = lambda: self.now_s
        self.restart()

    def restart(self):
        """The new scheduler knows as little as that of a migration's target node."""
        node = self.daemon
        self.scheduler = SnapshotScheduler(
            node.snapshot_selection,
            node.snapshot_tasks,
            lambda: True,
            node.guests.tasks.is_held,
            lambda: self.now_s,
            node.ages,
        )

    async def add(self, user=ROOT, name="auto", **values):
        await self.ask(ask.CreateSnapshotSchedule(user, name, {"schedule": "hourly", "keep-last": "1", **values}))

    async def advance(self, seconds=3600):
        self.now_s += seconds
        await self.scheduler.start_due()
        while self.scheduler.running:
            await asyncio.gather(*self.scheduler.running.values())
        return self.names()

    def names(self, guest_id=100):
        return set(self.daemon.guests.files.find(guest_id).config.snapshots)

    def alerts(self):
        return " ".join(each.sentence for each in self.scheduler.conditions())

    async def edit(self, change):
        await self.daemon.guests.files.change(100, lambda config: change(config.main), ROOT)


@pytest.fixture
async def office(tmp_path):
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        await node.daemon.snapshot_scheduler.drain()
        office = Clocked(node)
        await office.machine(tags="Prod")
        yield office
