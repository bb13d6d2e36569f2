"""Builds the master's inventory of nodes and HA guests from the store and the nodes' status messages."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, replace
from functools import lru_cache

from cluster.availability.files import Files
from cluster.availability.inputs import Guest, Host
from cluster.availability.reservations import reserved_node
from cluster.availability.resources import config_path, guest_of, kind_of
from cluster.devices.mappings import available_on
from cluster.guests import adoption
from cluster.guests.changes import next_start
from cluster.guests.config import GuestConfig, parse
from cluster.guests.config_volumes import volumes_of
from cluster.guests.host_resources import host_resources
from cluster.guests.keys import Kind, is_drive, is_mount
from cluster.guests.migration_checks import devices_of
from cluster.guests.requirements import unmet_for
from cluster.guests.volume_ids import is_iso, is_of_host, storage_of
from cluster.message import Message
from cluster.model import MachineState, NodeState
from cluster.node.guests.runtime.bulk_actions import start_order
from cluster.node.guests.status.listing import cores_and_memory
from cluster.node.replication.replicas import present_disks, replica_times, shared
from cluster.node.status.guest_states import state_on
from cluster.replica.tree import Tree
from cluster.replication.volumes import local_disks

Places = tuple[tuple[str, ...] | None, str, dict[str, int]]  # the `places`, `tie` and `copies` of a `Guest`


@dataclass(frozen=True, slots=True)
class GuestFacts:
    """The parts of a guest's config that placement depends on."""

    locked: bool
    order: int
    cores: int
    memory: int
    tie: str  # why the guest cannot leave its node; empty if it can
    storages: frozenset[str]  # of its attached disks
    mappings: tuple[str, ...]
    migrating_to: str
    added_disks: tuple[str, ...]  # pending; only a recovery from a replica drops them


def guest_facts(tree: Tree, node: str, sid: str) -> GuestFacts:
    return _parse_facts(tree.read(config_path(node, sid)) or b"", kind_of(sid))


def is_pinned(tree: Tree, node: str, sid: str) -> bool:
    """Whether no other node could start the guest, regardless of which nodes are online."""
    facts = guest_facts(tree, node, sid)
    return bool(facts.tie or (_local_volumes(tree, sid, facts) and not replica_times(tree, guest_of(sid))))


def _local_volumes(tree: Tree, sid: str, facts: GuestFacts) -> list[str]:
    """If there are any, the guest can fail over only to a replica."""
    present = [each.volume for each in present_disks(tree, guest_of(sid))]
    return present + [each for each in facts.added_disks if storage_of(each) not in shared(tree)]


def inventory(files: Files, nodes: Iterable[NodeState], online: Set[str]) -> tuple[dict[str, Host], dict[str, Guest]]:
    tree, by_name = files.tree, {each.name: each for each in nodes}
    hosts = {name: _host(each, name in online, tree) for name, each in by_name.items()}
    owners = {sid: node for sid in files.resources if (node := files.owner(sid))}
    return hosts, {
        sid: _guest(tree, sid, node, state_on(by_name.get(node), guest_of(sid)), by_name)
        for sid, node in owners.items()
    }


def _host(node: NodeState, is_online: bool, tree: Tree) -> Host:
    values = node.sample.values if node.sample else {}
    cores, free = values.get("maxcpu", 0.0), values.get("memavailable")
    is_closed = node.is_witness or tree.find(f"nodes/{node.name}/maintenance") is not None
    # The host's figures already include the part of its reservation that Ceph uses.
    ceph, unused = values.get("cephmem", 0), values.get("cephmemunused", 0)
    return Host(
        online=is_online,
        closed=is_closed,
        cores=cores,
        memory=max(int(values.get("memtotal", 0) - ceph), 0),
        cores_used=round(values.get("cpu", 0.0) * cores, 3),
        memory_used=max(int(values.get("memused", 0) - (ceph - unused)), 0),
        memory_free=None if free is None else max(int(free - unused), 0),
        witness=node.is_witness,
        emulates=node.emulates,
    )


def _guest(tree: Tree, sid: str, node: str, state: MachineState | None, nodes: Mapping[str, NodeState]) -> Guest:
    facts = guest_facts(tree, node, sid)
    places = _places(tree, sid, node, facts, nodes, _local_volumes(tree, sid, facts))
    return _placed(sid, node, facts, state, nodes, places)


def proposed_guest(tree: Tree, sid: str, node: str, config: GuestConfig, nodes: Mapping[str, NodeState]) -> Guest:
    """The guest as the master would see it with this config, which may request new volumes."""
    facts, local = _facts(config), local_disks(config, shared(tree))
    present = {each.volume for each in present_disks(tree, guest_of(sid))}
    if not facts.tie and (
        new := next((each for each in local if each.volume not in present or not each.is_wanted), None)
    ):
        tie = Message("Disk {key} is on the local storage {storage}.", key=new.key, storage=storage_of(new.volume))
        facts = replace(facts, tie=tie)
    places = _places(tree, sid, node, facts, nodes, [each.volume for each in local])
    return _placed(sid, node, facts, state_on(nodes.get(node), guest_of(sid)), nodes, places)


def places_without(tree: Tree, sid: str, node: str, nodes: Mapping[str, NodeState], resource: str) -> Places | None:
    """Where the guest could fail over if a storage, or a mapping like `pci/gpu`, were on every node.

    None if the guest starts without that resource."""
    facts = guest_facts(tree, node, sid)
    if resource not in (*facts.storages, *facts.mappings):
        return None
    mappings = tuple(each for each in facts.mappings if each != resource)
    facts = replace(facts, storages=facts.storages - {resource}, mappings=mappings)
    return _places(tree, sid, node, facts, nodes, _local_volumes(tree, sid, facts))


def _placed(
    sid: str, node: str, facts: GuestFacts, state: MachineState | None, nodes: Mapping[str, NodeState], found: Places
) -> Guest:
    places, tie, replicas = found
    guest_id = guest_of(sid)
    unfit = {
        name: reason for name, each in nodes.items() if name != node and (reason := unmet_for(guest_id, each.unmet))
    }
    return Guest(
        node=node,
        locked=facts.locked,
        order=facts.order,
        cores=facts.cores,
        memory=facts.memory,
        cores_used=state.cpu_cores if state else 0.0,
        memory_used=state.memory_host if state else 0,
        places=places,
        tie=tie,
        copies=replicas,
        migrating_to=facts.migrating_to,
        unfit=unfit,
    )


def _places(
    tree: Tree, sid: str, node: str, facts: GuestFacts, nodes: Mapping[str, NodeState], local: list[str]
) -> Places:
    if facts.tie:
        return (), facts.tie, {}
    targets, tie, replicas = [name for name in nodes if name != node and not nodes[name].is_witness], "", {}
    if local:
        replicas = replica_times(tree, guest_of(sid))
        targets = [name for name in targets if name in replicas]
        tie = Message("Disk {volume} is on {node}, and no other online node has a replica.", volume=local[0], node=node)
    for storage in sorted(facts.storages & shared(tree)):
        capable = [name for name in targets if (state := nodes[name].storage(storage)) and state.active]
        if len(capable) < len(targets):
            targets = capable
            tie = tie or Message("Storage {storage} is not available on any other online node.", storage=storage)
    for mapping in facts.mappings:
        capable = [name for name in targets if mapping in available_on(tree.read, name)]
        if len(capable) < len(targets):
            targets = capable
            tie = tie or Message("Mapping {name} has no entry for another online node.", name=mapping)
    if kind_of(sid) is Kind.MACHINE and any(nodes[name].no_machines for name in targets):
        targets = [name for name in targets if not nodes[name].no_machines]
        tie = tie or Message("No other online node can run VMs.")
    return (tuple(targets) if tie else None), tie, replicas


@lru_cache(maxsize=8192)
def _parse_facts(data: bytes, kind: Kind) -> GuestFacts:
    return _facts(parse(data, kind))


def _facts(config: GuestConfig) -> GuestFacts:
    kind, at_start = config.kind, next_start(config)
    attached = {key: value for key, value in at_start.main.items() if is_drive(key) or is_mount(key)}
    volumes = [each for each in volumes_of(GuestConfig(kind, attached)) if is_of_host(each) or not is_iso(each)]
    before = {each.volume for each in local_disks(config, ())}
    added = tuple(each.volume for each in local_disks(at_start, ()) if each.volume not in before)
    tie = ""
    if adoption.is_adopted(config):
        tie = Message("The guest is adopted and uses local files.")
    elif local := [*devices_of(at_start), *filter(is_of_host, volumes)]:
        tie = Message("The guest uses the local resource {resource}.", resource=local[0])
    storages = frozenset(storage_of(each) for each in volumes if not is_of_host(each))
    mappings = tuple(each.mapping_path for each in host_resources(at_start.main) if each.mapping)
    size = cores_and_memory(config.main)
    return GuestFacts(
        "lock" in config.main, start_order(config), *size, tie, storages, mappings, reserved_node(config), added
    )
