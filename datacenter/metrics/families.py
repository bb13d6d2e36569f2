"""The figures of one node in Prometheus's terms: names, units, labels. Pure; who may read them is `views.py`.

A node tells of itself, and of the others only what they cannot tell when they are away: whether they are there, and
when their certificates end. Labels are nodes, links, storages, machines and words from short lists, never what somebody
typed or a task's id, so that there are no more series than things.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric, StateSetMetricFamily

from cluster.control.node_requests import Counters, StoreCounters
from cluster.model import ClusterState, MachineState, NodeState
from datacenter.live.snapshot import Snapshot

PHASES = (
    "offline", "collecting", "promising", "fetching", "installing", "installed", "active", "read-only", "failed",
)  # fmt: skip
CEPH = {
    "up": "Whether this node can read Ceph's status; absent unless Quire has deployed Ceph.",
    "health_status": "Health of Ceph: 0 is healthy, 1 a warning, 2 an error.",
    "monitors": "Number of Ceph monitors.",
    "monitors_up": "Number of Ceph monitors in the quorum.",
    "osds": "Number of OSDs.",
    "osds_up": "Number of running OSDs.",
    "osds_in": "Number of OSDs that are meant to hold data.",
    "stored_bytes": "Data in all Ceph pools, counting one copy.",
    "available_bytes": "Free space in Ceph, counting one copy.",
    "degraded_objects": "Number of missing object copies.",
    "misplaced_objects": "Number of object copies that Ceph still has to move.",
}
Rows = Iterable[tuple[Sequence[str], float | None]]


class Exposition:
    """A collector of the library's: one picture of the cluster, and the answers of `NodeCounts` and `CephFigures`."""

    def __init__(self, snapshot: Snapshot, counts: Counters, ceph: Mapping[str, float] | None = None) -> None:
        self._picture, self._counts, self._ceph = snapshot, counts, ceph or {}

    def collect(self) -> Iterator[Metric]:
        cluster = self._picture.cluster
        own = cluster.node(cluster.local_node)
        yield from _votes(cluster)
        yield from _nodes(cluster)
        if own is not None:
            yield from _links(cluster, own)
            yield from _storages(own)
            yield from _machines(own.machines)
        yield from _store(cluster, self._counts["store"])
        yield from _tasks(self._picture, self._counts["tasks"])
        yield from (_one(f"quire_ceph_{name}", CEPH[name], self._ceph[name]) for name in CEPH if name in self._ceph)
        alerts = [each.kind for each in cluster.alerts if each.node == cluster.local_node and not each.silenced]
        yield _gauge(
            "quire_alerts", "Active alerts for this node, excluding silenced ones.", ["kind"],
            (([kind], alerts.count(kind)) for kind in sorted(set(alerts))),
        )  # fmt: skip


def _votes(cluster: ClusterState) -> Iterator[Metric]:
    yield _one("quire_cluster_nodes", "Number of nodes in corosync.conf; 1 for a standalone node.", len(cluster.nodes))
    quorum = cluster.quorum
    if quorum is None:
        if cluster.in_cluster:  # the engine does not answer: nobody can say that there is quorum
            yield _one("quire_quorate", "Whether this node has quorum.", 0)
        return
    yield _one("quire_quorate", "Whether this node has quorum.", quorum.quorate)
    yield _one("quire_votes", "Number of votes present.", quorum.total_votes)
    yield _one("quire_votes_expected", "Number of expected votes.", quorum.expected_votes)
    yield _one("quire_votes_needed", "Number of votes needed for quorum.", quorum.quorum)


def _nodes(cluster: ClusterState) -> Iterator[Metric]:
    nodes = cluster.nodes
    yield _gauge(
        "quire_node_online", "Whether the node is online, as seen from this node.", ["node"],
        (([node.name], None if node.online is None else node.online) for node in nodes),
    )  # fmt: skip
    yield _gauge(
        "quire_node_info", "Quire version of the node.", ["node", "version"],
        (([node.name, node.version], 1 if node.version else None) for node in nodes),
    )  # fmt: skip
    yield _gauge(
        "quire_node_clock_offset_seconds", "Offset of the node's clock from this node's clock.", ["node"],
        (([node.name], node.clock_apart_s if node.online else None) for node in nodes),
    )  # fmt: skip
    yield _gauge(
        "quire_certificate_expiry_timestamp_seconds", "Expiry time of the node's HTTPS certificate.", ["node"],
        (([node.name], node.certificate_ends_s) for node in nodes),
    )  # fmt: skip


def _links(cluster: ClusterState, own: NodeState) -> Iterator[Metric]:
    names = {node.node_id: node.name for node in cluster.nodes}
    links = [([str(each.link), names[each.peer_id]], each) for each in own.link_states if each.peer_id in names]
    ends = ["link", "peer"]
    yield _gauge(
        "quire_link_up", "Whether the link to the peer is up.", ends,
        ((labels, each.connected) for labels, each in links),
    )  # fmt: skip
    yield _gauge(
        "quire_link_latency_seconds", "Round-trip time; absent while the peer does not respond.", ends,
        ((labels, None if each.latency_us is None else each.latency_us / 1e6) for labels, each in links),
    )  # fmt: skip
    yield _gauge(
        "quire_link_loss_ratio", "Fraction of pings lost in the last 30 seconds.", ends,
        ((labels, each.loss) for labels, each in links),
    )  # fmt: skip
    yield _counter(
        "quire_link_flaps_total", "Number of times the link went down.", ends,
        ((labels, each.flaps) for labels, each in links),
    )  # fmt: skip
    if own.totem is not None and own.totem.retransmits is not None:
        said = "Number of messages that corosync retransmitted."
        yield _counter("quire_totem_retransmits_total", said, [], [([], own.totem.retransmits)])


def _store(cluster: ClusterState, counts: StoreCounters) -> Iterator[Metric]:
    store, scrub = cluster.store, counts["scrub"]
    if store is not None:
        yield _one("quire_store_writable", "Whether the configuration can be changed on this node.", store.writable)
        said = "Number of nodes that have not acknowledged changes for over 10 s."
        yield _one("quire_store_lagging_nodes", said, len(store.lagging))
    yield StateSetMetricFamily(
        "quire_store_phase", "Replication phase of this node's store.", {one: one == counts["phase"] for one in PHASES}
    )
    yield _one("quire_store_size_bytes", "Total size of the configuration files.", counts["bytes"])
    yield _one("quire_store_size_limit_bytes", "Size limit of the configuration store.", counts["bytes_max"])
    yield _counter(
        "quire_store_writes_total", "Number of log entries committed on this node.", [], [([], counts["entries"])]
    )
    if scrub is not None:
        said = "Time of the last store scrub; absent before the first one."
        yield _one("quire_store_scrub_timestamp_seconds", said, scrub["time_s"])
        yield _one("quire_store_scrub_duration_seconds", "Duration of the last store scrub.", scrub["took_s"])
        yield _one("quire_store_scrub_findings", "Errors found by the last store scrub.", len(scrub["findings"]))


def _tasks(snapshot: Snapshot, ended: dict[str, int]) -> Iterator[Metric]:
    own = [task for task in snapshot.tasks if task.node == snapshot.cluster.local_node]
    yield _one("quire_tasks_running", "Tasks running on this node.", sum(task.end_time_s is None for task in own))
    yield _counter(
        "quire_tasks_total", "Tasks finished on this node since the daemon started.", ["outcome"],
        (([outcome], count) for outcome, count in ended.items()),
    )  # fmt: skip


def _storages(own: NodeState) -> Iterator[Metric]:
    storages = own.storages
    known = [each for each in storages if each.total]
    yield _gauge(
        "quire_storage_up", "Whether the storage is available on this node.", ["storage"],
        (([each.name], each.active) for each in storages),
    )  # fmt: skip
    yield _gauge(
        "quire_storage_size_bytes", "Total size of the storage.", ["storage"],
        (([each.name], each.total) for each in known),
    )  # fmt: skip
    yield _gauge(
        "quire_storage_used_bytes", "Used space on the storage.", ["storage"],
        (([each.name], each.used) for each in known),
    )  # fmt: skip


def _machines(machines: tuple[MachineState, ...]) -> Iterator[Metric]:
    """Those whose machine is there; `vmid` is how Proxmox VE calls the number."""
    rows = [([str(each.guest_id)], each) for each in machines]
    for name, said, take in (
        ("quire_machine_running", "Whether the guest is running.", lambda each: each.run == "running"),
        ("quire_machine_cpu_cores", "Current CPU usage of the guest, in cores.", lambda each: each.cpu_cores),
        ("quire_machine_memory_bytes", "Memory usage of the guest.", lambda each: each.memory),
    ):
        yield _gauge(name, said, ["vmid"], ((labels, take(each)) for labels, each in rows))
    for name, said, take in (
        ("quire_machine_disk_read_bytes_total", "Bytes read by the guest.", lambda each: each.disk_read),
        ("quire_machine_disk_written_bytes_total", "Bytes written by the guest.", lambda each: each.disk_written),
        ("quire_machine_network_received_bytes_total", "Bytes received by the guest.", lambda each: each.net_in),
        ("quire_machine_network_sent_bytes_total", "Bytes sent by the guest.", lambda each: each.net_out),
    ):
        yield _counter(name, said, ["vmid"], ((labels, take(each)) for labels, each in rows))


# --- in the library's terms -------------------------------------------------------------------------------------------


def _one(name: str, said: str, value: float) -> Metric:
    return GaugeMetricFamily(name, said, value=float(value))


def _gauge(name: str, said: str, labels: list[str], rows: Rows) -> Metric:
    return _filled(GaugeMetricFamily(name, said, labels=labels), rows)


def _counter(name: str, said: str, labels: list[str], rows: Rows) -> Metric:
    return _filled(CounterMetricFamily(name, said, labels=labels), rows)


def _filled(family: GaugeMetricFamily | CounterMetricFamily, rows: Rows) -> Metric:
    """What is not known is absent, never zero."""
    for labels, value in rows:
        if value is not None:
            family.add_metric(labels, float(value))
    return family
