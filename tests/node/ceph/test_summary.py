"""What the summary shows for Ceph's answers, and for their absence."""

import asyncio
import errno
from datetime import date

import msgspec
import pytest

from cluster.ceph import health
from cluster.ceph.locating import located
from cluster.ceph.placement import Entry
from cluster.ceph.recovery import RecoveryTracker
from cluster.ceph.summary_types import Summary
from cluster.errors import Unavailable
from cluster.node.ceph import observer
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.command_cache import CommandCache
from cluster.node.ceph.reading import read_maps
from cluster.storage.ceph.connection import decoded
from tests.node.ceph.answers import Answers


async def after(change):
    """The summary after a healthy cluster has changed."""
    answers = Answers()
    watched = observer.Observer(answers.command, lambda: None)
    await watched.poll()
    assert watched.summary(None)["state"] == "ok"
    change(answers)
    watched.cache.clear()
    await watched.poll()
    assert msgspec.convert(found := watched.summary(None), Summary) == found
    return found


@pytest.mark.parametrize("answer", [Unavailable("No answer."), {"unexpected": 1}, "text"])
async def test_without_a_valid_status_nothing_outdated_is_shown(answer):
    found = await after(lambda answers: answers.update(status=answer))
    assert (found["state"], found["osds"], found["capacity"], found["rates"]) == ("unknown", [], None, None)


async def test_the_state_is_unknown_while_a_poll_hangs(monkeypatch):
    answers, changed = Answers(), asyncio.Event()
    watched = observer.Observer(lambda prefix, **_: answers.command(prefix), changed.set)
    await watched.poll()
    changed.clear()
    monkeypatch.setattr(observer, "STALE_S", 0)
    answers.command = lambda _prefix: asyncio.Future()
    polling = asyncio.create_task(watched.poll())
    await changed.wait()
    assert watched.summary(None)["state"] == "unknown"
    polling.cancel()
    await asyncio.wait([polling])


async def test_a_silent_manager_hides_its_last_figures():
    found = await after(lambda answers: answers.update({"osd df": Unavailable("No answer.")}))
    assert (found["state"], found["headline"], found["pg_states"]) == ("warning", "No manager responding", {})
    assert found["capacity"] is found["rates"] is found["osds"][0]["used"] is found["pools"][0]["stored"] is None


async def test_a_restricted_key_is_not_a_health_problem():
    denied = dict.fromkeys(("osd df", "mgr dump", "fs dump"), CephRefusal("access denied", errno.EACCES))
    found = await after(lambda answers: answers.update(denied))
    assert (found["state"], found["osds"][0]["used"]) == ("ok", None) and found["capacity"]["available"]


async def test_related_checks_are_merged_and_blocked_io_comes_first():
    found = await after(
        lambda ceph: ceph.warn("OSD_NEARFULL").warn("POOL_NEARFULL").warn("NEW").warn("PG_AVAILABILITY")
    )
    titles = [each["title"] for each in found["checks"]]
    assert (found["state"], titles) == ("error", ["Some data is unavailable", "OSD nearly full", "Health check NEW"])
    assert all(each["cause"] and each["fix"] for each in found["checks"])


async def test_a_failed_osd_is_still_reported_after_ceph_has_recovered():
    found = await after(lambda answers: answers.stop(1, out=True))
    assert (found["headline"], found["checks"][0]["details"]) == ("OSD down", ["osd.1 (node1)"])


async def test_an_idle_poll_is_one_command_and_a_change_is_seen_at_once():
    answers = Answers(30, 10)
    cache = CommandCache(answers.command, lambda: 0.0)
    await read_maps(cache.command)
    answers.sent.clear()
    await read_maps(cache.command)
    assert answers.sent == ["status"]
    answers.stop(299)
    assert not (await read_maps(cache.command)).osd(299).is_up


def test_mixed_versions_and_the_end_of_life_are_noticed():
    answers = Answers()
    assert health.notices(answers.maps(), date(2025, 1, 1)) == []
    answers["osd metadata"][0] = {"id": 0, "ceph_version": "ceph version 16.2.15 (618f) pacific (stable)"}
    mixed, outdated = health.notices(answers.maps(), date(2025, 1, 1))
    assert mixed["summary"] == "16.2.15, 18.2.7" and "Pacific" in outdated["cause"] and "Debian 13" in outdated["fix"]


def test_a_single_manager_beside_several_monitors_is_noticed():
    answers = Answers()
    answers["mgr dump"]["standbys"] = []
    assert [each["code"] for each in health.notices(answers.maps(), date(2025, 1, 1))] == ["NO_STANDBY_MANAGER"]
    with_stopped = located(answers.maps(), {"other": [Entry("mgr", "other")]}, with_stopped=True)
    assert len(with_stopped.managers) == 2 and health.notices(with_stopped, date(2025, 1, 1))


def test_an_osd_shows_its_data_disk_and_not_its_db_disk():
    answers, ids = Answers(), "nvme0n1=Fast_Disk_N1,sdb=ATA_Big_Disk_WD-42"
    answers["osd metadata"][0] |= {"devices": "nvme0n1,sdb", "bluestore_bdev_devices": "sdb", "device_ids": ids}
    assert ((osd := answers.maps().osds[0]).device, osd.serial) == ("/dev/sdb", "WD-42")


def test_invalid_numbers_in_cephs_json_are_tolerated():
    assert decoded(b'{"score":inf,"var":-nan,"name":"inf"}') == {"score": 0, "var": 0, "name": "inf"}


def test_the_recovery_estimate_follows_the_backlog():
    answers, tracker = Answers(), RecoveryTracker()

    def at(now_s, degraded, rate):
        answers["status"]["pgmap"] |= {"degraded_objects": degraded, "recovering_objects_per_sec": rate}
        found = tracker.update(answers.maps(), now_s)
        return found and (found["progress"], found["remaining_s"])

    assert [at(0, 1000, 0), at(600, 1000, 50), at(650, 500, 1), at(700, 0, 9)] == [(0, None), (0, 20), (0.5, 50), None]
