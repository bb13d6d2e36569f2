"""Evaluates the facts and connection tests of `survey.py`, including the checks that pass. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from cluster.formats.networks import is_in_network
from cluster.health.advisories import about_engine_fixes
from cluster.health.findings import Finding, Severity, finding
from cluster.health.survey import UDP_PORT, UDP_PORTS, UNKNOWN, Listed, NodeFacts, Wanted, Way
from cluster.message import Message, joined

ROUND_TRIP_WARNING_MS, ROUND_TRIP_ERROR_MS = 5.0, 20.0
LOSS_ERROR = 0.2
CLOCK_WARNING_S, CLOCK_ERROR_S = 2.0, 30.0  # tickets tolerate five minutes, but logs become misleading
MTU_LEAST = 1280
SPACE_WARNING_BYTES, SPACE_ERROR_BYTES = 1 << 30, 64 << 20
NAMED_MAX = 4
# These bond modes spread or move one flow across NICs, which reorders packets.
BONDS_UNFIT = ("balance-rr", "broadcast", "balance-tlb", "balance-alb")


def about_ways(ways: Sequence[Way]) -> list[Finding]:
    """Reachability, latency, loss and packet size."""
    return [
        *_passing(ways, "udp", Message("UDP {first} to {last}", first=UDP_PORT, last=UDP_PORT + UDP_PORTS - 1)),
        *_passing(ways, "tcp", "TCP"),
        *_round_trips(ways),
        *_losses(ways),
        *_sizes(ways),
    ]


def _passing(ways: Iterable[Way], protocol: str, ports: str) -> Iterator[Finding]:
    tried = [way for way in ways if way.protocol == protocol]
    tested = [way for way in tried if way.passed is not None]
    blocked = [way for way in tested if not way.passed]
    advice = Message("Open the port in all firewalls on the path, and check the addresses of both nodes.")
    for way in blocked[:NAMED_MAX]:
        port = Message("{protocol} port {port} of {node}", protocol=protocol.upper(), port=way.port, node=way.target)
        sentence = Message(
            "{port} cannot be reached from {source} {where}.", port=port, source=way.source, where=_where(way)
        )
        yield finding(protocol, "error", sentence, way.target, advice)
    if len(blocked) > NAMED_MAX:
        sentence = Message("{count} more connections are blocked.", count=len(blocked) - NAMED_MAX)
        yield finding(protocol, "error", sentence, advice=advice)
    elif tested and not blocked:
        where = Message("on every link") if protocol == "udp" else Message("between all nodes")
        yield finding(protocol, "ok", Message("{ports} is open in both directions {where}.", ports=ports, where=where))
    elif tried and not tested:
        yield finding(protocol, "info", Message("{ports} could not be tested.", ports=ports))


def _where(way: Way) -> str:
    return Message("at {address}", address=way.address) if way.address else Message("on link {link}", link=way.link)


def _path(way: Way) -> str:
    return Message("between {source} and {target} {where}", source=way.source, target=way.target, where=_where(way))


def _round_trips(ways: Iterable[Way]) -> list[Finding]:
    measured = [(way.round_trip_ms, way) for way in ways if way.protocol == "udp" and way.round_trip_ms is not None]
    measured = measured or [(way.round_trip_ms, way) for way in ways if way.round_trip_ms is not None]
    if not measured:
        return []
    longest_ms, way = max(measured, key=lambda one: one[0])
    path = _path(way)
    ms, limit = f"{longest_ms:.1f}", f"{ROUND_TRIP_WARNING_MS:g}"
    if longest_ms <= ROUND_TRIP_WARNING_MS:
        return [finding("round-trip", "ok", Message("The highest latency is {ms} ms {path}.", ms=ms, path=path))]
    severity: Severity = "error" if longest_ms > ROUND_TRIP_ERROR_MS else "warning"
    sentence = Message("Latency is {ms} ms {path}; corosync needs less than {limit} ms.", ms=ms, path=path, limit=limit)
    advice = Message("Use a faster or less busy network for this link.")
    return [finding("round-trip", severity, sentence, way.target, advice)]


def _losses(ways: Iterable[Way]) -> list[Finding]:
    measured = [(way.loss, way) for way in ways if way.loss is not None]
    if not measured:
        return []
    most, way = max(measured, key=lambda one: one[0])
    if most <= 0:
        return [finding("loss", "ok", Message("No packet loss."))]
    sentence = Message(
        "{share} of the packets between {source} and {target} were lost on link {link}.",
        share=f"{most:.0%}",
        source=way.source,
        target=way.target,
        link=way.link,
    )
    severity: Severity = "error" if most >= LOSS_ERROR else "warning"
    return [finding("loss", severity, sentence, way.target, Message("Check the cables, switches and network load."))]


def _sizes(ways: Iterable[Way]) -> list[Finding]:
    measured = [way for way in ways if way.size_passed is not None]
    stuck = [way for way in measured if not way.size_passed]
    if measured and not stuck:
        least = min(way.size for way in measured)
        return [finding("mtu", "ok", Message("Packets of {least} bytes pass unfragmented on every link.", least=least))]
    found, advice = [], Message("Set the same MTU on both nodes and all switches between them.")
    for way in stuck[:NAMED_MAX]:
        sentence = Message(
            "Packets of {size} bytes are dropped {path}, but smaller ones pass.", size=way.size, path=_path(way)
        )
        found.append(finding("mtu", "error", sentence, way.target, advice))
    return found


def about_mtus(nodes: Sequence[NodeFacts]) -> list[Finding]:
    """Compares the interface settings. `about_ways` reports what actually passes."""
    found = []
    for number in sorted({link.number for node in nodes for link in node.links}):
        mtus = {node.name: link.mtu for node in nodes for link in node.links if link.number == number and link.mtu}
        if name := next((name for name, mtu in mtus.items() if mtu < MTU_LEAST), ""):
            sentence = Message(
                "The MTU of {name} on link {number} is {mtu}; corosync needs {least}.",
                name=name,
                number=number,
                mtu=mtus[name],
                least=MTU_LEAST,
            )
            found.append(finding("mtu", "error", sentence, name, Message("Increase the MTU.")))
        elif len(set(mtus.values())) > 1:
            listed = ", ".join(f"{name} {mtu}" for name, mtu in sorted(mtus.items()))
            sentence = Message("The MTU on link {number} differs: {listed}.", number=number, listed=listed)
            advice = Message("Set the same MTU on all nodes; the smallest value applies.")
            found.append(finding("mtu", "warning", sentence, advice=advice))
    return found


def about_clocks(apart_s: Sequence[tuple[str, float]]) -> list[Finding]:
    """`apart_s` has node names, and how far their clocks are ahead of this node's."""
    if not apart_s:
        return []
    found, advice = [], Message("Use the same NTP servers on both nodes.")
    for name, ahead_s in apart_s:
        if abs(ahead_s) > CLOCK_WARNING_S:
            seconds = f"{abs(ahead_s):.1f}"
            ahead = Message("The clock of {name} is {seconds} s ahead of this node's.", name=name, seconds=seconds)
            behind = Message("The clock of {name} is {seconds} s behind this node's.", name=name, seconds=seconds)
            severity: Severity = "error" if abs(ahead_s) > CLOCK_ERROR_S else "warning"
            found.append(finding("clock", severity, ahead if ahead_s > 0 else behind, name, advice))
    most = max(abs(seconds) for _, seconds in apart_s)
    return found or [finding("clock", "ok", Message("The clocks agree within {most} s.", most=f"{max(most, 0.1):.1f}"))]


def about_time_source(node: NodeFacts) -> list[Finding]:
    name, service, advice = node.name, node.time_source, ""
    if node.synchronised and service:
        sentence = Message("The clock of {name} is synchronized by {service}.", name=name, service=service)
    elif node.synchronised:
        sentence = Message("The clock of {name} is synchronized.", name=name)
    elif service:
        sentence = Message(
            "{service} is running on {name}, but the clock is not synchronized yet.", service=service, name=name
        )
        advice = Message("Check that the NTP servers are reachable.")
    else:
        sentence = Message("No time service is running on {name}.", name=name)
        advice = Message("Install chrony or enable systemd-timesyncd.")
    return [finding("time-source", "ok" if node.synchronised else "warning", sentence, name, advice)]


def about_names(nodes: Sequence[NodeFacts]) -> list[Finding]:
    """A node that cannot resolve a name does not count as a conflict."""
    found, names = [], {name for node in nodes for name in node.resolves}
    for name in sorted(names):
        resolved = {node.name: frozenset(node.resolves.get(name, ())) for node in nodes}
        known = {who: addresses for who, addresses in resolved.items() if addresses}
        loops = [who for who, addresses in known.items() if who != name and all(map(_is_loopback, addresses))]
        if known and not frozenset.intersection(*known.values()):
            listed = _by_node({who: ", ".join(sorted(addresses)) for who, addresses in known.items()}, "; ")
            sentence = Message("{name} resolves to {listed}.", name=name, listed=listed)
            advice = Message("Use the same address in /etc/hosts on all nodes, or in DNS.")
            found.append(finding("names", "warning", sentence, name, advice))
        elif loops and len(known) > len(loops):
            sentence = Message("{name} resolves to a loopback address on {node}.", name=name, node=loops[0])
            found.append(finding("names", "warning", sentence, loops[0], Message("Remove that line from /etc/hosts.")))
    consistent = finding("names", "ok", Message("Host names resolve consistently on all nodes."))
    return found or ([consistent] if names else [])


def _by_node(values: Mapping[str, str], separator: str = ", ") -> str:
    pairs = sorted(values.items())
    return joined((Message("{value} on {node}", value=value or "none", node=node) for node, value in pairs), separator)


def _is_loopback(address: str) -> bool:
    return address.startswith("127.") or address == "::1"


def about_networks(own: Mapping[int, str], networks: Mapping[str, str], members: Sequence[Listed]) -> list[Finding]:
    """Whether the members' link addresses are in this node's networks. Host names are skipped."""
    found = []
    for number, address in sorted(own.items()):
        network = networks.get(address, "")
        away = [one for one in members if is_in_network(one.addresses.get(number, ""), network) is False]
        if away:
            sentence = Message(
                "Link {number}: {network} is not in the same subnet as {addresses} of {name}.",
                number=number,
                network=network,
                addresses=away[0].addresses[number],
                name=away[0].name,
            )
            advice = Message("Choose an address in the same subnet.")
            found.append(replace(finding("networks", "warning", sentence, advice=advice), fix="choose-address"))
    return found or [finding("networks", "ok", Message("All links are in the same subnets as the cluster's."))]


def about_uniqueness(wanted: Wanted, members: Sequence[Listed]) -> list[Finding]:
    others = [member for member in members if member.name != wanted.name]
    return [_unique_name(wanted.name, members), *_unique_addresses(wanted, others), _unique_id(wanted.node_id, others)]


def _unique_name(name: str, members: Sequence[Listed]) -> Finding:
    if same := next((member.name for member in members if member.name.lower() == name.lower()), ""):
        sentence = Message("The cluster already has a node named {name}.", name=same)
        advice = Message("If this host was reinstalled, replace the old node; otherwise rename this node.")
        return finding("unique-name", "error", sentence, name, advice)
    return finding("unique-name", "ok", Message("No other node is named {name}.", name=name))


def _unique_addresses(wanted: Wanted, others: Sequence[Listed]) -> list[Finding]:
    found = []
    for address in wanted.addresses.values():
        for name in (member.name for member in others if address in member.addresses.values()):
            sentence = Message("{address} is already used by {name}.", address=address, name=name)
            error = finding("unique-address", "error", sentence, name, Message("Choose another address."))
            found.append(replace(error, firm=True, fix="choose-address"))
    return found or [finding("unique-address", "ok", Message("No other node has these addresses."))]


def _unique_id(node_id: int | None, others: Sequence[Listed]) -> Finding:
    if not node_id:
        return finding("unique-id", "ok", Message("The node ID is assigned automatically."))
    if name := next((member.name for member in others if member.node_id == node_id), ""):
        sentence = Message("Node ID {node_id} is already used by {name}.", node_id=node_id, name=name)
        return finding("unique-id", "error", sentence, name, Message("Omit the ID to use the next free one."))
    return finding("unique-id", "ok", Message("Node ID {node_id} is free.", node_id=node_id))


def about_versions(nodes: Sequence[NodeFacts]) -> list[Finding]:
    found = _same_version("version", "Quire", {node.name: node.version for node in nodes}, "warning")
    engines = {node.name: node.corosync for node in nodes if node.corosync}
    if not engines:
        return found
    families = {version.partition(".")[0] for version in engines.values()}
    found += _same_version("engine-version", "corosync", engines, "error" if len(families) > 1 else "info")
    return found + about_engine_fixes(nodes)


def _same_version(code: str, program: str, versions: dict[str, str], severity: Severity) -> list[Finding]:
    if not versions:
        return []
    if len(set(versions.values())) != 1:
        sentence = Message("Mixed {program} versions: {listed}.", program=program, listed=_by_node(versions))
        return [finding(code, severity, sentence, advice=Message("Upgrade the older nodes."))]
    release = f"{program} {min(versions.values())}"
    if len(versions) > 1:
        return [finding(code, "ok", Message("{release} on all nodes.", release=release))]
    return [finding(code, "ok", Message("{release} on this node.", release=release))]


def about_processors(nodes: Sequence[NodeFacts]) -> list[Finding]:
    vendors = {node.name: node.cpu_vendor for node in nodes if node.cpu_vendor != UNKNOWN}
    models = {node.name: node.cpu_model for node in nodes if node.cpu_model != UNKNOWN}
    if len(set(vendors.values())) > 1:
        sentence = Message("Mixed CPU vendors: {listed}.", listed=_by_node(vendors))
        return [finding("cpu", "warning", sentence, advice=Message("Do not live-migrate VMs between these nodes."))]
    if len(set(models.values())) > 1:
        advice = Message("For live migration, use a CPU type that all nodes support.")
        return [finding("cpu", "info", Message("Mixed CPU models: {listed}.", listed=_by_node(models)), advice=advice)]
    model = next(iter(models.values()), "unknown")
    if len(models) > 1:
        return [finding("cpu", "ok", Message("All nodes have the CPU model {model}.", model=model))]
    return [finding("cpu", "ok", Message("The CPU model is {model}.", model=model))]


def about_node(node: NodeFacts) -> list[Finding]:
    """The checks that need only one node's facts."""
    found = [*about_time_source(node), *about_space(node), *about_shared_networks(node)]
    return [*found, *about_bonds(node), *about_mtus([node]), *about_ssh(node)]


def about_space(node: NodeFacts) -> list[Finding]:
    name, mib = node.name, node.free_bytes >> 20
    free = Message("{name} has {mib} MiB free for the configuration store.", name=name, mib=mib)
    if node.free_bytes < SPACE_ERROR_BYTES:
        return [finding("space", "error", free, name, Message("Free up disk space first."))]
    if node.free_bytes < SPACE_WARNING_BYTES:
        low = Message("{name} has {mib} MiB free for the configuration store, which is low.", name=name, mib=mib)
        return [finding("space", "warning", low, name, Message("Free up disk space soon."))]
    return [finding("space", "ok", free, name)]


def about_ssh(node: NodeFacts) -> list[Finding]:
    if node.ssh:
        return [finding("ssh", "info", Message("SSH is reachable on {name}, port 22.", name=node.name), node.name)]
    return [finding("ssh", "info", Message("SSH is not reachable on {name}, port 22.", name=node.name), node.name)]


def about_shared_networks(node: NodeFacts) -> list[Finding]:
    found, advice = [], Message("Use a dedicated cluster network, or add a second link on another network.")
    for link in (link for link in node.links if link.shared):
        sentence = Message("Link {number} of {name}: {shared}", number=link.number, name=node.name, shared=link.shared)
        found.append(finding("shared-network", "warning", sentence, node.name, advice))
    quiet = Message("No heavy traffic was found on the cluster networks.")
    return found or [finding("shared-network", "ok", quiet, node.name)]


def about_bonds(node: NodeFacts) -> list[Finding]:
    found = []
    for link in node.links:
        subject = Message("Link {number} of {name}", number=link.number, name=node.name)
        if link.bond in BONDS_UNFIT:
            sentence = Message(
                "{link} uses a bond in mode {bond}, which corosync does not support.", link=subject, bond=link.bond
            )
            advice = Message("Use active-backup, or 802.3ad with a fast LACP rate.")
            found.append(finding("bond", "error", sentence, node.name, advice))
        elif link.bond == "802.3ad" and link.lacp == "slow":
            sentence = Message(
                "{link} uses an 802.3ad bond with a slow LACP rate, so a port failure takes 90 s to detect.",
                link=subject,
            )
            advice = Message("Set bond-lacp-rate to fast on the node and the switch.")
            found.append(finding("bond", "warning", sentence, node.name, advice))
    modes = ", ".join(sorted({link.bond for link in node.links if link.bond}))
    ok = Message("The bond mode is supported ({names}).", names=modes) if modes else Message("No link uses a bond.")
    return found or [finding("bond", "ok", ok, node.name)]


def about_leftovers(paths: Sequence[str]) -> list[Finding]:
    if not paths:
        return [finding("leftovers", "ok", Message("No files from a previous cluster were found."))]
    sentence = Message("Files from a previous cluster were found: {names}.", names=", ".join(paths))
    advice = Message("The cleanup moves them to a backup directory.")
    return [replace(finding("leftovers", "warning", sentence, advice=advice), fix="remove-leftovers")]
