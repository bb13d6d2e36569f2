"""The immutable values that the daemon and the site share. The daemon publishes a `ClusterState` and its `Change`s."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, NotRequired, TypedDict

from cluster.message import with_guest_name

LINKS_MAX = 8  # links 0..7, corosync.conf(5)
SECURITY_UPDATES = "security_updates"  # in a `Sample`: the number of pending ones, if any
# With this TLS server name, a node presents the certificate that a custom one replaced, from this file beside its own.
PREVIOUS_SERVER_NAME, PREVIOUS_CERTIFICATE = "previous.quire.invalid", "previous.pem"


@dataclass(frozen=True, slots=True, order=True)
class Link:
    """One network path of a node. `address` is a literal IP address or a host name, as stored in `ringN_addr`."""

    number: int
    address: str
    priority: int | None = None


@dataclass(frozen=True, slots=True)
class Node:
    """A configured node: one entry of the nodelist of corosync.conf."""

    name: str
    node_id: int
    votes: int
    links: tuple[Link, ...] = ()


@dataclass(frozen=True, slots=True, order=True)
class RingId:
    """Names one agreed membership: its sequence number and the node that represents it."""

    sequence: int
    representative: int


@dataclass(frozen=True, slots=True, order=True)
class Member:
    """A process joined to a group now."""

    node_id: int
    pid: int


@dataclass(frozen=True, slots=True, order=True)
class Revision:
    """A place in the one order of committed operations: the epoch that wrote it and its index."""

    epoch: int
    index: int


@dataclass(frozen=True, slots=True)
class Quorum:
    """What votequorum says, in numbers. `flags` are corosync-quorumtool's words: 2Node, Quorate, WaitForAll …"""

    quorate: bool
    expected_votes: int
    total_votes: int
    quorum: int
    highest_expected: int = 0
    flags: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Sample:
    """One reading of a node's metrics at `time_s` (unix). Names and units are listed in
    `cluster/node/metrics/samplers.py`."""

    time_s: float
    values: dict[str, float] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class LinkState:
    """One link towards a peer as the node that has it measures it; each of its two ends has one, and they may differ.

    `latency_us` is the round trip of the last few seconds, None while no answer comes; `latency_ave_us` and
    `latency_max_us` are corosync's own figures since the link came up. `loss` is the share of pings without an answer
    in the last half minute, None before there were enough. `retries` and `flaps` count since the engine started: sends
    that had to be tried again, and how often the link went down. `mtu` is in bytes, 0 while unknown. `peer_address` is
    the one the engine uses now, which follows corosync.conf once that was read again.
    """

    peer_id: int
    link: int
    connected: bool
    latency_us: int | None = None
    latency_ave_us: int | None = None
    latency_max_us: int | None = None
    loss: float | None = None
    retries: int = 0
    flaps: int = 0
    mtu: int = 0
    peer_address: str = ""

    @property
    def standing(self) -> tuple[int, int, bool, int, str]:
        """Which link this is and whether it works, without figures: what is worth telling at once when it changes."""
        return self.peer_id, self.link, self.connected, self.flaps, self.peer_address


@dataclass(frozen=True, slots=True)
class TotemState:
    """A node's part in totem: messages it sent again since the engine started, the mean time between two tokens in
    milliseconds, and the places left in the queue of messages to be sent; None where the engine does not tell."""

    retransmits: int | None = None
    token_ms: int | None = None
    queue_free: int | None = None


@dataclass(frozen=True, slots=True)
class StorageState:
    """A storage as one node reaches it. `reason` is a sentence while it is not `active`; `since_s` (unix) is when that
    last changed. Sizes are in bytes, and zero while they are unknown. `metadata` is the used fraction of a thin pool's
    metadata, and `health` the state of a pool that is not healthy."""

    name: str
    active: bool
    since_s: float
    total: int = 0
    used: int = 0
    available: int = 0
    reason: str = ""
    shared: bool = False
    metadata: float | None = None
    health: str = ""
    full_in_days: int | None = None


@dataclass(frozen=True, slots=True)
class FileSystem:
    """In a guest. `total` is above 0 and excludes the blocks reserved for root, like the percentage of df(1)."""

    mountpoint: str
    used: int
    total: int

    @property
    def fraction(self) -> float:
        return self.used / self.total


@dataclass(frozen=True, slots=True)
class MachineState:
    """A guest's machine as its node runs it. `run` is QEMU's word; `since_s` (unix) is when it was first seen. Memory
    and what was read and written are in bytes, `cpu_cores` is the processors' time it takes now."""

    guest_id: int
    run: str
    since_s: float
    cpu_cores: float = 0.0
    memory: int = 0
    memory_host: int = 0
    disk_read: int = 0
    disk_written: int = 0
    net_in: int = 0
    net_out: int = 0
    root_used: int = 0
    swap: int = 0
    pid: int = 0
    file_system: FileSystem | None = None  # a VM's fullest one, or a container's root
    memory_total: int = 0  # as a VM reports it; ballooning lowers it


def runs(machines: tuple[MachineState, ...]) -> list[tuple[int, str, int]]:
    """The guests' states without their metrics. A quick restart changes only the PID."""
    return [(each.guest_id, each.run, each.pid) for each in machines]


@dataclass(frozen=True, slots=True)
class Trends:
    """What a node's load was, a figure per minute of the last hour, oldest first: percent, None where nothing was
    heard. The minute that is under way is not there yet."""

    cpu: tuple[int | None, ...] = ()
    memory: tuple[int | None, ...] = ()


Unmet = tuple[tuple[str, tuple[int, ...]], ...]  # the networks and devices that a node lacks, each with its HA guests


@dataclass(frozen=True, slots=True)
class NodeState:
    """A node as a page shows it. `online` is None while unknown; `since_s` (unix) is when `online` last changed.

    `link_states` are this node's links towards its peers, as it told within the last seconds; an offline node has
    none. `clock_apart_s` is how far its clock is from the local node's, in whole seconds. `storages` are those that it
    has measured. These change every second or two, so a `cluster` change leaves them out, like samples. `trends` are
    its last minutes.
    """

    name: str
    node_id: int
    votes: int
    links: tuple[Link, ...] = ()
    address: str = ""
    local: bool = False
    online: bool | None = None
    since_s: float | None = None
    fingerprint: str = ""
    sample: Sample | None = None
    link_states: tuple[LinkState, ...] = ()
    totem: TotemState | None = None
    version: str = ""
    certificate_ends_s: float | None = None
    clock_apart_s: int = 0
    trends: Trends = Trends()
    storages: tuple[StorageState, ...] = ()
    machines: tuple[MachineState, ...] = ()  # in ID order
    running_guests: int = 0  # these two count `machines`, also where those are left out
    paused_guests: int = 0
    no_machines: str = ""  # why this node runs none, in a sentence
    emulates: bool = False  # it has no KVM that works
    waiting: tuple[tuple[int, str], ...] = ()  # guests that are due to start after a boot, and what each waits for
    maintenance: bool = False  # until maintenance mode has been exited completely
    simulates: bool = False  # its guests are simulated
    is_witness: bool = False  # it votes and stores the configuration, but runs no guests
    unmet: Unmet = ()

    def storage(self, name: str) -> StorageState | None:
        return next((each for each in self.storages if each.name == name), None)


@dataclass(frozen=True, slots=True)
class StoreState:
    """The replicated store as seen from this node. `reason` is a sentence when not `writable`, else empty; `trouble`
    says what is wrong with this node's own disk or copy, and what to do about it; `lagging` are nodes that have not
    confirmed for more than 10 s what they were sent."""

    writable: bool
    reason: str
    revision: Revision
    digest: str
    trouble: str = ""
    lagging: tuple[str, ...] = ()
    disk_full: bool = False


@dataclass(frozen=True, slots=True)
class LinkTrialState:
    """A change of links that waits for its confirmation: who began it, and when (unix) it goes back. `back_s`: when it
    did go back, told for a while afterwards; None while it is on trial."""

    user: str
    deadline_s: float
    back_s: float | None = None


@dataclass(frozen=True, slots=True)
class WitnessSeen:
    """A node's part in asking the witness. `state` is corosync-qdevice's word, empty where it does not run; `since_s`
    (unix) is when `connected` last changed; `vote` tells whether this node was given the witness's vote by its last
    answer. `installed`: are the programs there? `tls`: is the line encrypted? None while there is none."""

    installed: bool = False
    state: str = ""
    connected: bool = False
    since_s: float | None = None
    vote: bool = False
    algorithm: str = ""
    tie_breaker: str = ""
    trouble: str = ""
    tls: bool | None = None


@dataclass(frozen=True, slots=True)
class WitnessState:
    """The cluster's witness as pages show it. `resting`: set up, and without a vote while the number of nodes is odd.
    `configured_votes` is what it may cast, `votes` what corosync counts here now; `seen` tells each node's part by its
    name. `advice` is a sentence where one should be added or removed, also when `host` is empty: there is none."""

    host: str = ""
    algorithm: str = ""
    configured_votes: int = 0
    votes: int = 0
    resting: bool = False
    managed: bool = False
    connected: bool = False
    since_s: float | None = None
    seen: tuple[tuple[str, WitnessSeen], ...] = ()
    advice: str = ""


@dataclass(frozen=True, slots=True)
class LoweredVotes:
    """The expected votes were lowered by hand on this node, until when (unix), and by whom."""

    votes: int
    configured: int
    until_s: float
    user: str


@dataclass(frozen=True, slots=True)
class AlertState:
    """Something that is wrong now. `node` is the one that sees it, `told` says whether a target was told of it."""

    key: str
    kind: str
    node: str
    sentence: str
    since_s: float
    told: bool = False
    silenced: bool = False
    severity: str = "warning"  # or info, critical
    guest: int = 0  # `sentence` has only its ID, because auditors may lack VM.Audit

    def named(self, guest_name: str) -> AlertState:
        return replace(self, sentence=with_guest_name(self.sentence, self.guest, guest_name))


@dataclass(frozen=True, slots=True)
class HostNote:
    """Something odd about the machine that a node runs on. `kind` names it for programs, `short` is for a headline."""

    kind: str
    short: str
    sentence: str


@dataclass(frozen=True, slots=True)
class AvailabilityState:
    """`state` is armed, disarming or disarmed. While this node's lease cannot be renewed, `ends_s` (unix) is when its
    protected guests are stopped, or the host `resets`; `lapsed` says that the lease is over."""

    state: str
    ends_s: int | None = None
    resets: bool = False
    lapsed: bool = False
    is_copy: bool = False  # disarmed because another cluster may run the same guests


@dataclass(frozen=True, slots=True)
class PartialPartition:
    """`broken` has the (receiver, sender) pairs of running nodes without any working link. The `withdrawn` nodes have
    stopped their corosync because of that."""

    broken: tuple[tuple[str, str], ...]
    withdrawn: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ClusterState:
    """Everything a page needs about the cluster, seen from one node. `name` is empty on a stand-alone node.
    `configuration_fault` says what is wrong with the committed corosync.conf, and what holds meanwhile; `encrypted` is
    what the engine says of its traffic, None where it does not say."""

    local_node: str
    name: str = ""
    config_version: int = 0
    nodes: tuple[NodeState, ...] = ()
    quorum: Quorum | None = None
    ring: RingId | None = None
    settled: bool = False
    store: StoreState | None = None
    engine: str = ""
    problem: str = ""
    link_trial: LinkTrialState | None = None
    lowered: LoweredVotes | None = None
    witness: WitnessState | None = None
    alerts: tuple[AlertState, ...] = ()
    host_notes: tuple[HostNote, ...] = ()
    configuration_fault: str = ""
    encrypted: bool | None = None
    availability: AvailabilityState | None = None  # while guests are protected
    partition: PartialPartition | None = None
    exclusion: str = ""  # "removed", "not-listed" or "keys-refused"; `problem` explains it

    @property
    def in_cluster(self) -> bool:
        return bool(self.name or self.configuration_fault)

    @property
    def guest_nodes(self) -> tuple[NodeState, ...]:
        return tuple(node for node in self.nodes if not node.is_witness)

    def is_withdrawn(self, name: str) -> bool:
        return self.partition is not None and name in self.partition.withdrawn

    def node(self, name: str) -> NodeState | None:
        return next((node for node in self.nodes if node.name == name), None)


@dataclass(frozen=True, slots=True)
class TaskState:
    """A task: running while `end_time_s` is None; then `status` is `OK`, `WARNINGS: n` or the error's text."""

    upid: str
    node: str
    pid: int
    pstart: int
    start_time_s: int
    type: str
    id: str
    user: str
    end_time_s: int | None = None
    status: str = ""
    step: str = ""
    progress: float = 0.0  # 0..1
    guest_name: str = ""  # only for users with VM.Audit on the guest
    target: str = ""  # a migration's target node, or a clone's ID
    cause: str = ""  # why HA or a job started it
    detail: str = ""  # why it failed, if clients expect a fixed `status`

    @property
    def failed(self) -> bool:
        return self.end_time_s is not None and self.status != "OK" and not self.status.startswith("WARNINGS")


class EventRow(TypedDict):
    """A cluster event. `cause` is a sentence that explains the event, or empty if no cause was recorded. `sees` lists
    the nodes that the recording node was connected to after the event."""

    id: str
    time: float
    node: str
    kind: str
    code: str
    about: str
    sentence: str
    cause: str
    user: str
    door: str
    by: str
    revision: str
    count: int
    number: int
    life: str
    mono_s: float
    text: NotRequired[str]  # `sentence` as the activity log words it
    severity: NotRequired[str]  # info, warning or error
    vmid: NotRequired[int]
    link: NotRequired[int]
    sees: NotRequired[list[str]]
    quorate: NotRequired[bool]


class PartitionSide(TypedDict):
    nodes: list[str]
    quorate: bool | None  # None if the nodes did not record it


class NetworkPartition(TypedDict):
    from_s: float
    to_s: float | None  # None while it lasts
    parts: list[PartitionSide]


@dataclass(frozen=True, slots=True)
class Change:
    """One numbered change told to subscribers.

    `number` counts up by one per daemon process; a gap means: ask for a new snapshot. `topic` is one of
    `cluster` (value: ClusterState without samples and links' states), `node` (NodeState), `task` (TaskState),
    `tasklog` ({upid, first, lines}), `store` (StoreState), `event` ({node, number, kind}:
    something was recorded), `log` ({}: the cluster log has more), `check` ({id, kind, done, findings}: so far). `value`
    is plain JSON-able data.
    `at_s` is the daemon's clock (unix) when the event that caused it arrived, to measure event → pixel.
    """

    number: int
    topic: str
    value: dict[str, Any]
    at_s: float
