"""Ceph's JSON as `Maps`, and in the shapes of Proxmox VE's API."""

from msgspec.structs import astuple

from cluster.ceph import api_reports, file_systems
from cluster.ceph.maps import FileSystem, Osd, Pool
from tests.node.ceph.answers import TIB, Answers

# fmt: off
POOL = {
    "pool": 7, "pool_name": "vms", "type": 3, "size": 5, "min_size": 4, "pg_num": 64, "pg_placement_num": 32,
    "crush_rule": 1, "application_metadata": {"mgr": {}, "rbd": {}}, "flags_names": "nodeep-scrub,creating",
    "quota_max_bytes": 150, "options": {"target_size_bytes": 9, "pg_num_min": 8}, "use_gmt_hitset": True,
}
DF = {"pools": [{"id": 7, "stats": {"stored": 100, "bytes_used": 170, "max_avail": 900, "objects": 6}}]}
STEPS = [{"op": "take", "item_name": "default~ssd"}, {"op": "choose", "type": "host"}, {"op": "choose", "type": "osd"}]
RULES = [{"rule_id": 1, "rule_name": "fast", "steps": [*STEPS, {"op": "emit"}]}]
MONITORS = {"quorum": [1], "mons": [
    {"name": "a", "rank": 0, "addr": "192.0.2.1:6789/0"},
    {"name": "b", "rank": 1, "public_addrs": {"addrvec": [{"addr": "[fd00::2]:3300"}]}},
]}
MDS_MAP = {"fs_name": "files", "flags": 0x32, "max_mds": 2, "in": [0, 1], "metadata_pool": 7, "data_pools": [7, 9],
           "info": {1: {"name": "a", "state": "up:active"}, 2: {"name": "b", "state": "up:standby-replay"},
                    3: {"name": "c", "state": "up:active", "laggy_since": "today"}}}
FS = {"filesystems": [{"mdsmap": MDS_MAP}], "standbys": [{"name": "d", "state": "up:standby"}]}
PGS = {
    "read_bytes_sec": 1, "write_bytes_sec": 2, "read_op_per_sec": 3, "write_op_per_sec": 4, "misplaced_total": 7,
    "recovering_bytes_per_sec": 5, "recovering_objects_per_sec": 6, "degraded_objects": 8, "misplaced_objects": 9,
    "unfound_objects": 10,
}
# fmt: on


def test_every_figure_and_state_reaches_the_maps():
    answers = Answers().warn("MON_DOWN", *"x" * 21, severity="HEALTH_ERR", muted=True)
    answers |= {"df": DF, "osd crush rule dump": RULES, "mon dump": MONITORS, "fs dump": FS}
    answers["status"] |= {"pgmap": PGS, "mgrmap": {"available": False}}
    answers["mon metadata"] = [{"name": "a", "hostname": "alpha.example.com", "ceph_version_short": "18.2.7-1"}]
    answers["osd df"]["nodes"][1] |= {"kb": 8, "kb_used": 2, "pgs": 5}
    answers["osd dump"] |= {"pools": [POOL], "flags": "pauserd,pausewr,sortbitwise,noout", "nearfull_ratio": 0.7}
    answers["osd dump"]["crush_node_flags"] = {"node0": ["noin"], "node1": ["noout"]}
    answers["osd dump"]["osds"][1] |= {"up": 0, "uuid": "u", "state": ["destroyed"]}
    maps = answers.maps()
    # fmt: off
    assert astuple(maps.activity) == tuple(range(1, 11))
    assert maps.pools == (Pool(
        id=7, name="vms", size=5, min_size=4, pg_num=64, is_erasure=True, rule=maps.rules[-1],
        applications=("mgr", "rbd"), stored=100, used=170,
        available=DF["pools"][0]["stats"]["max_avail"], quota=150, objects=6,
    ),)
    assert (maps.rules[-1].failure_domain, maps.rules[-1].device_class) == ("osd", "ssd")
    assert maps.osds[0].size == TIB and maps.osds[1] == Osd(
        id=1, host="node1", uuid="u", is_up=False, is_destroyed=True, device_class="ssd", crush_weight=1, size=8192,
        used=2048, pgs=5, version="18.2.7", location=(("root", "default"), ("host", "node1")),
    )
    assert [*map(astuple, maps.monitors)] == [
        ("a", "alpha", False, "", "192.0.2.1", "18.2.7"), ("b", "b", True, "", "fd00::2", "")
    ]
    # fmt: on
    assert (maps.flags, maps.noout_hosts, maps.creating_pools) == (("noout", "pause"), ("node1",), (7,))
    assert (maps.nearfull_ratio, maps.backfillfull_ratio) == (0.7, 0.9)
    assert astuple(maps.checks[0]) == ("MON_DOWN", "HEALTH_ERR", "Ceph's words", ("x",) * 20, True)
    assert [each.state for each in maps.managers] == ["starting", "standby"]
    assert [each.is_up for each in maps.metadata_servers] == [True, True, False, True]
    assert maps.file_systems == (FileSystem(name="files", metadata_pool="vms", data_pools=("vms",), is_active=False),)


def test_pools_and_services_have_the_fields_of_proxmox_ve():
    (row,) = api_reports.pools({"pools": [POOL]}, DF, RULES, [{"pool_name": "vms", "pg_num_final": 128}])
    keys = "type crush_rule_name bytes_used target_size pg_num_min pg_num_final"
    assert [row[key] for key in keys.split()] == ["erasure", "fast", 170, 9, 8, 128]
    status = api_reports.pool_status(POOL)
    keys = "id name pg_num pgp_num application nodeep-scrub noscrub use_gmt_hitset fast_read"
    assert [status[key] for key in keys.split()] == [7, "vms", 64, 32, "rbd", 1, 0, 1, 0]
    assert [each["quorum"] for each in api_reports.monitors(MONITORS)] == [0, 1]
    managers = api_reports.managers({"active_name": "a", "active_addr": "x", "standbys": [{"name": "b"}]})
    assert managers == [{"name": "a", "addr": "x", "state": "active"}, {"name": "b", "state": "standby"}]
    servers = [(each.get("fs_name"), each["standby_replay"]) for each in api_reports.metadata_servers(FS)]
    assert servers == [("files", 0), ("files", 1), ("files", 0), (None, 0)]


def test_an_osd_has_its_host_usage_and_devices():
    host = {"id": -1, "name": "alpha", "type": "host", "children": [0]}
    tree = {"nodes": [host, {"id": 0, "name": "osd.0", "type": "osd"}]}
    usage = {"id": 0, "kb": 8, "kb_used": 2, "utilization": 25}
    # fmt: off
    metadata = {
        "id": 0, "bluestore_bdev_dev_node": "/dev/dm-0", "bluestore_bdev_size": "90", "bluefs_db_dev_node": "/dev/dm-1",
        "bluefs_db_size": "10", "bluefs_dedicated_db": "1", "bluefs_dedicated_wal": "0",
    }
    found = api_reports.osd_tree(tree, {"flags": "", "osds": [{"osd": 0, "in": 1}]}, [usage], [metadata])
    assert [each["children"] for each in found["root"]["children"]] == [[{
        "id": "0", "name": "osd.0", "type": "osd", "leaf": 1, "in": 1, "host": "alpha", "total_space": 8192,
        "bytes_used": 2048, "percent_used": 25, "blfsdev": "/dev/dm-0", "dbdev": "/dev/dm-1",
    }]]
    # fmt: on
    devices = [(each["device"], each["dev_node"], each["size"]) for each in api_reports.osd_devices(metadata)]
    assert devices == [("block", "/dev/dm-0", 90), ("db", "/dev/dm-1", 10)]


def test_the_settings_servers_and_clients_of_a_file_system():
    for flags, ranks, expected in [
        (0x32, 2, {"files": {"allow_standby_replay": "true", "max_mds": "2"}}),
        (0x12, 2, {"files": {"max_mds": "2"}}),
        *((flags, ranks, {}) for flags, ranks in [(0x12, 1), (0x33, 2), (0x32, 0)]),
    ]:
        dump = {"filesystems": [{"mdsmap": MDS_MAP | {"flags": flags, "max_mds": ranks}}]}
        assert file_systems.cooperative_settings(dump) == expected
    assert [*file_systems.rank_holders(FS, "files")] == ["a", "c"] and not file_systems.rank_holders(FS, "other")
    own = {"id": 1, "entity_id": "a", "hostname": "manager"}
    sessions = [own, own | {"hostname": "fuse", "mount_point": "/"}, own | {"hostname": "host", "kernel_version": "6"}]
    assert file_systems.client_hosts([*sessions, {"id": 4}], ["a"]) == {"fuse", "host", "client.4"}
