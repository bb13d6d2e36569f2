"""Pool settings, Ceph's files in the store, and the secrets in them."""

import pytest

from cluster.ceph import addresses, config, crush, flags, keys, networks, placement, pools, redaction
from cluster.ceph.maps import Daemon, Pool
from cluster.ceph.placement import Entry
from cluster.ceph.pools import ErasureCoding, PoolSettings, PoolSpec
from cluster.errors import InvalidInput
from cluster.formats import ceph_conf
from cluster.node.store.operations import writes
from cluster.replica.tree import Tree
from tests.ceph_logic.clusters import ceph
from tests.replica.trees import do


def stored(files):
    do(tree := Tree(), *writes(files))
    return tree


def test_the_limits_of_pool_settings():
    coding = pools.parse_erasure_coding("k=30, m=2,failure-domain=rack,device-class=ssd,profile=own")
    assert coding == ErasureCoding(k=30, m=2, failure_domain="rack", device_class="ssd", profile="own")
    spec = PoolSpec("vms", erasure=pools.parse_erasure_coding("k=2,m=1"))
    assert (spec.pool, spec.data_pool, PoolSpec("vms").data_pool) == ("vms-metadata", "vms-data", "")
    pools.check_settings(PoolSettings(size=3, min_size=3, pg_num=8, pg_num_min=8))
    for check, values in {
        pools.parse_erasure_coding: ["k=1,m=2", "k=2", "k=30,m=3", "k=2,m=1,k=3", "k=2,m=1,x=1", "k=2,m=1,profile=a b"],
        pools.check_settings: [PoolSettings(size=3, min_size=4), PoolSettings(pg_num=8, pg_num_min=9)],
        pools.check_name: ["", ".mgr", "-a", "a/b", "a" * 101],
        networks.parse: ["", "192.0.2.1", "192.0.2.0/33"],
    }.items():
        for value in values:
            with pytest.raises(InvalidInput):
                check(value)
    assert "min_size 1" in pools.risk(ceph(pool={"min_size": 1}).pools[0])
    assert crush.placed((maps := ceph("aab")).pools[0], maps.osds) == 2


def test_a_pool_counts_as_empty_only_with_certainty():
    def has_data(application, **more):
        return pools.has_data(Pool(id=1, name="vms", applications=(application,), **more))

    assert not has_data("rbd", objects=8, stored=1 << 20) and not has_data("rbd", objects=1, is_erasure=True)
    assert has_data("rbd", objects=9) and has_data("rbd", stored=(1 << 20) + 1)
    assert has_data("rbd", objects=2, is_erasure=True) and has_data("cephfs", objects=1) and not has_data("cephfs")
    for disks, state, more, is_empty in [
        ("a", "undersized+peered", {}, True),
        ("ab", "undersized+peered", {}, False),
        ("a", "undersized+peered", {"pool": {"objects": 1}}, False),
        ("a", "undersized+peered", {"managers": ()}, False),
        ("a", "stale+peered", {}, False),
        ("a", "unknown", {}, False),
        ("a", "unknown", {"creating_pools": (1,)}, True),
    ]:
        maps = ceph(disks, pg_states={state: 1}, **more)
        assert pools.is_unplaceable_and_empty(maps.pools[0], maps) == is_empty


def test_a_damaged_or_outdated_record_keeps_the_safeguards():
    new = {config.DEPLOYMENT: b'{"fsid": "f"}'}
    for state, is_established in {"creating": False, "ready": True, "destroying": True, "removed": False}.items():
        tree = stored(new | {"nodes/a/ceph.json": placement.render([Entry("mon", "a", state)])})
        assert (config.is_established(tree), bool(placement.nodes(tree))) == (is_established, state != "removed")
    assert config.is_established(stored({config.DEPLOYMENT: b"{"}))
    other = {config.ADMIN_KEYRING: b"[client.admin]\nkey = secret\n"}
    assert [config.is_foreign(stored(each)) for each in (other, other | new, {config.CONF: b"\n"})] == [1, 0, 0]


def test_a_host_gets_a_crush_location_unless_it_has_one():
    assert ceph_conf.parse(config.for_host(""))["osd"]["crush_location_hook"] == f"/{config.LOCATION_HOOK}"
    for conf in ("[global]\ncrush_location_hook = /x\n", "[osd]\ncrush location = rack=1\n"):
        assert config.for_host(conf) == conf
    assert "mon_host" not in config.without_monitor(config.with_monitor("", "a", "192.0.2.1"), "a", "192.0.2.1")
    ordered = [Daemon("mon", "z"), Daemon("mgr", "a"), Daemon("osd", "9"), Daemon("osd", "10"), Daemon("mds", "a")]
    assert placement.in_order(reversed(ordered)) == ordered
    assert [flags.is_set(name, ["pausewr", "noin"]) for name in ("pause", "noin", "noout")] == [True, True, False]


def test_only_osds_use_the_cluster_network():
    conf = b"[global]\npublic_network = 10.0.1.7/24\ncluster_network = 10.0.2.0/24\n[osd.1]\ncluster_addr = 10.0.3.1\n"
    for entry, expected in [
        (Entry("mon", "a", address="10.0.1.9"), ("10.0.1.1", "10.0.1.9")),
        (Entry("mon", "a", "removed", address="10.0.1.9"), ()),
        (Entry("osd", "1"), ("10.0.1.1", "10.0.2.0/24", "10.0.3.1")),
    ]:
        files = {config.CONF: conf, config.DEPLOYMENT: b"{}", "nodes/a/ceph.json": placement.render([entry])}
        assert addresses.in_use(files.get, "a", ["10.0.1.1", "10.0.9.1"]) == expected
    assert addresses.subnets({config.CONF: conf}.get) == ()


def test_keys_are_limited_and_secrets_are_hidden():
    found = ceph_conf.parse(keys.initial_keyrings(bytes, 10**9)["mon."])
    key = found["client.crash"]["key"]
    assert found["client.crash"] == {"key": key, "caps_mgr": "profile crash", "caps_mon": "profile crash"}
    assert found["client.bootstrap-osd"] == {"key": key, "caps_mon": "allow profile bootstrap-osd"}
    assert redaction.in_text(f"{key} https://me:pw@example.com") == "******** https://********@example.com"
    for name in ("key", "rgw_access_key", "apikey", "PASSWORD", "passphrase", "a_secret", "a_token", "credentials"):
        assert "hidden" not in redaction.in_setting(name, "hidden") + redaction.in_conf(f"# {name} = a\\\n hidden\n")
    assert redaction.in_conf("keyring = /etc/a\nmonkey = 1\n") == "keyring = /etc/a\nmonkey = 1\n"
