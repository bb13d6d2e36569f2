"""The API's filters, paging and field names, over daemon responses in which look-alike values differ."""

from dataclasses import replace

import pytest

from cluster import codec
from cluster.model import NodeState, Sample, TaskState
from datacenter.api.endpoint import Listed
from datacenter.api.monitoring.figures import node_figures, status_figures
from tests.api.handlers import handle
from tests.cast import ALICE


@pytest.fixture
def get(monkeypatch):
    async def get(line, response=None, **by_type):
        found = await handle(monkeypatch, f"GET {line}", lambda request: by_type.get(type(request).__name__, response))
        return (found.rows, found.total) if isinstance(found, Listed) else codec.to_builtins(found)

    return get


def column(rows, key):
    return [row[key] for row in rows]


def test_a_nodes_figures_have_proxmox_ves_names():
    values = {
        "cpu": 0.5,
        "wait": 0.25,
        "maxcpu": 4,
        "uptime": 9.5,
        "memtotal": 100,
        "memused": 30,
        "memfree": 20,
        "memavailable": 70,
        "swaptotal": 50,
        "swapused": 5,
        "swapfree": 45,
        "roottotal": 1000,
        "rootused": 400,
        "rootavail": 550,
        "loadavg1": 1,
        "loadavg5": 0.5,
        "loadavg15": 0.126,
    }
    node, capacity = NodeState("alpha", 1, 1, sample=Sample(0, values)), {"maxcpu": 4, "maxmem": 100, "maxdisk": 1000}
    assert node_figures(node) == capacity
    assert node_figures(replace(node, online=True)) == capacity | {"cpu": 0.5, "mem": 30, "disk": 400, "uptime": 9}
    assert status_figures(node) == {
        "uptime": 9,
        "idle": 0,
        "cpu": 0.5,
        "wait": 0.25,
        "loadavg": ["1.00", "0.50", "0.13"],
        "memory": {"total": 100, "used": 30, "free": 20, "available": 70},
        "swap": {"total": 50, "used": 5, "free": 45},
        "rootfs": {"total": 1000, "used": 400, "avail": 550, "free": 600},
    }


async def test_history_renames_rates_and_rounds_only_capacities(get):
    row = {"time": 60, "loadavg1": 1.5, "loadavg5": 9, "wait": 0.25, "netin_rate": 2.5, "netout_rate": 3.5}
    assert await get("~/rrddata timeframe=hour", [row | {"maxcpu": 3.6}]) == [
        {"time": 60, "loadavg": 1.5, "iowait": 0.25, "netin": 2.5, "netout": 3.5, "maxcpu": 4}
    ]


async def test_tasks_are_filtered_by_outcome_guest_and_start_time(get):
    statuses = ("OK", "WARNINGS: 1", "disk full", "unexpected status", "")
    tasks = [
        TaskState(str(n), "alpha", 1, 1, 10 * n, "qmstart", str(100 + n), ALICE, 99 if status else None, status)
        for n, status in enumerate(statuses)
    ]
    for query, upids in {
        "errors=1 source=all": "23", "statusfilter=ok": "0", "statusfilter=warning": "1", "statusfilter=error": "2",
        "statusfilter=unknown source=all": "3", "vmid=102": "2", "vmid=10": "", "since=10 until=20": "12",
        "since=11 until=29": "2", "typefilter=qmstart limit=0": "0123", "typefilter=qm": "", "start=1 limit=2": "12",
    }.items():  # fmt: skip
        rows, total = await get(f"~/tasks {query}", tasks, GuestNames=[""] * len(upids))
        assert ("".join(column(rows, "upid")), total) == (upids, 4 if "start=1" in query else len(upids)), query


async def test_logs_are_numbered_from_one_and_paged(get):
    lines = [f"line {n}" for n in range(1, 61)]
    packets = [{"time": n, "vmid": 100, "level": 6, "way": "in", "verdict": "DROP"} for n in range(1, 61)]
    for path, response in (("~/ceph/log", lines), ("~/replication/100-0/log", lines), ("~vm/firewall/log", packets)):
        for query, numbers in {"": range(1, 51), "start=2 limit=2": [3, 4], "start=5 limit=0": range(6, 61)}.items():
            rows, total = await get(f"{path} {query}", response)
            assert (column(codec.to_builtins(rows), "n"), total) == (list(numbers), 60), (path, query)
    rows, total = await get("~vm/firewall/log since=7 until=9 newest=1", packets)
    assert (column(rows, "time"), total) == ([9, 8, 7], 3)
    packet = packets[0] | {"source": "10.0.0.1", "dest": "10.0.0.2", "proto": "tcp", "sport": 5000, "dport": 22}
    rows, _total = await get("~vm/firewall/log", [packet])
    assert rows[0]["t"].endswith("DROP: SRC=10.0.0.1 DST=10.0.0.2 PROTO=TCP SPT=5000 DPT=22")


async def test_a_config_includes_pending_changes_unless_the_current_one_is_requested(get):
    values, pending = {"cores": "2", "onboot": "1", "name": "7"}, {"cores": "4", "delete": "onboot"}
    config = {"type": "qemu", "values": values, "pending": pending, "digest": "d"}
    assert await get("~vm/config", config) == {"cores": 4, "name": "7", "digest": "d"}
    for query in ("current=1", "snapshot=old"):
        assert await get(f"~vm/config {query}", config) == {"cores": 2, "onboot": 1, "name": "7", "digest": "d"}


async def test_each_list_of_guests_has_its_own_fields(get):
    guest = {"vmid": 100, "node": "alpha", "type": "qemu", "template": 0, "status": "running", "cpus": 2}
    guests = [guest | {"qmpstatus": "paused"}]
    assert await get("~/qemu", guests) == [{"vmid": 100, "status": "running", "cpus": 2}]
    assert await get("/cluster/resources type=vm", [guests[0].copy()]) == [
        {"id": "qemu/100", "vmid": 100, "node": "alpha", "type": "qemu", "template": 0, "status": "paused", "maxcpu": 2}
    ]
    for state, managed in (("started", 1), ("ignored", 0)):
        current = await get("~vm/status/current", [guests[0] | {"hastate": state}])
        assert (current["ha"], current["qmpstatus"]) == ({"managed": managed, "state": state}, "paused")
    plan = [{"vmid": 100, "name": "visible"}, {"vmid": 999, "name": "hidden"}]
    assert column(await get("~/maintenance", plan, Guests=guests), "name") == ["visible", ""]


async def test_a_containers_interface_has_the_first_address_of_each_family(get):
    addresses = [("inet", "10.0.0.2", 24), ("inet", "10.0.0.3", 8), ("inet6", "fd00::2", 64)]
    info = [{"family": family, "local": address, "prefixlen": length} for family, address, length in addresses]
    (row,) = await get("~ct/interfaces", [{"ifname": "eth0", "address": "mac", "addr_info": info}])
    assert (row["hwaddr"], row["inet"], row["inet6"]) == ("mac", "10.0.0.2/24", "fd00::2/64")
    assert row["ip-addresses"][1] == {"ip-address": "10.0.0.3", "ip-address-type": "inet", "prefix": "8"}


async def test_storages_are_filtered_and_report_their_own_figures(get):
    usual = {
        "node": "alpha",
        "type": "dir",
        "content": "iso",
        "here": True,
        "enabled": True,
        "active": True,
        "shared": False,
        "total": 100,
        "used": 25,
        "avail": 70,
        "reason": "Offline.",
        "since_s": 5,
    }
    states = [
        usual | {"storage": "local"},
        usual | {"storage": "nas", "shared": True, "content": "backup,images"},
        usual | {"storage": "off", "enabled": False, "active": False},
        usual | {"storage": "away", "here": False},
    ]
    for query, names in {
        "": "local nas off", "enabled=1": "local nas", "content=images,rootdir": "nas", "storage=off": "off",
        "target=beta": "nas", "target=alpha": "local nas off",
    }.items():  # fmt: skip
        assert column(await get(f"~/storage {query}", states), "storage") == names.split(), query
    assert (await get("~/storage", states))[0]["used_fraction"] == 0.25
    keys = ("id", "status", "disk", "maxdisk", "avail", "since")
    assert [tuple(map(row.get, keys)) for row in await get("/cluster/resources type=storage", states[::2])] == [
        ("storage/alpha/local", "available", 25, 100, 70, None),
        ("storage/alpha/off", "unknown", None, None, None, 5),
    ]


async def test_backup_jobs_and_files_have_the_types_that_clients_expect(get):
    values = {"prune-backups": "keep-last=3", "fleecing": "1,storage=ssd", "exclude-path": "/a\n/b", "vmid": "100"}
    job = {"id": "j", "values": values | {"all": "yes", "bwlimit": "9"}, "guests": 2, "runs": [], "next_s": 7}
    assert await get("/cluster/backup/j", {"jobs": [job | {"id": "other"}, job], "digest": "d"}) == {
        "id": "j",
        "type": "vzdump",
        "digest": "d",
        "enabled": 1,
        "all": 1,
        "bwlimit": 9,
        "vmid": "100",
        "next-run": 7,
        "prune-backups": {"keep-last": 3},
        "fleecing": {"enabled": 1, "storage": "ssd"},
        "exclude-path": ["/a", "/b"],
        "guest-count": 2,
        "last-runs": [],
    }
    coverage = [{"vmid": vmid, "type": "qemu", "name": "", "jobs": jobs} for vmid, jobs in ((100, ["j"]), (101, []))]
    assert await get("/cluster/backup-info/not-backed-up", coverage) == [{"vmid": 101, "type": "qemu"}]
    entries = [{"name": "etc", "type": type_} for type_ in "dvfl"]
    files = await get("~/storage/nas/file-restore/list volume=a filepath=/", entries)
    assert (column(files, "leaf"), files[0]["filepath"]) == ([0, 0, 1, 1], "L2V0Yw==")


async def test_other_lists_are_filtered(get):
    jobs = [{"id": n, "node": node, "guest": 100 + n} for n, node in enumerate(("alpha", "alpha", "beta"))]
    rules = [
        {"id": 0, "type": "node-affinity", "resources": "vm:100,ct:101"},
        {"id": 1, "type": "resource-affinity", "resources": "vm:1000,ct:101"},
    ]
    devices = [{"id": n, "class": f"0x{code}0000"} for n, code in enumerate(("02", "05", "06", "0b", "0c"))]
    for line, response, ids in (
        ("~/replication", jobs, [0, 1]),
        ("~/replication guest=101", jobs, [1]),
        ("/cluster/ha/rules resource=100", {"rows": rules, "digest": "d"}, [0]),
        ("/cluster/ha/rules resource=ct:101 type=resource-affinity", {"rows": rules, "digest": "d"}, [1]),
        ("~/hardware/pci", devices, [0, 4]),
        ("~/hardware/pci pci-class-blacklist=0C;02", devices, [1, 2, 3]),
        ("~/links", jobs, [0, 1]),
    ):
        assert column(await get(line, response), "id") == ids, line
    flags = [{"name": "noout", "value": True}, {"name": "noin", "value": False}]
    assert [await get(f"/cluster/ceph/flags/{name}", flags) for name in ("noout", "noin")] == [1, 0]


@pytest.mark.parametrize("deleted", ["cores,onboot", "!cores,onboot", "!cores, !onboot"])
async def test_a_pending_deletion_counts_whether_or_not_it_is_forced(get, deleted):
    stored = {"type": "qemu", "values": {"cores": "2", "name": "web", "onboot": "1"}, "pending": {"delete": deleted}}
    assert await get("~vm/config", stored) == {"name": "web"}
    rows = await get("~vm/pending", stored | {"digest": "0" * 40})
    assert [row["key"] for row in rows if row.get("delete")] == ["cores", "onboot"]
