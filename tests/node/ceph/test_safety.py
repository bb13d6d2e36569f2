"""The rules that protect Ceph's data and quorum."""

import itertools

import pytest
from msgspec.structs import replace

from cluster.ceph import changes, safety
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Activity, Daemon, FileSystem, Maps, Osd, Pool, Service
from tests.ceph_logic.clusters import rule

DEGRADED = {"active+undersized+degraded": 32}
MANAGER = Service(name="a", host="a", state="active")


def maps(down=(), out=(), **changes):
    """Three hosts with two OSDs each."""
    osds = (
        Osd(id=n, host="aabbcc"[n], is_up=n not in down, is_in=n not in out, size=100, crush_weight=1) for n in range(6)
    )
    healthy = Maps(fsid="", managers=(MANAGER,), osds=tuple(osds), pools=pools(), pg_states={"active+clean": 32})
    return replace(healthy, **changes)


def pools(name="vms", **settings):
    return (Pool(id=1, name=name, **settings),)


def check(obstacle, reason):
    assert reason in obstacle and bool(reason) == bool(obstacle)


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        (maps(), ""),
        (maps(down=[2]), "down: osd.2"),  # the placement groups are outdated
        (maps(down=[2], out=[2]), ""),
        (maps(down=[2], out=[2], pg_states=DEGRADED), "down: osd.2"),
        (maps(down=[1], pg_states=DEGRADED), ""),
        (maps(down=[0, 1, 2], pg_states={"down": 1}), ""),
        (maps(pg_states=DEGRADED), "active and clean"),
        (maps(pools=pools(size=4), pg_states={"active+undersized": 32}), ""),  # it never becomes clean
        (maps(out=[4, 5], pg_states={"active+undersized": 32}), "block I/O"),
        (maps(managers=()), "No Ceph manager"),
        (maps(pools=pools(size=2)), "needs 2 of its 2"),
        (maps(pools=pools(rule=rule("osd"))), "block I/O"),
        (maps(pools=pools(".mgr"), down=[2]), ""),
    ],
)
def test_stopping_the_osds_of_a_host(state, reason):
    check(safety.stop_obstacle(state, state.daemons_on("a")), reason)


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        (maps(), "still running"),
        (maps(down=[0], pg_states=DEGRADED), ""),
        (maps(down=[0], pg_states={"stale+active+clean": 1}), "only current copy"),
        (maps(down=[0], pg_states={"undersized+peered": 1}), "only current copy"),
        (maps(down=[0], activity=Activity(unfound=1)), "only current copy"),
        (maps(down=[0], managers=()), "No Ceph manager"),
    ],
)
def test_destroying_an_osd(state, reason):
    check(safety.osd_removal_obstacle(state, 0), reason)


def test_marking_osds_out():
    def obstacle(state, osds):
        return Forecast(state, changes.marked_out(state, osds)).obstacle

    check(obstacle(maps(pools=pools(stored=80)), [0]), "")
    check(obstacle(maps(pools=pools(stored=100)), [0]), "does not fit")  # only the host's other OSD can take it
    check(obstacle(maps(out=[2, 3]), [0, 1]), "minimum of 2")


@pytest.mark.parametrize("count", range(1, 6))
def test_a_monitor_stops_or_is_removed_only_if_a_majority_remains(count):
    for up in (each for each in itertools.product((True, False), repeat=count) if sum(each) > count // 2):
        state = maps(monitors=tuple(Service(name=str(n), host="", is_up=each) for n, each in enumerate(up)))
        assert bool(safety.stop_obstacle(state, [Daemon("mon", "0")])) == (sum(up[1:]) <= count // 2)
        assert bool(safety.service_removal_obstacle(state, Daemon("mon", "0"))) == (sum(up[1:]) <= (count - 1) // 2)


def test_the_last_manager_and_metadata_server_are_needed():
    servers = (Service(name="a", host="a", state="up:active"), Service(name="b", host="b", state="up:standby"))
    systems = (FileSystem(name="cephfs", metadata_pool="", data_pools=(), is_active=True),)
    for count, reason in ((1, "CephFS"), (2, "")):
        state = maps(metadata_servers=servers[:count], file_systems=systems)
        check(safety.service_removal_obstacle(state, Daemon("mds", "a")), reason)
    check(safety.service_removal_obstacle(maps(), Daemon("mgr", "a")), "last running manager")


def test_a_witness_does_not_replace_a_third_node():
    check(safety.witness_obstacle(2, has_witness=True), "no vote in Ceph")
    check(safety.witness_obstacle(4, has_witness=True), "")


@pytest.mark.parametrize(("data_chunks", "reason"), [(2, ""), (3, "no redundancy")])
def test_an_erasure_code_is_redundant_while_it_has_more_than_its_data_chunks(data_chunks, reason):
    coded = pools(is_erasure=True, size=4, min_size=3, data_chunks=data_chunks, rule=rule("osd"))
    check(safety.last_copy_obstacle(maps(down=[0], pools=coded), 0), reason)
