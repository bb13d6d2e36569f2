"""The guards of a rolling update that a healthy cluster never reaches, on one real daemon."""

import time

import pytest

from cluster import codec
from cluster.control.update_requests import ControlUpdate, RollingUpdate, Turn
from cluster.node.updates import steps
from cluster.updates import rolling
from tests.node.alone import alone
from tests.node.operations import ended, run

pytestmark = pytest.mark.slow


@pytest.fixture
async def node(tmp_path):
    async with alone(tmp_path) as started:
        yield started


async def test_an_update_that_missed_its_time_waits_to_be_resumed(tmp_path, time_machine):
    now_s = int(time.time())
    async with alone(tmp_path) as node:
        record = RollingUpdate("1", "root@pam", now_s + 3600, now_s, (Turn("alpha"),))
        await node.write(rolling.PATH, codec.pack_json(record).decode())
    time_machine.move_to(now_s + 3 * 3600)
    async with alone(tmp_path) as node:
        assert "more than an hour late" in (await ended(node)).message
        await node.ask(ControlUpdate("resume"))
        assert (await ended(node)).state == "done"


@pytest.mark.parametrize("age_s", [7200, -7200])
async def test_an_update_runs_although_the_node_that_started_it_has_another_clock(node, age_s):
    assert (await run(node, Turn("alpha"), age_s=age_s, at_once=True)).state == "done"


@pytest.mark.parametrize(("release", "warns"), [("99.0", True), ("0.1", False), ("", False)])
async def test_a_node_that_installs_only_other_packages_reports_the_missing_release(node, release, warns):
    (turn,) = (await run(node, Turn("alpha", "upgrade"), reboot="never", release=release)).nodes
    assert (turn.step, "Upload the release again" in turn.warning) == ("done", warns)


async def test_the_update_of_a_deleted_user_does_not_run(node):
    stopped = await run(node, Turn("alpha"), user="gone@pve")
    assert (stopped.state, stopped.nodes[0].step) == ("failed", "waiting")


async def test_a_node_that_does_not_return_stops_the_update(node, monkeypatch):
    monkeypatch.setattr(rolling, "REBOOT_S", 0)
    stopped = await run(node, Turn("beta", "reboot"), Turn("alpha"))
    assert stopped.message.startswith("Stopped at beta: The node has been offline")
    assert stopped.nodes[1].step == "waiting"


async def test_a_storage_that_does_not_return_stops_the_update(node, monkeypatch, tmp_path):
    monkeypatch.setattr(steps, "WAIT_S", 0)
    await node.write("storage.cfg", f"dir: nas\n\tpath {tmp_path}/nas\n\tis_mountpoint 1\n")
    stopped = await run(node, Turn("alpha", "health", storages=("nas",)))
    assert stopped.message == "Stopped at alpha: Timed out. Waiting for storage nas."
