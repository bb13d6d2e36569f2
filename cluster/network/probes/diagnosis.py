"""Turns the probes that arrived into a result for each network, which names the nodes that fail."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Callable, Mapping, Sequence

from cluster.control.network_test_requests import NetworkResult, NetworkType, NodeResult
from cluster.message import Message, joined, listed
from cluster.network.probes.model import FULL, SMALL, Arrivals, Attachment, Facts, bridge_and_tag
from cluster.network.sdn.model import Vnet

NAMES_MAX = 5
_ORDER = ("error", "warning", "ok")


def diagnose(
    facts: Mapping[str, Facts], arrivals: Mapping[str, Arrivals], vnets: Mapping[str, Vnet]
) -> list[NetworkResult]:
    """Both mappings have the same nodes."""
    keys = sorted({key for each in facts.values() for key in each.networks}, key=lambda key: (bridge_and_tag(key), key))
    results = []
    for key in keys:
        vnet = vnets.get(key)
        members = {
            node: facts[node].networks.get(key) for node in sorted(facts) if vnet is None or vnet.zone.is_on(node)
        }
        # A missing bridge is reported once, and not again for each of its VLANs.
        if bridge_and_tag(key)[1] and vnet is None:
            members = {node: attachment for node, attachment in members.items() if attachment}
        results.append(_result(key, vnet, members, {node: arrivals[node].get(key, {}) for node in members}))
    return sorted(results, key=lambda result: _ORDER.index(result["status"]))


def _result(
    key: str, vnet: Vnet | None, members: Mapping[str, Attachment | None], arrived: Mapping[str, Mapping[str, int]]
) -> NetworkResult:
    result = _described(key, vnet)
    mtus = {node: each.mtu for node, each in members.items() if each and not each.problem}
    states: dict[str, NodeResult] = {node: "ok" if node in mtus else "missing" for node in members}

    def connected(size: int) -> Callable[[str, str], bool]:
        return lambda one, other: min(arrived[one].get(other, 0), arrived[other].get(one, 0)) >= size

    errors = [joined([f"{node}:", each.problem]) for node, each in members.items() if each and each.problem]
    if len(errors) > NAMES_MAX:
        errors[NAMES_MAX:] = [Message("{count} more nodes have a problem.", count=len(errors) - NAMES_MAX)]
    if cut_off := _at_fault(list(mtus), connected(SMALL)):
        states |= dict.fromkeys(cut_off, "unreachable")
        errors += (_unreachable(cut_off, list(mtus), connected(SMALL)), _advice(result["type"], result.get("tag", 0)))
    reached = {node: mtu for node, mtu in mtus.items() if node not in cut_off}
    if too_small := _mtu_fault(reached, connected(FULL)):
        states |= dict.fromkeys(too_small[0], "mtu")
        errors.append(too_small[1])
    warning = ""
    if absent := [node for node, each in members.items() if each is None]:
        warning = Message("This network is missing on {nodes}.", nodes=listed(absent, NAMES_MAX))
    result["mtu"], result["nodes"] = max(mtus.values(), default=0), states
    result["status"] = "error" if errors else "warning" if warning else "ok"
    result["message"] = joined([*errors, warning])
    return result


def _at_fault(nodes: Sequence[str], connected: Callable[[str, str], bool]) -> list[str]:
    """Remove the nodes with the most failed connections until none fails. Nodes that fail alike are all named."""
    failed = [pair for pair in itertools.combinations(nodes, 2) if not connected(*pair)]
    found: set[str] = set()
    while failed:
        counts = Counter(node for pair in failed for node in pair)
        worst = max(counts.values())
        found |= {node for node, count in counts.items() if count == worst}
        failed = [pair for pair in failed if found.isdisjoint(pair)]
    return sorted(found)


def _unreachable(cut_off: Sequence[str], nodes: Sequence[str], connected: Callable[[str, str], bool]) -> str:
    pairs = list(itertools.combinations(nodes, 2))
    failed = [pair for pair in pairs if not connected(*pair)]
    if len(failed) == 1:
        return Message("{one} and {other} cannot reach each other.", one=failed[0][0], other=failed[0][1])
    if len(failed) == len(pairs):
        return Message("No node can reach another one.")
    if len(cut_off) == len(nodes):
        one, other = failed[0]
        return Message(
            "{count} pairs of nodes cannot reach each other, including {one} and {other}.",
            count=len(failed),
            one=one,
            other=other,
        )
    peers = sorted({node for pair in failed for node in pair} - {*cut_off})
    return Message(
        "{nodes} cannot reach {peers}.",
        nodes=listed(cut_off, NAMES_MAX),
        peers=listed(peers or cut_off, NAMES_MAX),
    )


def _mtu_fault(mtus: Mapping[str, int], connected: Callable[[str, str], bool]) -> tuple[list[str], str] | None:
    known = {node: mtu for node, mtu in mtus.items() if mtu}
    if not known:
        return None
    usual = Counter(sorted(known.values(), reverse=True)).most_common(1)[0][0]
    if different := [node for node, mtu in known.items() if mtu != usual]:
        nodes = listed([f"{node} ({known[node]})" for node in different], NAMES_MAX)
        return different, Message(
            "The MTU is {mtu}, except on {nodes}. Set the same MTU on all nodes.", mtu=usual, nodes=nodes
        )
    if small := _at_fault(list(known), connected):
        return small, Message(
            "Small packets reach {nodes}, but packets of {mtu} bytes do not. Raise the MTU on the switch, or lower "
            "it on the nodes.",
            nodes=listed(small, NAMES_MAX),
            mtu=usual,
        )
    return None


def _advice(type_: NetworkType, tag: int) -> str:
    if type_ == "vlan":
        return Message("Check that the switch ports allow VLAN {tag} tagged.", tag=tag)
    if type_ == "vxlan":
        return Message("Check the zone's peers, and that its UDP port is open between the nodes.")
    if type_ == "bridge":
        return Message("Check the cables, and that the switch ports are in the same untagged VLAN.")
    return Message("Check the cables, the switch ports, and that no firewall blocks ping.")


def _described(key: str, vnet: Vnet | None) -> NetworkResult:
    result = NetworkResult(type="link", name="", mtu=0, status="ok", message="", nodes={})
    bridge, tag = bridge_and_tag(key)
    if vnet is not None:
        result["vnet"] = vnet.name
    if bridge:
        result["bridge"] = bridge
    if tag:
        result["type"], result["tag"] = "vlan", tag
        result["name"] = Message("VLAN {tag} on {bridge}", tag=tag, bridge=bridge)
    elif vnet is not None:
        result["type"], result["name"] = "vxlan", Message("VXLAN {name}", name=bridge)
    elif bridge:
        result["type"], result["name"] = "bridge", Message("Bridge {name}", name=bridge)
    elif key == "migration":
        result["type"], result["name"] = "migration", Message("Migration network")
    elif key == "replication":
        result["type"], result["name"] = "replication", Message("Replication network")
    else:
        result["name"] = Message("Corosync link {link}", link=key.removeprefix("link"))
    return result
