"""Explains whether one node, guest or address can reach another: first the sender's filter, then the receiver's."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from cluster.ceph.addresses import of_monitors
from cluster.control.firewall_requests import FilterResult, Reachability
from cluster.errors import wrong_field
from cluster.firewall.file import rule_text
from cluster.firewall.filters import Step, is_on
from cluster.firewall.matches import Match, service
from cluster.firewall.protocols import MESSAGES, WITH_PORTS
from cluster.firewall.verdicts import UNFILTERED, Packet, decide
from cluster.message import Message
from cluster.model import NodeState
from cluster.network.sdn.applied import applied
from cluster.node.firewall.environment import attached, is_address, services
from cluster.node.firewall.files import CLUSTER, FirewallFiles
from cluster.node.firewall.paths import End, Hop, Paths
from cluster.process import aio

CONNECT_S = 3
_CONNECT = """import socket, sys
try:
    socket.create_connection(sys.argv[1:3], int(sys.argv[3])).close()
    print("open")
except OSError as error:
    print({ConnectionRefusedError: "refused", TimeoutError: "silent"}.get(type(error), "unreachable"))
"""


class Reach:
    def __init__(self, files: FirewallFiles, nodes: Callable[[], Sequence[NodeState]]) -> None:
        self._files, self._nodes = files, nodes

    def end(self, field: str, text: str) -> End:
        """`alpha`, `100` or `192.0.2.7`; the first two may be followed by their address. Raises InvalidInput."""
        name, _, address = " ".join(text.lower().split()).partition(" ")
        if is_address(name):
            return self._at(name)
        named = [each for each in self._known() if name == str(each.guest_id or each.node).lower()]
        if not named:
            raise wrong_field(field, Message("must be a node, a guest with a NIC, or an IP address"))
        found = next((each for each in named if each.address and address in ("", each.address)), named[0])
        if not is_address(address or found.address):
            raise wrong_field(field, Message("add its address, like {name} 192.0.2.7", name=name))
        return End(address or found.address, found.node, found.guest_id, found.nic)

    def explain(self, source: End, dest: End, proto: str, port: str, sport: int | None = None) -> Reachability:
        packet, addresses = _packet(source, dest, proto, port), {each.name: each.address for each in self._nodes()}
        if sport is not None:
            packet = replace(packet, sport=sport)
        hops = Paths(applied(self._files.store.tree.read), self._at, addresses).hops(source, dest, packet)
        steps = [self._filter(each) for each in hops if each.end.place]
        verdict = next((each["verdict"] for each in steps if each["verdict"] != "ACCEPT"), "ACCEPT")
        return {
            "verdict": verdict,
            "steps": steps,
            "source": packet.source,
            "dest": packet.dest,
            "dport": packet.dport,
            "node": source.node,
            "vmid": source.guest_id,
        }

    def _at(self, address: str) -> End:
        return next((each for each in self._known() if each.address == address), End(address))

    def _filter(self, hop: Hop) -> FilterResult:
        (end, other, way, packet, *_), files, step = hop, self._files, UNFILTERED
        if hop.refusal:
            step = Step(Match(), "DROP", hop.refusal)
        elif is_on(files.read(CLUSTER), time.time()):
            filters = files.filters(end.node)
            if end.nic is None:
                iface = "lo" if other.place == end.place else attached(other.address)[0] or attached(end.address)[0]
                iface = hop.iface or ("" if iface == "lo" and other.place != end.place else iface)
                step = decide(filters.of_node(way), packet, iface)
            elif end.nic.filtered:
                step = decide(filters.of_guest(files.read(end.place), (end.nic,), way), packet, end.nic.key)
        rule = rule_text(step.rule) if step.rule else ""
        verdict = step.verdict.replace("REJECT", "DROP") if end.nic else step.verdict
        return {"at": str(end.guest_id or end.node), "way": way, "verdict": verdict, "why": step.why, "rule": rule}

    def _known(self) -> Iterator[End]:
        for node in self._nodes():
            yield from (End(each, node.name) for each in (node.address, *(link.address for link in node.links)))
            yield from (End(each, node.name) for each in of_monitors(self._files.store.tree.read, node.name))
        for guest_id, (name, _) in self._files.guests.ids().items():
            for nic in self._files.nics(guest_id):
                yield from (End(each, name, guest_id, nic) for each in nic.addresses or ("",))


async def connect(address: str, port: int, entering: Sequence[str] = ()) -> str:
    """Returns open, refused, silent or unreachable. `entering` is a command that enters a container's network."""
    command = (*entering, sys.executable, "-I", "-S", "-c", _CONNECT, address, str(port), str(CONNECT_S))
    return (await aio.run(*command, timeout_s=CONNECT_S * 5)).output.decode().strip() or "unreachable"


def _packet(source: End, dest: End, proto: str, port: str) -> Packet:
    if (":" in source.address) != (":" in dest.address):
        raise wrong_field("to", Message("uses a different IP version than the source"))
    if proto.lower() == "ping":
        proto, port = "icmpv6" if ":" in dest.address else "icmp", "echo-request"
    match = service(proto or "tcp", port, services=services())
    if match.proto in WITH_PORTS and not match.dports:
        raise wrong_field("dport", Message("is required"))
    dport, code = (each[0][0] if each else 0 for each in (match.dports, match.sports))
    return Packet(source.address, dest.address, match.proto or 0, dport, *([code] if match.proto in MESSAGES else []))
