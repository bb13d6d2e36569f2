"""The guests that a user may see, and how their changes reach an open page."""

from __future__ import annotations

from dataclasses import replace

import pytest
from msgspec.structs import replace as changed

from cluster.model import ClusterState, MachineState, NodeState
from datacenter.machines.feed import CHANGES_MAX, Feed
from datacenter.machines.inventory import Guest, with_usage
from tests.datacenter.guest_list import feed_of

WEB = Guest(100, "qemu", "alpha", "web", cpus=4, maxmem=1024)
RUNNING = MachineState(100, "running", 50.0, cpu_cores=1.0, memory=512)


def cluster(*machines, online=True):
    return ClusterState("beta", nodes=(NodeState("alpha", 1, 1, online=online, machines=machines),))


@pytest.mark.parametrize(
    ("guest", "state", "status", "lock"),
    [
        (WEB, cluster(), "stopped", ""),
        (WEB, cluster(RUNNING, online=False), "unknown", ""),
        (changed(WEB, template=True), cluster(online=False), "template", ""),
        (changed(WEB, lock="suspended"), cluster(), "hibernated", ""),
        (changed(WEB, lock="backup"), cluster(RUNNING), "running", "backup"),
        (WEB, cluster(replace(RUNNING, run="io-error")), "io-error", ""),
    ],
)
def test_status_comes_from_the_config_and_the_node(guest, state, status, lock):
    [found] = with_usage([guest], state)
    assert (found.status, found.lock) == (status, lock)


def test_cpu_usage_is_a_share_of_the_guests_own_cpus():
    [found] = with_usage([WEB], cluster(RUNNING))
    assert (found.cpu, found.mem, found.started_s) == (0.25, 512, 50)


def test_after_the_snapshot_only_changes_and_usage_are_sent():
    feed, guests = Feed(pushed=True), [changed(WEB, vmid=vmid) for vmid in range(100, 104)]
    snapshot = feed_of("".join(feed.fragments(guests)))["snapshot"]
    assert [each["vmid"] for each in snapshot["guests"]] == [100, 101, 102, 103]
    started = changed(guests[1], started_s=50, cpu=0.5, mem=9)
    first = feed.fragments([guests[0], started, guests[2], changed(WEB, vmid=104)])
    update = feed_of("".join(first))
    assert [each["vmid"] for each in update["changes"]["changed"]] == [101, 104]
    assert (update["changes"]["removed"], update["changes"]["taken_s"]) == ([103], snapshot["taken_s"])
    assert update["usage"] == [[101, 0.5, 9]] and "snapshot" not in update
    second = feed.fragments([guests[0], changed(started, cpu=0.7), guests[2], changed(WEB, vmid=104)])
    assert [*feed_of("".join(set(second) - set(first)))] == ["usage"]


def test_many_changes_make_a_new_snapshot():
    feed = Feed(pushed=True)
    feed.fragments([])
    update = feed_of("".join(feed.fragments([changed(WEB, vmid=100 + each) for each in range(CHANGES_MAX + 1)])))
    assert len(update["snapshot"]["guests"]) == CHANGES_MAX + 1 and update["changes"]["changed"] == []


def test_markup_in_a_name_stays_text():
    name = "</div><b>&amp;"
    assert (
        feed_of("".join(Feed(pushed=False).fragments([changed(WEB, name=name)])))["snapshot"]["guests"][0]["name"]
        == name
    )
