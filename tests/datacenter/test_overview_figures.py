"""The figures and thresholds of the Summary, the Capacity page and the guest lists."""

from dataclasses import astuple, replace

from cluster.model import ClusterState, MachineState, NodeState, Sample, StorageState
from datacenter.charts import rows as chart_rows
from datacenter.machines.inventory import Guest, with_usage
from datacenter.nodes import capacity, readings
from datacenter.storage import filling, usage
from datacenter.summary import attention, figures, guest_map
from datacenter.templatetags import quire, widgets


def guest(vmid, **more):
    return Guest(vmid, **{"type": "qemu", "node": "alpha", "name": f"vm{vmid}", "status": "running"} | more)


def node(name="alpha", values=None, **more):
    return NodeState(name, 1, 1, sample=Sample(0, values or {}), **{"online": True} | more)


def test_guest_counts_leave_out_templates_and_excluded_backups():
    guests = [
        guest(100, backup_s=1, backup_status="proven"),
        guest(101, backup_s=1, backup_status="unproven", status="paused"),
        guest(102, backup_s=1, backup_status="excused", type="lxc"),
        guest(103, backup_status="no-job", type="lxc"),
        guest(104, backup_status="no-backup"),
        guest(900, template=True, backup_status="failed"),
    ]
    assert figures.guest_counts(guests) == figures.GuestCounts(
        total=5, running=4, vms=3, containers=2, to_back_up=4, backed_up=2, verified=1, backup_level=""
    )
    for status in ("failed", "drill-failed"):
        assert figures.guest_counts([guest(100, backup_status=status)]).backup_level == "bad"
    loaded = [guest(n, cpu=n / 10, status="paused" if n == 6 else "running") for n in range(7)]
    assert [each.vmid for each in figures.busiest(loaded)] == [5, 4, 3, 2, 1]


def test_a_storage_warns_from_85_percent_of_its_usable_space_and_is_critical_from_95():
    for used, level in ((849, "good"), (850, "warning"), (949, "warning"), (950, "bad")):
        storages = (StorageState("vm", True, 0, 2000, used, 1000 - used),)
        own = node(storages=storages, paused_guests=1)
        items = attention.items(ClusterState("alpha", nodes=(own,)), [], {("alpha", "vm"): False}, 0, 0)
        assert [each.level for each in items if each.key == "full/vm/alpha"] == [level] * (level != "good")
        assert f"fill-{level}" in widgets.bar(used / 1000)
        assert filling.fullest([own]) == ((95, "vm", "alpha") if level == "bad" else None)


def test_problems_of_guests_are_ranked_and_name_at_most_three():
    statuses = ("unproven", "no-backup", "no-job", "drill-failed", "failed", "excused", "proven")
    guests = [guest(100 + n, backup_status=status) for n, status in enumerate(statuses)]
    guests += [guest(200 + n, status="io-error") for n in range(4)]
    items = attention.items(ClusterState("alpha", nodes=(node(),)), guests, {}, 0, 0)
    found = {each.key.removeprefix("backup/"): each for each in items if each.key.startswith(("backup", "io-"))}
    assert [(key, each.level) for key, each in found.items()] == [
        ("io-error", "bad"), ("failed", "bad"), ("drill-failed", "bad"), ("no-job", "warning"), ("no-backup", "info"),
        ("unproven", "info"),
    ]  # fmt: skip
    assert "vm202 (202) and 1 more" in found["io-error"].text and "/104/" in found["failed"].url


def test_capacity_excludes_ceph_witnesses_and_offline_nodes():
    values = {"maxcpu": 8, "memtotal": 1000, "memused": 100, "rootused": 30, "roottotal": 40}
    nodes = [node("alpha", values | {"cephmem": 200}), node("w", values, is_witness=True)]
    nodes.append(node("beta", values, online=False))
    statuses = ("running", "paused", "suspended", "io-error", "stopped", "hibernated")
    guests = [guest(n, status=status, cpus=1, maxmem=1 << n) for n, status in enumerate(statuses)]
    found = capacity.allocations(nodes, [*guests, guest(900, template=True, cpus=9, maxmem=900)])
    assert (astuple(found["cpu"]), astuple(found["memory"])) == ((4, 6, 8, 0), (15, 63, 800, 200))
    assert (found["cpu"].share, readings.totals(nodes).disk, readings.of(nodes[0], "disk_share")) == (0.5, 0.75, 0.75)
    (row,) = guest_map.rows(nodes[:1], guests)
    assert (row.unallocated, row.stopped) == (785, 2)
    for count, more in ((24, 0), (25, 2)):
        assert guest_map.rows(nodes[:1], map(guest, range(count)))[0].more == more


def test_a_guests_usage_is_relative_to_its_own_size():
    def shown(state, online=True, **settings):
        own = node(values={"maxcpu": 8}, online=online, machines=(state,) if state else ())
        (found,) = with_usage([guest(100, **settings)], ClusterState("beta", nodes=(own,)))
        return found.status, found.lock, found.cpu, found.mem

    state = MachineState(100, "running", 0, cpu_cores=2, memory=30, memory_host=70)
    assert shown(state, cpus=4, lock="backup") == ("running", "backup", 0.5, 30)
    assert shown(replace(state, memory=0), maxmem=64) == ("running", "", 0.25, 64)
    assert shown(replace(state, memory=0), cpus=1, maxmem=128) == ("running", "", 1, 70)
    assert shown(None, lock="suspended") == ("hibernated", "", 0, 0)
    assert shown(state, online=False) == ("unknown", "", 0, 0)


def test_only_a_local_storage_adds_up_over_nodes():
    rows = [{"status": status, "disk": used, "maxdisk": 100} for status, used in (("available", 10), ("unknown", 99))]
    rows.append(rows[0] | {"disk": 20})
    assert [astuple(usage.usage(rows, shared=shared)) for shared in (True, False)] == [(20, 100), (30, 200)]


def test_the_clusters_history_sums_each_figure_and_bridges_four_seconds():
    row = {"time": 0, "memused": 1, "memtotal": 2, "netin": 3, "netout": 4}
    history = [row, {"time": 4}, {"time": 6}]
    doubled = {name: 2 * value for name, value in row.items()}
    assert chart_rows.total_history([history, [*history, {"time": 8}]]) == [doubled, doubled | {"time": 4}, {"time": 6}]


def test_units_change_at_their_boundaries():
    assert list(map(quire.lasted, (3599, 7320, 86399, 86400))) == ["59 min", "2 h 2 min", "23 h 59 min", "1 d 0 h"]
    sizes = (1024, 99 << 20, 3 << 30, 1 << 60, -2048)
    assert list(map(quire.size, sizes)) == ["1.0 KiB", "99.0 MiB", "3.0 GiB", "1024 PiB", "-2.0 KiB"]
    assert list(map(quire.share, (0.994, 0.996, 2.5))) == ["99.4 %", "100 %", "250 %"]
    assert list(map(quire.hundredths, (None, -1, 0.426, 2))) == [0, 0, 43, 100]
    assert (quire.clock(1234567890), quire.moment(1234567890)) == ("2009-02-13 23:31:30", "2009-02-13T23:31:30+00:00")
