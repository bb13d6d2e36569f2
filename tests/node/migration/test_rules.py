"""The addresses, the bandwidth limit and the clean-up records of a migration."""

from types import SimpleNamespace

import pytest

from cluster.errors import Conflict, QuireError
from cluster.guests.migration import Plan
from cluster.node.migration import leftovers
from cluster.node.migration.addresses import usable_addresses
from cluster.node.migration.planning import Planning, Wish
from cluster.storage.bandwidth import BandwidthLimits
from tests.node.stored import apply, guest_files, store_with


def test_only_lasting_addresses_of_connected_interfaces_are_used():
    unfit = [{"scope": "link"}, {"scope": "host"}, {"temporary": True}, {"tentative": True}, {"dadfailed": True}]
    fit = [{"local": "192.0.2.1"}, {"local": "fec0::1", "scope": "site"}]
    addresses = [{"local": "2001:db8::1", "scope": "global"} | each for each in unfit + fit]
    flags = {"eth0": ["UP", "LOWER_UP"], "eth1": ["UP", "NO-CARRIER"], "eth2": []}
    links = {name: {"flags": each, "addr_info": addresses} for name, each in flags.items()}
    assert usable_addresses(links) == ("192.0.2.1", "fec0::1")


def test_the_lowest_limit_applies_in_bytes_per_second():
    configs = {"alpha/qemu-server/100": "memory: 64\n", "alpha/qemu-server/101": "migrate_speed: 1\n"}
    limits = {
        "datacenter.cfg": "bwlimit: migration=5000,restore=1\n",
        "storage.cfg": "dir: slow\n\tpath /a\n\tbwlimit migration=2000\n\ndir: fast\n\tpath /b\n\tbwlimit 9000\n",
    }
    files = guest_files(configs, limits)
    planning = Planning(files, *[None] * 7, BandwidthLimits(files.read, lambda *permission: True))
    for guest_id, source, target, live, requested, kib_s in (
        (100, "fast", "fast", False, None, 9000), (100, "fast", "fast", True, None, 5000),
        (100, "slow", "fast", True, None, 2000), (100, "fast", "slow", False, None, 2000),
        (101, "fast", "fast", True, None, 1024), (101, "fast", "fast", True, 3000, 3000),
        (101, "slow", "slow", True, 0, 0),
    ):  # fmt: skip
        plan = Plan("beta", (SimpleNamespace(volume=f"{source}:100/a.raw", to=f"{target}:100/a.raw"),))
        assert planning.limit(Wish(guest_id, "beta", limit_kib_s=requested), plan, live=live) == kib_s * 1024


def test_replicated_volumes_are_not_recorded_for_deletion():
    store = store_with({})
    apply(store, leftovers.noting("beta", 100, "task", ["a:1", "a:2"], first=True, replicated=("a:2",)))
    apply(store, leftovers.noting("alpha", 100, "task", ["a:1"], first=False, marked=True))
    apply(store, leftovers.noting_writes(store.tree, "beta", 100, "task", lacking=True))
    target, source = (leftovers.read(store.tree, node, 100) for node in ("beta", "alpha"))
    assert target == leftovers.Left("task", ("a:1",), replicated=("a:2",), lacks_writes=True)
    assert source == leftovers.Left("task", ("a:1",), marked=True, has_left=True)
    with pytest.raises(Conflict):
        leftovers.noting_writes(store.tree, "beta", 100, "another", lacking=False)
    with pytest.raises(QuireError):
        apply(store, leftovers.noting("beta", 100, "another", [], first=True))
