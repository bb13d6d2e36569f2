"""The candidates and the review of an operation, as the API reports them."""

from __future__ import annotations

from collections import Counter
from datetime import date
from ipaddress import IPv4Interface, IPv4Network, IPv6Interface, IPv6Network, ip_interface

from cluster.ceph import networks, releases
from cluster.ceph.disks import Disk
from cluster.ceph.maps import RESTART_ORDER
from cluster.ceph.operations.preflight import Preflight, obstacle
from cluster.ceph.operations.record import Plan
from cluster.ceph.operations.survey import Survey, disk_id
from cluster.control.ceph_operation_requests import CandidateDisk, CandidateNetwork, Candidates, Review, ReviewedNode
from cluster.message import joined

NETWORKS_MAX = 64
MESH_BITS = {4: 8, 6: 64}  # by IP version: a /24 or a /64


def candidates(survey: Survey) -> Candidates:
    members = survey.members()
    return {
        "network": survey.network,
        "networks": _networks(survey),
        "nodes": [
            {
                "node": name,
                "error": obstacle(node, survey.maps.fsid),
                "member": 1 if name in members else 0,
                "version": node.version,
                "memory": node.memory,
                "disks": [_disk(name, each) for each in node.disks],
            }
            for name, node in survey.nodes.items()
        ],
    }


def review(check: Preflight, plan: Plan, today: date) -> Review:
    resilience, warnings = check.resilience, list(check.warnings)
    if plan.kind == "deploy" and (ended := releases.end_of_life(check.version, today)):
        warnings.append(joined([ended, releases.upgrade_advice(check.version)]))
    return {
        "errors": check.errors,
        "warnings": warnings,
        "summary": [*check.summary, *resilience.sentences] if resilience and not check.errors else [],
        "nodes": [_node(check, plan, each) for each in sorted({step.node for step in plan.steps})],
        "raw": resilience.raw if resilience else 0,
        "usable": resilience.usable if resilience else 0,
        "node_failures": resilience.failures_without_outage if resilience else 0,
        "version": check.version,
    }


def _node(check: Preflight, plan: Plan, name: str) -> ReviewedNode:
    steps, facts = [step for step in plan.steps if step.node == name], check.survey.nodes.get(name)
    kinds = [step.daemon.kind for step in steps if step.daemon]
    classes = {step.spec.disk: step.spec.crush_class for step in steps if step.spec and step.action == "create-osd"}
    network = plan.setup.network if plan.setup else check.survey.network
    return {
        "node": name,
        "address": next(iter(networks.addresses_in(network, facts.addresses if facts else ())), ""),
        "services": [each for each in RESTART_ORDER if each in kinds or (each == "mgr" and "mon" in kinds)],
        "disks": [{**_disk(name, disk), "device_class": device_class} for disk, device_class in classes.items()],
    }


def _disk(node: str, disk: Disk) -> CandidateDisk:
    return {
        "id": disk_id(node, disk),
        "node": node,
        "path": disk.path,
        "size": disk.size,
        "device_class": disk.crush_class,
        "serial": disk.serial,
        "model": disk.model,
        "obstacle": disk.obstacle,
        "osds": list(disk.osds),
    }


def _networks(survey: Survey) -> list[CandidateNetwork]:
    """Bridges such as virbr0 have the same address on every host, and do not connect the nodes."""
    nodes = [each for each in survey.nodes.values() if each.addresses]
    own = {node.name: [ip_interface(each) for each in node.addresses] for node in nodes}
    links = [ip_interface(each).ip for node in nodes for each in node.links]
    found: list[CandidateNetwork] = []
    for subnet in _subnets([each for addresses in own.values() for each in addresses]):
        inside = {name: [each.ip for each in addresses if each.ip in subnet] for name, addresses in own.items()}
        attached = {name: each[0] for name, each in inside.items() if len(each) == 1}
        if subnet.is_link_local or len(set(attached.values())) < len(attached):
            continue
        missing = [name for name in own if name not in attached]
        has_link = any(each in subnet for each in links)
        found.append(
            {"cidr": str(subnet), "nodes": list(attached), "missing": missing, "corosync": 1 if has_link else 0}
        )
    found.sort(key=lambda each: (len(each["missing"]), ":" in each["cidr"], each["corosync"], each["cidr"]))
    return found[:NETWORKS_MAX]


def _subnets(addresses: list[IPv4Interface | IPv6Interface]) -> set[IPv4Network | IPv6Network]:
    """The nodes of a routed mesh have single addresses. Those that are close together form a network too."""
    subnets = {each.network for each in addresses if each.network.num_addresses > 1}
    singles = [each.network for each in addresses if each.network.num_addresses == 1]
    meshes = Counter(each.supernet(MESH_BITS[each.version]) for each in singles)
    return subnets | {mesh for mesh, count in meshes.items() if count > 1}
