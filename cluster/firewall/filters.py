"""The ordered steps that a packet passes at a node or at a guest's NIC. The first match decides.

Both the nftables ruleset and the explanation of a verdict are generated from these steps.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from cluster.errors import InvalidInput
from cluster.firewall.addresses import Addresses, Names, united, written
from cluster.firewall.file import FirewallFile, Row
from cluster.firewall.matches import Context, Match, matches, service
from cluster.firewall.nics import Nic
from cluster.firewall.options import options_of
from cluster.message import Message

TIMED_S = 60  # `enable` may be a time, and holds that long after it
ADMIN_PORTS, TRANSFER_PORTS, WITNESS_PORTS = "22,3128,5900:5999", "60000:60050", "5402:5403"
QEMU_PORTS = "49152:49215"  # libvirt's range for migrations
CEPH_PORTS = "3300,6789,6800:7568"  # in Ceph 16, the range ends at 7300
CLUSTER_PORTS = Message("Cluster ports are always allowed.")
ALWAYS = Message("Essential network control traffic is allowed.")
_NEIGHBOURS, _NO_SENDERS = service("icmpv6", "130:136,143"), written("224.0.0.0/4,255.255.255.255,ff00::/8")
_NOISE = (Match(dest=_NO_SENDERS), service("udp", "135,137:139,445,1900"), service("tcp", "135,139,445"))
_ERRORS = (service("icmp", "3/4"), service("icmp", "11"), service("icmpv6", "2:3"))
_DHCP_REPLIES = (service("udp", "68", "67"), service("udp", "546", "547"))
_PINGS = (service("icmp", "echo-request"), service("icmpv6", "echo-request"))


class Step(NamedTuple):
    """`why` explains the step, `rule` is the user's rule behind it, and `log` is a level or nolog."""

    match: Match
    verdict: str
    why: str
    rule: Row | None = None
    log: str = "nolog"


@dataclass(frozen=True, slots=True)
class VnetTraffic:
    """What a node's VNets need. `served` are those with DHCP and DNS, each with the port that DNS is redirected to.
    `tunnels` are the VXLAN ports with their peers, and `forwards` the protocol, address and port of each target."""

    names: tuple[str, ...] = ()
    served: tuple[tuple[str, int], ...] = ()
    tunnels: tuple[tuple[int, tuple[str, ...]], ...] = ()
    forwards: tuple[tuple[str, str, int], ...] = ()


@dataclass(frozen=True, slots=True)
class Network:
    """`local` is the network of a node's address, `nodes` the addresses of all nodes, `corosync` its UDP ports and
    `links` the nodes' addresses on corosync's links. On its `nat_bridges` it serves DHCP and DNS to guests.
    `transfer` are the networks for migration and replication, and `ceph` those of the deployed Ceph cluster."""

    local: str
    nodes: tuple[str, ...]
    port: int
    corosync: str
    has_witness: bool = False
    links: tuple[str, ...] = ()
    nat_bridges: tuple[str, ...] = ()
    transfer: tuple[str, ...] = ()
    vnets: VnetTraffic = VnetTraffic()
    ceph: tuple[str, ...] = ()


def is_on(cluster: FirewallFile, now_s: float) -> bool:
    enable = int(options_of(cluster, "cluster")["enable"])
    return enable == 1 or (enable > 1 and now_s - enable < TIMED_S)


class Filters:
    """The filters of one node, whose `host.fw` is `own`. An empty list of steps filters nothing."""

    def __init__(self, cluster: FirewallFile, own: FirewallFile, network: Network, services: Mapping[str, int]) -> None:
        self._cluster, self._own, self._network = cluster, own, network
        self.vnets = network.vnets.names
        self._names = Names(cluster, network.local)
        self._context = Context("cluster", self._names, cluster.groups, services)
        self.options = options_of(cluster, "cluster") | options_of(own, "node")
        self._groups: dict[tuple[str, str], list[Step]] = {}

    def context(self, level: str, file: FirewallFile) -> Context:
        names = Names(file, outer=self._names) if level == "guest" else self._names
        return self._context._replace(level=level, names=names)

    def of_node(self, way: str, *, on_trial: bool = False) -> list[Step]:
        """`way` is in, out or forward. With `on_trial`, the rules also apply to established connections to the web
        port, so that a browser cannot confirm a change that locks it out."""
        if self.options["enable"] != "1":
            return []
        first = [] if way == "forward" else [*self._cluster_traffic(way)]
        first += self._connections(self._network.port if on_trial and way == "in" else 0)
        if way != "forward":
            first += [Step(_NEIGHBOURS, "ACCEPT", ALWAYS)] * (self.options["ndp"] == "1")
            first += [*(self._bad_sources() if way == "in" else ()), Step(service("igmp"), "ACCEPT", ALWAYS)]
            first += self._ceph(way)
        return [
            *first,
            *self._rules(self._own.rules, way, "node", self._context),
            *self._rules(self._cluster.rules, way, "datacenter", self._context),
            *self._administration(way),
            *self._between_nodes(way),
            *self._nat_services(way),
            *_policy(self.options, way),
        ]

    def of_guest(self, file: FirewallFile, nics: tuple[Nic, ...], way: str) -> list[Step]:
        """The steps for all of a guest's filtered NICs. An `iface` is a NIC's key."""
        options, context = options_of(file, "guest"), self.context("guest", file)
        if options["enable"] != "1" or not any(each.filtered for each in nics):
            return []
        ports = [each if way == "in" else each[::-1] for each in (("68", "67"), ("546", "547"))]
        steps = [*self._connections(), *self._bad_sources()] if way == "in" else []
        steps += [
            Step(service("udp", *each), "ACCEPT", Message("DHCP is allowed."))
            for each in ports
            if options["dhcp"] == "1"
        ]
        if way == "out":
            if options["radv"] != "1":
                why = Message("Router advertisements are disabled for the guest.")
                steps.append(Step(service("icmpv6", "134,137"), "DROP", why))
            for nic in nics:
                if nic.filtered and (own := self.own_addresses(file, nic)) is not None:
                    why = Message("The source address does not belong to the NIC.")
                    steps.append(Step(Match(iface=nic.key, not_from=own), "DROP", why))
            steps += self._connections()
        steps += [Step(_NEIGHBOURS, "ACCEPT", ALWAYS)] * (options["ndp"] == "1")
        return [*steps, *self._rules(file.rules, way, "guest", context), *_policy(options, way)]

    def own_addresses(self, file: FirewallFile, nic: Nic) -> Addresses | None:
        """The allowed source addresses, or None for any. 0.0.0.0 and :: are needed to obtain an address."""
        if (name := f"ipfilter-{nic.key}") not in file.sets and options_of(file, "guest")["ipfilter"] != "1":
            return None
        given = written(",".join(("0.0.0.0", "::", nic.link_local, *nic.addresses)))
        return united(self.context("guest", file).names.own_set(name), given)

    def _cluster_traffic(self, way: str) -> Iterator[Step]:
        """corosync's ports accept the nodes' link addresses, and may send anywhere.

        corosync and the join check both send from the port that they listen on. So a peer that is not listed here yet
        (a joining node, a new link, a link given by name) passes as a tracked connection once this node contacts it."""
        network, nodes = self._network, written(",".join(self._network.nodes))
        yield Step(Match(iface="lo"), "ACCEPT", Message("Loopback traffic is always allowed."))
        links = written(",".join(network.links)) if way == "in" else None
        yield Step(service("udp", network.corosync)._replace(source=links), "ACCEPT", CLUSTER_PORTS)
        yield Step(_of_others(service("tcp", str(network.port)), nodes, way), "ACCEPT", CLUSTER_PORTS)
        if network.has_witness and way == "out":
            yield Step(service("tcp", WITNESS_PORTS), "ACCEPT", CLUSTER_PORTS)

    def _ceph(self, way: str) -> Iterator[Step]:
        """Before the rules: a final DROP rule would pass its trial, and block all disks at Ceph's next reconnection."""
        if networks := self._network.ceph:
            match = _of_others(service("tcp", CEPH_PORTS), written(",".join(networks)), way)
            yield Step(match, "ACCEPT", Message("Ceph's ports are open on Ceph's networks."))

    def _connections(self, but_port: int = 0) -> Iterator[Step]:
        yield Step(Match(state="known", not_to_port=but_port), "ACCEPT", "")
        if self.options["nf_conntrack_allow_invalid"] != "1":
            yield Step(Match(state="invalid"), "DROP", "")

    def _bad_sources(self) -> Iterator[Step]:
        yield Step(
            Match(source=self._names.own_set("blacklist")), "DROP", Message("The source is in the IP set blacklist.")
        )
        if self.options["nosmurfs"] == "1":
            yield Step(Match(source=_NO_SENDERS), "DROP", Message("The source address is invalid."))

    def _administration(self, way: str) -> Iterator[Step]:
        if way != "forward":
            ports = f"{self._network.port},{ADMIN_PORTS}" + f",{TRANSFER_PORTS}" * (way == "in")
            clients = self._names.own_set("management")
            why = Message("This port is open to the local network and the IP set management.")
            yield Step(_of_others(service("tcp", ports), clients, way), "ACCEPT", why)
            if way == "out":  # a connection from before the firewall was enabled is not tracked yet
                yield Step(_of_others(service("tcp", sport=str(self._network.port)), clients, way), "ACCEPT", why)

    def _between_nodes(self, way: str) -> Iterator[Step]:
        """Migration, replication, network tests and VXLAN. Unlike the cluster ports, a rule can block them."""
        if way == "forward":
            return
        network = self._network
        others = written(",".join((*network.nodes, *network.transfer)))
        for match in (service("tcp", f"{network.port},{QEMU_PORTS},{TRANSFER_PORTS}"), *_PINGS):
            why = Message("Migration, replication and ping are allowed between the nodes.")
            yield Step(_of_others(match, others, way), "ACCEPT", why)
        for match in _PINGS if network.ceph else ():
            why = Message("Ping is allowed on Ceph's networks.")
            yield Step(_of_others(match, written(",".join(network.ceph)), way), "ACCEPT", why)
        for port, peers in network.vnets.tunnels:
            match = _of_others(service("udp", str(port)), written(",".join(peers)), way)
            yield Step(match, "ACCEPT", Message("VXLAN is allowed between the zone's peers."))

    def _nat_services(self, way: str) -> Iterator[Step]:
        """DHCP replies need a rule of their own: they are not tracked as answers to a broadcast."""
        network = self._network
        if way == "forward":
            for protocol, address, port in network.vnets.forwards:
                match = service(protocol, str(port))._replace(dest=written(address))
                yield Step(match, "ACCEPT", Message("Port forwards are allowed."))
            return
        for bridge, dns_port in (*((each, 53) for each in network.nat_bridges), *network.vnets.served):
            requests = (service("udp", f"{dns_port},67,547"), service("tcp", str(dns_port)))
            for match in requests if way == "in" else _DHCP_REPLIES:
                yield Step(
                    match._replace(iface=bridge), "ACCEPT", Message("The node serves DHCP and DNS on its NAT bridges.")
                )

    def _rules(self, rules: list[Row], way: str, owner: str, context: Context) -> Iterator[Step]:
        entered = set()
        for position, rule in enumerate(rules):
            if rule["enable"] != "1" or rule["type"] not in (way, "group"):
                continue
            try:
                found = matches(rule, context)
            except InvalidInput:
                continue  # shown at the rule
            why, log = _matched(position, owner, context), rule.get("log", "nolog").lower()
            yield from (Step(each, rule["action"], why, rule, log) for each in found)
            name, iface = rule["action"].lower(), rule.get("iface", "")
            if rule["type"] == "group" and (name, iface) not in entered:
                entered.add((name, iface))
                yield from (each._replace(match=each.match._replace(iface=iface)) for each in self._group(name, way))

    def _group(self, name: str, way: str) -> list[Step]:
        if (name, way) not in self._groups:
            rules, context = self._cluster.groups[name].rows, self._context._replace(level="group")
            self._groups[name, way] = [*self._rules(rules, way, name, context)]
        return self._groups[name, way]


def _matched(position: int, owner: str, context: Context) -> str:
    if context.level == "group":
        return Message("Matches rule {position} of the security group {name}.", position=position, name=owner)
    if owner == "node":
        return Message("Matches rule {position} of the node.", position=position)
    if owner == "guest":
        return Message("Matches rule {position} of the guest.", position=position)
    return Message("Matches rule {position} of the datacenter.", position=position)


def _of_others(match: Match, others: Addresses, way: str) -> Match:
    return match._replace(source=others) if way == "in" else match._replace(dest=others)


def _policy(options: Row, way: str) -> Iterator[Step]:
    policy, log = options[f"policy_{way}"], options[f"log_level_{way}"]
    why = Message("No rule matches, so the policy applies.")
    if policy != "ACCEPT":
        yield from (Step(each, "ACCEPT", ALWAYS) for each in _ERRORS)
        if policy == "REJECT" or log != "nolog":
            yield from (Step(each, "DROP", why) for each in _NOISE)
    yield Step(Match(), policy, why, log=log if policy != "ACCEPT" else "nolog")
