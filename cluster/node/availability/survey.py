"""The cluster's nodes and protected guests as the master needs them, from the tree and what nodes tell each other."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass
from functools import lru_cache

from cluster.availability.files import Files
from cluster.availability.reservations import reserved_node
from cluster.availability.resources import guest_of
from cluster.availability.situation import Guest, Host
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
from cluster.node.guests.bulk_actions import start_order
from cluster.node.guests.files import path_of
from cluster.node.guests.listing import cores_and_memory
from cluster.node.replication.replicas import present_disks, replica_times, shared
from cluster.replica.tree import Tree
from cluster.replication.volumes import local_disks


@dataclass(frozen=True, slots=True)
class Described:
    """What a guest's file says. `tie` keeps it on its node; `storages` are those of its attached disks."""

    locked: bool
    order: int
    cores: int
    memory: int
    tie: str
    storages: frozenset[str]
    mappings: tuple[str, ...]
    migrating_to: str
    added_disks: tuple[str, ...]  # pending; only a recovery from a replica drops them


def kind_of(sid: str) -> Kind:
    return Kind.MACHINE if sid.startswith("vm:") else Kind.CONTAINER


def described(tree: Tree, node: str, sid: str) -> Described:
    return _described(tree.read(path_of(node, kind_of(sid), guest_of(sid))) or b"", kind_of(sid))


def is_tied(tree: Tree, node: str, sid: str) -> bool:
    """No other node could start it, whichever are there."""
    its = described(tree, node, sid)
    return bool(its.tie or (_local_volumes(tree, sid, its) and not replica_times(tree, guest_of(sid))))


def _local_volumes(tree: Tree, sid: str, its: Described) -> list[str]:
    """If there are any, the guest can fail over only to a replica."""
    present = [each.volume for each in present_disks(tree, guest_of(sid))]
    return present + [each for each in its.added_disks if storage_of(each) not in shared(tree)]


def survey(files: Files, nodes: Iterable[NodeState], online: Set[str]) -> tuple[dict[str, Host], dict[str, Guest]]:
    tree, by_name = files.tree, {each.name: each for each in nodes}
    hosts = {name: _host(each, name in online, tree) for name, each in by_name.items()}
    states = {(name, each.guest_id): each for name, node in by_name.items() for each in node.machines}
    owners = {sid: node for sid in files.resources if (node := files.owner(sid))}
    return hosts, {
        sid: _guest(tree, sid, node, states.get((node, guest_of(sid))), by_name) for sid, node in owners.items()
    }


def _host(node: NodeState, is_online: bool, tree: Tree) -> Host:
    values = node.sample.values if node.sample else {}
    cores, free = values.get("maxcpu", 0.0), values.get("memavailable")
    is_closed = node.is_witness or tree.find(f"nodes/{node.name}/maintenance") is not None
    return Host(
        is_online, is_closed, cores, int(values.get("memtotal", 0)),
        round(values.get("cpu", 0.0) * cores, 3), int(values.get("memused", 0)), None if free is None else int(free),
        node.is_witness, node.emulates,
    )  # fmt: skip


def _guest(tree: Tree, sid: str, node: str, state: MachineState | None, nodes: Mapping[str, NodeState]) -> Guest:
    its = described(tree, node, sid)
    places, tie, copied = _places(tree, sid, node, its, nodes)
    used = (state.cpu_cores, state.memory_host) if state else (0.0, 0)
    guest_id = guest_of(sid)
    unfit = {
        name: lack
        for name, each in nodes.items()
        if name != node and (lack := unmet_for(guest_id, each.lacks_cpu_for, each.unmet))
    }
    return Guest(
        node, its.locked, its.order, its.cores, its.memory, *used, places, tie, copied, its.migrating_to, unfit
    )


def _places(
    tree: Tree, sid: str, node: str, its: Described, nodes: Mapping[str, NodeState]
) -> tuple[tuple[str, ...] | None, str, dict[str, int]]:
    if its.tie:
        return (), its.tie, {}
    able, tie, copied = [name for name in nodes if name != node and not nodes[name].is_witness], "", {}
    if local := _local_volumes(tree, sid, its):
        copied = replica_times(tree, guest_of(sid))
        able = [name for name in able if name in copied]
        tie = Message("Disk {volume} is on {node}, and no other online node has a replica.", volume=local[0], node=node)
    for storage in sorted(its.storages & shared(tree)):
        having = [name for name in able if (state := nodes[name].storage(storage)) and state.active]
        if len(having) < len(able):
            able, tie = (
                having,
                tie or Message("Storage {storage} is not available on any other online node.", storage=storage),
            )
    for mapping in its.mappings:
        having = [name for name in able if mapping in available_on(tree.read, name)]
        if len(having) < len(able):
            able, tie = having, tie or Message("Mapping {name} has no entry for another online node.", name=mapping)
    if kind_of(sid) is Kind.MACHINE and any(nodes[name].no_machines for name in able):
        able = [name for name in able if not nodes[name].no_machines]
        tie = tie or Message("No other online node can run VMs.")
    return (tuple(able) if tie else None), tie, copied


@lru_cache(maxsize=8192)
def _described(data: bytes, kind: Kind) -> Described:
    config = parse(data, kind)
    at_start = next_start(config)
    attached = {key: value for key, value in at_start.main.items() if is_drive(key) or is_mount(key)}
    volumes = [each for each in volumes_of(GuestConfig(kind, attached)) if is_of_host(each) or not is_iso(each)]
    before = {each.volume for each in local_disks(config, ())}
    added = tuple(each.volume for each in local_disks(at_start, ()) if each.volume not in before)
    tie = ""
    if adoption.is_adopted(config):
        tie = Message("The guest is adopted and uses local files.")
    elif own := [*devices_of(at_start), *filter(is_of_host, volumes)]:
        tie = Message("The guest uses the local resource {resource}.", resource=own[0])
    storages = frozenset(storage_of(each) for each in volumes if not is_of_host(each))
    mappings = tuple(each.mapping_path for each in host_resources(at_start.main) if each.mapping)
    size = cores_and_memory(config.main)
    return Described(
        "lock" in config.main, start_order(config), *size, tie, storages, mappings, reserved_node(config), added
    )
