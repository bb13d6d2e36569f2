"""The checks that several operations share. All findings are collected, so that the user sees them at once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial

from cluster.ceph import capacity, changes, crush, networks, releases, safety
from cluster.ceph.disks import Disk, OsdSpec
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Osd
from cluster.ceph.operations import outlook
from cluster.ceph.operations.record import Step
from cluster.ceph.operations.survey import NodeFacts, Survey, disk_id
from cluster.message import Message

GIB = 1 << 30
OSD_BYTES, SERVICE_BYTES = 4 * GIB, GIB
CLOCK_DRIFT_S = 0.05  # mon_clock_drift_allowed
DISKS_MAX = 1000

Selection = dict[str, list[Disk]]  # by node


def obstacle(node: NodeFacts, fsid: str) -> str:
    """Why the node cannot get a daemon of the cluster `fsid`, if so."""
    if node.is_witness:
        return Message("{node} is a witness node and runs no Ceph daemons.", node=node.name)
    if node.fsid not in ("", fsid) or (node.daemons and not fsid):
        return Message(
            "{node} has the configuration or daemons of another Ceph cluster, which Quire does not overwrite. "
            "Check /etc/ceph and /var/lib/ceph.",
            node=node.name,
        )
    return node.error


@dataclass
class Preflight:
    survey: Survey
    new_uuid: Callable[[], str]
    errors: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    summary: list[str] = field(default_factory=list)
    addresses: dict[str, dict[str, str]] = field(default_factory=dict)  # to be probed, by network and node
    resilience: capacity.Resilience | None = None
    version: str = ""

    def refuse(self, reason: str) -> None:
        if reason and reason not in self.errors:
            self.errors.append(reason)

    def node(self, name: str) -> NodeFacts | None:
        """None, with an error, unless the node can take part."""
        found = self.survey.nodes.get(name)
        unknown = Message("No node named {name} is part of the cluster.", name=name[:63])
        self.refuse(reason := obstacle(found, self.survey.maps.fsid) if found else unknown)
        return None if reason else found

    def disks(self, ids: Sequence[str]) -> Selection:
        selected: Selection = {}
        if len(ids) > DISKS_MAX:
            self.refuse(Message("Select at most {count} disks.", count=DISKS_MAX))
            return selected
        for each in dict.fromkeys(ids):
            if ":" not in each or "/" in each:
                self.refuse(Message("{disk} is not a disk ID. List the IDs with 'pveceph disks'.", disk=each[:80]))
            elif (node := self.node(each.partition(":")[0])) and (disk := self._disk(node, each)):
                selected.setdefault(node.name, []).append(disk)
        return dict(sorted(selected.items()))

    def osd_steps(self, stage: int, selected: Selection, encrypted: bool, device_class: str = "") -> list[Step]:
        spec = partial(OsdSpec, encrypted=encrypted, device_class=device_class)
        return [
            Step(stage, node, "create-osd", spec=spec(uuid=self.new_uuid(), disk=disk))
            for node, disks in selected.items()
            for disk in disks
        ]

    def shortage_without(self, osds: Sequence[Osd]) -> str:
        maps = self.survey.maps
        return Forecast(maps, changes.marked_out(maps, [each.id for each in osds])).shortage

    def check_hosts(self, names: Iterable[str], network: str, cluster_network: str) -> None:
        """For nodes that get their first daemon or a monitor. They are compared with Ceph's other nodes."""
        survey = self.survey
        nodes = [found for name in names if (found := self.node(name))]
        peers = [found for name in survey.members() if not (found := survey.nodes[name]).error and found not in nodes]
        for each in dict.fromkeys(filter(None, (network, cluster_network))):
            self._check_network(nodes, peers, each)
        self._check_versions(nodes)
        self._check_clocks([*nodes, *peers])

    def check_memory(self, steps: Sequence[Step]) -> None:
        for name in sorted({step.node for step in steps if step.spec}):
            kinds = Counter(each.kind == "osd" for each in self.survey.daemons_on(name))
            kinds.update(bool(step.spec) for step in steps if step.node == name and (step.spec or step.daemon))
            needed, memory = kinds[True] * OSD_BYTES + kinds[False] * SERVICE_BYTES, self.survey.nodes[name].memory
            if 0 < memory < 2 * needed:
                self.warnings.append(
                    Message(
                        "Ceph will use about {needed} GiB of memory on {node}, which has {memory} GiB. "
                        "Add memory, or leave room for it when you place guests.",
                        needed=needed // GIB,
                        node=name,
                        memory=round(memory / GIB),
                    )
                )

    def check_flags(self, *flags: str) -> None:
        if found := safety.names(each for each in flags if each in self.survey.maps.flags):
            self.refuse(Message("These Ceph flags would block the operation: {flags}. Clear them first.", flags=found))

    def check_classes(self, steps: Sequence[Step]) -> None:
        maps, specs = self.survey.maps, [(step.node, step.spec) for step in steps if step.spec]
        before = {each.device_class == "hdd" for each in maps.osds if each.device_class}
        added = {spec.disk.device_class == "hdd" for _node, spec in specs}
        takes_any = not maps.pools or any(not each.rule.device_class for each in maps.data_pools)
        if takes_any and len(before) < len(before | added) == 2:
            self.warnings.append(Message("HDDs and SSDs are mixed. A pool that uses both is as slow as its HDDs."))
        osds = [outlook.new_osd(maps, 0, node, spec) for node, spec in specs if maps.data_pools]
        unused = [osd for osd in osds if not any(crush.candidates(each.rule, [osd]) for each in maps.data_pools)]
        if places := safety.names(sorted({f"{each.host} ({each.device_class})" for each in unused})):
            self.warnings.append(
                Message(
                    "No pool's CRUSH rule selects the new OSDs on {places}. Check their device class, and the "
                    "position of their node in the CRUSH map.",
                    places=places,
                )
            )

    def estimate(
        self,
        steps: Sequence[Step],
        *,
        without: Sequence[int] = (),
        leaving: str = "",
        copies: tuple[int, int] | None = None,
    ) -> None:
        """The capacity and the tolerated failures afterwards."""
        maps = outlook.after(self.survey.maps, steps, without, leaving)
        self.resilience = found = outlook.resilience(maps, copies)
        down = [f"mon.{each.name}" for each in maps.monitors if not each.is_up]
        down += [f"osd.{each.id}" for each in maps.osds if not each.is_up]
        if down:
            self.summary.append(
                Message(
                    "Ceph tolerates fewer failures while these daemons are down: {daemons}.", daemons=safety.names(down)
                )
            )
        if found.usable and found.stranded > found.raw / 10:
            self.warnings.append(
                Message(
                    "{percent} % of the raw capacity cannot be used, because the nodes have different amounts of it.",
                    percent=round(100 * found.stranded / found.raw),
                )
            )

    def _disk(self, node: NodeFacts, wanted: str) -> Disk | None:
        disk = next((each for each in node.disks if disk_id(node.name, each) == wanted), None)
        if disk is None:
            self.refuse(
                Message("A selected disk of {node} was removed, swapped or renamed. Select it again.", node=node.name)
            )
        elif disk.obstacle:
            self.refuse(
                Message(
                    "{disk} on {node} cannot be used: {reason}", disk=disk.path, node=node.name, reason=disk.obstacle
                )
            )
        return disk if disk and not disk.obstacle else None

    def _check_network(self, nodes: Sequence[NodeFacts], peers: Sequence[NodeFacts], network: str) -> None:
        found = {node.name: networks.addresses_in(network, node.addresses) for node in (*nodes, *peers)}
        self.addresses[network] = {name: each[0] for name, each in found.items() if len(each) == 1}
        if len(set(self.addresses[network].values())) < len(self.addresses[network]):
            self.refuse(
                Message("Several nodes have the same address in {network}. Choose another network.", network=network)
            )
        for name in (node.name for node in nodes):
            if not found[name]:
                self.refuse(
                    Message(
                        "{node} has no address in the Ceph network {network}. Add one first.",
                        node=name,
                        network=network,
                    )
                )
            elif len(found[name]) > 1:
                self.refuse(
                    Message(
                        "{node} has several addresses in {network}: {addresses}. Keep only one of them.",
                        node=name,
                        network=network,
                        addresses=safety.names(found[name]),
                    )
                )
        if sharing := safety.names(node.name for node in nodes if set(found[node.name]) & set(node.shared)):
            self.warnings.append(
                Message(
                    "On {nodes}, {network} shares a NIC with corosync's only link. Recovery traffic can delay "
                    "corosync and cause fencing. Add a corosync link on another NIC.",
                    nodes=sharing,
                    network=network,
                )
            )

    def _check_versions(self, nodes: Sequence[NodeFacts]) -> None:
        """A node without package lists has no version yet. It is checked after the installation."""
        self.version = next((node.version for node in nodes if node.version), "")
        self.refuse(version_obstacle(nodes, releases.running_versions(self.survey.maps)))

    def _check_clocks(self, nodes: Sequence[NodeFacts]) -> None:
        if not nodes:
            return
        ahead, behind = max(nodes, key=lambda each: each.clock_s[0]), min(nodes, key=lambda each: each.clock_s[1])
        if ahead is not behind and (drift_s := ahead.clock_s[0] - behind.clock_s[1]) > CLOCK_DRIFT_S:
            self.refuse(
                Message(
                    "The clocks of {one} and {other} differ by {drift} ms, and Ceph allows 50 ms. "
                    "Synchronize them with NTP.",
                    one=ahead.name,
                    other=behind.name,
                    drift=round(1000 * drift_s),
                )
            )


def version_obstacle(nodes: Iterable[NodeFacts], running: Iterable[str] = ()) -> str:
    """Point releases may differ."""
    found = {releases.major_of(each): each for each in running}
    found |= {releases.major_of(node.version): f"{node.version} ({node.name})" for node in nodes if node.version}
    if len(found) < 2:
        return ""
    return Message(
        "Ceph's releases differ: {versions}. Install and run the same release on all nodes first.",
        versions=safety.names(found.values()),
    )
