"""Scheduled syncs from a real directory server. Several schedulers share one store, as the nodes of a cluster do."""

import asyncio
import time
from dataclasses import replace

import pytest

from cluster.control import access_requests as ask
from cluster.control.realm_requests import (
    AddRealmSyncJob,
    ChangeRealmSyncJob,
    RealmAdd,
    RealmChange,
    RealmRemove,
    RealmSyncJobs,
)
from cluster.model import NodeState
from cluster.node.access.sync_scheduler import SyncScheduler
from cluster.node.store.api_store import ApiStore
from tests.node.access.slapd import MARKS, ROOT, server
from tests.node.alone import alone
from tests.waiting import until

__all__ = ["server"]
pytestmark = MARKS
ALPHA, BETA = NodeState("alpha", 1, 1), NodeState("beta", 2, 1)
NOON_S, HOUR_S = 1_900_000_000, 3600


class Cluster:
    def __init__(self, node):
        self.node, self.now_s, self.members = node, NOON_S, [ALPHA, BETA]
        self.restart()

    def restart(self):
        self.schedulers = [self.scheduler(name, lambda: self.members) for name in ("alpha", "beta")]

    def scheduler(self, name, members):
        daemon = self.node.daemon
        return SyncScheduler(name, ApiStore(daemon.local_store), daemon.realm_syncs, members, lambda: self.now_s)

    def syncs(self):
        return [each for each in self.node.daemon.tasks.list() if each.type == "auth-realm-sync"]

    async def after(self, seconds):
        """The number of syncs so far, once they have ended."""
        self.now_s += seconds
        for _ in range(2):
            await asyncio.gather(*(each.look() for each in self.schedulers))
            await until(lambda: all(each.end_time_s for each in self.syncs()))
        return len(self.syncs())

    async def job(self):
        return (await self.node.ask(RealmSyncJobs(ROOT)))[0]


async def add_job(node, server):
    await node.ask(RealmAdd(ROOT, "office", "ldap", server.settings(), "reading"))
    await node.ask(
        AddRealmSyncJob(ROOT, "people", "office", {"schedule": "hourly", "scope": "users", "enable-new": "0"})
    )


@pytest.fixture
async def cluster(server, tmp_path, monkeypatch):
    async with alone(tmp_path / "alpha") as node:
        monkeypatch.setattr(node.daemon.sync_scheduler, "_members", list)  # the daemon's own has the real time
        monkeypatch.setattr(node.daemon.sync_scheduler, "_node", "bystander")
        await add_job(node, server)
        made = Cluster(node)
        assert await made.after(0) == 0
        yield made


async def test_the_job_service_runs_a_due_job_and_records_its_result(server, tmp_path, monkeypatch):
    async with alone(tmp_path / "alpha") as node:
        await add_job(node, server)
        node.daemon.jobs.look_soon()
        tree = node.daemon.local_store.tree
        await until(lambda: tree.read("realm-sync-runs.json"))
        monkeypatch.setattr(node.daemon.sync_scheduler, "_now_s", lambda: time.time() + HOUR_S)
        node.daemon.jobs.look_soon()
        await until(lambda: b'"OK"' in tree.read("realm-sync-runs.json"))
        assert (await node.ask(ask.UserShow(ROOT, "alice@office")))["enable"] == 0
        assert (
            node.daemon.tasks.status((await node.ask(RealmSyncJobs(ROOT)))[0]["upid"]).cause == "Realm sync job people"
        )


async def test_each_scheduled_time_has_one_run(cluster):
    assert [await cluster.after(each) for each in (HOUR_S, 1, HOUR_S)] == [1, 1, 2]
    cluster.restart()
    assert await cluster.after(0) == 2
    assert await cluster.after(5 * HOUR_S) == 3, "missed times are made up for once"
    cluster.schedulers = [cluster.scheduler(each.name, lambda each=each: [each]) for each in (ALPHA, BETA)]
    assert await cluster.after(HOUR_S) == 4, "both nodes consider themselves responsible"
    await cluster.node.ask(ChangeRealmSyncJob(ROOT, "people", {"enabled": "0"}))
    assert await cluster.after(HOUR_S) == 4


@pytest.mark.parametrize("alpha", [replace(ALPHA, version="0.4.0"), replace(ALPHA, is_witness=True)])
async def test_an_earlier_release_or_a_witness_leaves_the_job_to_another_node(cluster, alpha):
    cluster.members = [alpha, BETA]
    assert await cluster.after(HOUR_S) == 1 and (await cluster.job())["node"] == "beta"


async def test_another_node_continues_after_one_has_failed_during_a_run(cluster):
    cluster.now_s += HOUR_S
    await cluster.schedulers.pop(0).look()
    cluster.members = [BETA]
    assert await cluster.after(1) == 1 and (await cluster.job())["status"] == "unexpected status"
    assert await cluster.after(HOUR_S) == 2 and (await cluster.job())["status"] == "OK"


async def test_a_date_from_a_wrong_clock_does_not_stop_the_job(cluster):
    assert [await cluster.after(each) for each in (999 * HOUR_S, -999 * HOUR_S, HOUR_S)] == [1, 1, 2]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (RealmChange(ROOT, "office", password="wrong"), "No directory server"),
        (RealmRemove(ROOT, "office"), "not exist"),
    ],
)
async def test_a_failure_is_shown_and_raises_an_alert(cluster, change, reason):
    await cluster.node.ask(change)
    assert await cluster.after(HOUR_S) == 1 and reason in (await cluster.job())["status"]
    await until(lambda: any(each.kind == "task-failed" for each in cluster.node.daemon.publisher.current().alerts))
