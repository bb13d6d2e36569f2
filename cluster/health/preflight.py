"""What observations mean for nodes that are to become, or are, one cluster; a look that finds all well says so too.

Pure: facts and ways (`survey.py`) in, findings out, each with why it matters. Who observes is not known here; what
stands against create and join in this node's own state (membership, store, key) is
`cluster/membership/preflight/local.py`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from cluster.formats.networks import is_in_network
from cluster.health.advisories import about_engine_fixes
from cluster.health.findings import WHY, Finding, Severity, finding
from cluster.health.survey import UDP_PORT, UDP_PORTS, UNKNOWN, Listed, NodeFacts, Wanted, Way
from cluster.message import Message

ROUND_TRIP_WARNING_MS, ROUND_TRIP_ERROR_MS = 5.0, 20.0
LOSS_ERROR = 0.2
CLOCK_WARNING_S, CLOCK_ERROR_S = 2.0, 30.0  # tickets forgive five minutes, people and logs do not
MTU_LEAST = 1280
SPACE_WARNING_BYTES, SPACE_ERROR_BYTES = 1 << 30, 64 << 20
NAMED_MAX = 4
# A bond of these sends one conversation over several cards, or moves it when it likes: packets come out of order.
BONDS_UNFIT = ("balance-rr", "broadcast", "balance-tlb", "balance-alb")


# --- the ways between nodes -------------------------------------------------------------------------------------------


def about_ways(ways: Sequence[Way]) -> list[Finding]:
    """UDP and TCP both ways, round-trip time, loss, and the size of packets."""
    return [
        *_passing(ways, "udp", f"UDP {UDP_PORT} to {UDP_PORT + UDP_PORTS - 1}"),
        *_passing(ways, "tcp", "TCP"),
        *_round_trips(ways),
        *_losses(ways),
        *_sizes(ways),
    ]


def _passing(ways: Iterable[Way], protocol: str, what: str) -> list[Finding]:
    looked_at = [way for way in ways if way.protocol == protocol]
    known = [way for way in looked_at if way.passed is not None]
    if looked_at and not known:
        return [finding(protocol, "info", f"{what} could not be tested.")]
    advice = Message("Open the port in all firewalls on the path, and check the addresses of both nodes.")
    blocked = [way for way in known if not way.passed]
    found = [
        finding(protocol, "error", f"{protocol.upper()} port {way.port} of {way.target} cannot be reached from "
                f"{way.source}{_where(way)}.", way.target, advice)
        for way in blocked[:NAMED_MAX]
    ]  # fmt: skip
    if len(blocked) > NAMED_MAX:
        found.append(
            finding(
                protocol,
                "error",
                Message("{count} more connections are blocked.", count=len(blocked) - NAMED_MAX),
                "",
                advice,
            )
        )
    if known and not blocked:
        where = "on every link" if protocol == "udp" else "between all nodes"
        found.append(finding(protocol, "ok", f"{what} is open in both directions {where}."))
    return found


def _where(way: Way) -> str:
    return f" at {way.address}" if way.address else f" on link {way.link}"


def _round_trips(ways: Iterable[Way]) -> list[Finding]:
    measured = [(way.round_trip_ms, way) for way in ways if way.protocol == "udp" and way.round_trip_ms is not None]
    measured = measured or [(way.round_trip_ms, way) for way in ways if way.round_trip_ms is not None]
    if not measured:
        return []
    longest_ms, way = max(measured, key=lambda one: one[0])
    between = f"{longest_ms:.1f} ms between {way.source} and {way.target}{_where(way)}"
    if longest_ms <= ROUND_TRIP_WARNING_MS:
        return [finding("round-trip", "ok", f"The highest latency is {between}.")]
    severity: Severity = "error" if longest_ms > ROUND_TRIP_ERROR_MS else "warning"
    return [
        finding(
            "round-trip",
            severity,
            f"Latency is {between}; corosync needs less than {ROUND_TRIP_WARNING_MS:g} ms.",
            way.target,
            Message("Use a faster or less busy network for this link."),
        )
    ]


def _losses(ways: Iterable[Way]) -> list[Finding]:
    measured = [(way.loss, way) for way in ways if way.loss is not None]
    if not measured:
        return []
    most, way = max(measured, key=lambda one: one[0])
    if most <= 0:
        return [finding("loss", "ok", Message("No packet loss."))]
    sentence = f"{most:.0%} of the packets between {way.source} and {way.target} were lost on link {way.link}."
    severity: Severity = "error" if most >= LOSS_ERROR else "warning"
    return [finding("loss", severity, sentence, way.target, Message("Check the cables, switches and network load."))]


def _sizes(ways: Iterable[Way]) -> list[Finding]:
    measured = [way for way in ways if way.size_passed is not None]
    stuck = [way for way in measured if not way.size_passed]
    if measured and not stuck:
        least = min(way.size for way in measured)
        return [finding("mtu", "ok", Message("Packets of {least} bytes pass unfragmented on every link.", least=least))]
    return [
        finding(
            "mtu",
            "error",
            Message(
                "Packets of {size} bytes are dropped between {source} and {target} on link {link}, but smaller ones "
                "pass.",
                size=way.size,
                source=way.source,
                target=way.target,
                link=way.link,
            ),
            way.target,
            Message("Set the same MTU on both nodes and all switches between them."),
        )
        for way in stuck[:NAMED_MAX]
    ]


# --- nodes compared ---------------------------------------------------------------------------------------------------


def about_mtus(nodes: Sequence[NodeFacts]) -> list[Finding]:
    """What the interfaces are set to, link by link; `about_ways` says what passes."""
    found = []
    for number in sorted({link.number for node in nodes for link in node.links}):
        said = {node.name: link.mtu for node in nodes for link in node.links if link.number == number and link.mtu}
        small = [name for name, mtu in said.items() if mtu < MTU_LEAST]
        if small:
            sentence = Message(
                "The MTU of {small} on link {number} is {said}; corosync needs {mtu_least}.",
                small=small[0],
                number=number,
                said=said[small[0]],
                mtu_least=MTU_LEAST,
            )
            found.append(finding("mtu", "error", sentence, small[0], Message("Increase the MTU.")))
        elif len(set(said.values())) > 1:
            listed = ", ".join(f"{name} {mtu}" for name, mtu in sorted(said.items()))
            advice = Message("Set the same MTU on all nodes; the smallest value applies.")
            found.append(
                finding(
                    "mtu",
                    "warning",
                    Message("The MTU on link {number} differs: {listed}.", number=number, listed=listed),
                    "",
                    advice,
                )
            )
    return found


def about_clocks(apart_s: Sequence[tuple[str, float]]) -> list[Finding]:
    """Nodes and how far ahead of this node's clock theirs are."""
    if not apart_s:
        return []
    found = [
        finding(
            "clock",
            "error" if abs(seconds) > CLOCK_ERROR_S else "warning",
            f"The clock of {name} is {abs(seconds):.1f} s {'ahead of' if seconds > 0 else 'behind'} this node's.",
            name,
            Message("Use the same NTP servers on both nodes."),
        )
        for name, seconds in apart_s
        if abs(seconds) > CLOCK_WARNING_S
    ]
    most = max(abs(seconds) for _, seconds in apart_s)
    return found or [finding("clock", "ok", Message("The clocks agree within {most} s.", most=f"{max(most, 0.1):.1f}"))]


def about_time_source(node: NodeFacts) -> list[Finding]:
    if node.synchronised:
        by = f" by {node.time_source}" if node.time_source else ""
        return [finding("time-source", "ok", f"The clock of {node.name} is synchronized{by}.", node.name)]
    if node.time_source:
        sentence = Message(
            "{time_source} is running on {name}, but the clock is not synchronized yet.",
            time_source=node.time_source,
            name=node.name,
        )
        return [
            finding("time-source", "warning", sentence, node.name, Message("Check that the NTP servers are reachable."))
        ]
    sentence = Message("No time service is running on {name}.", name=node.name)
    return [
        finding("time-source", "warning", sentence, node.name, Message("Install chrony or enable systemd-timesyncd."))
    ]


def about_names(nodes: Sequence[NodeFacts]) -> list[Finding]:
    """Every name that anybody asked for, as all resolve it. Who does not know a name contradicts nobody."""
    found, names = [], {name for node in nodes for name in node.resolves}
    for name in sorted(names):
        said = {node.name: frozenset(node.resolves.get(name, ())) for node in nodes}
        known = {who: addresses for who, addresses in said.items() if addresses}
        loops = [who for who, addresses in known.items() if who != name and all(map(_is_loopback, addresses))]
        if known and not frozenset.intersection(*known.values()):
            listed = "; ".join(f"{', '.join(sorted(addresses))} on {who}" for who, addresses in sorted(known.items()))
            found.append(
                finding(
                    "names",
                    "warning",
                    Message("{name} resolves to {listed}.", name=name, listed=listed),
                    name,
                    Message("Use the same address in /etc/hosts on all nodes, or in DNS."),
                )
            )
        elif loops and len(known) > len(loops):
            found.append(
                finding(
                    "names",
                    "warning",
                    Message("{name} resolves to a loopback address on {loops}.", name=name, loops=loops[0]),
                    loops[0],
                    Message("Remove that line from /etc/hosts."),
                )
            )
    return found or (
        [finding("names", "ok", Message("Host names resolve consistently on all nodes."))] if names else []
    )


def _is_loopback(address: str) -> bool:
    return address.startswith("127.") or address == "::1"


def about_networks(own: Mapping[int, str], networks: Mapping[str, str], members: Sequence[Listed]) -> list[Finding]:
    """This node's address on each link, in its network (`networks`: address → 10.0.0.1/24), and the members' there.
    Host names are passed over."""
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
            found.append(Finding("networks", "warning", sentence, why=WHY["networks"], advice=advice,
                                 fix="choose-address"))  # fmt: skip
    return found or [finding("networks", "ok", Message("All links are in the same subnets as the cluster's."))]


def about_uniqueness(wanted: Wanted, members: Sequence[Listed]) -> list[Finding]:
    same_name = next((member.name for member in members if member.name.lower() == wanted.name.lower()), "")
    others = [member for member in members if member.name != wanted.name]
    taken = [
        (address, member.name)
        for address in wanted.addresses.values() for member in others if address in member.addresses.values()
    ]  # fmt: skip
    same_id = [member.name for member in others if wanted.node_id is not None and member.node_id == wanted.node_id]
    found = [
        finding(
            "unique-name",
            "error",
            Message("The cluster already has a node named {same_name}.", same_name=same_name),
            wanted.name,
            Message("If this host was reinstalled, remove the old node first; otherwise rename this node."),
        )
        if same_name
        else finding("unique-name", "ok", Message("No other node is named {name}.", name=wanted.name))
    ]
    found += [
        Finding(
            "unique-address",
            "error",
            Message("{address} is already used by {name}.", address=address, name=name),
            True,
            name,
            WHY["unique-address"],
            Message("Choose another address."),
            "choose-address",
        )
        for address, name in taken
    ] or [finding("unique-address", "ok", Message("No other node has these addresses."))]
    if same_id:
        return [
            *found,
            finding(
                "unique-id",
                "error",
                Message("Node ID {node_id} is already used by {same_id}.", node_id=wanted.node_id, same_id=same_id[0]),
                same_id[0],
                Message("Omit the ID to use the next free one."),
            ),
        ]
    sentence = (
        Message("Node ID {node_id} is free.", node_id=wanted.node_id)
        if wanted.node_id
        else Message("The node ID is assigned automatically.")
    )
    return [*found, finding("unique-id", "ok", sentence)]


def about_versions(nodes: Sequence[NodeFacts]) -> list[Finding]:
    found = _one_value("version", "Quire", {node.name: node.version for node in nodes}, "warning")
    engines = {node.name: node.corosync for node in nodes if node.corosync}
    if not engines:
        return found
    families = {version.partition(".")[0] for version in engines.values()}
    found += _one_value("engine-version", "corosync", engines, "error" if len(families) > 1 else "info")
    return found + about_engine_fixes(nodes)


def _one_value(code: str, what: str, said: dict[str, str], severity: Severity) -> list[Finding]:
    values = sorted(set(said.values()))
    if len(values) == 1:
        return [finding(code, "ok", f"{what} {values[0]} {'on all nodes' if len(said) > 1 else 'on this node'}.")]
    listed = ", ".join(f"{value or 'none'} on {name}" for name, value in sorted(said.items()))
    return [
        finding(
            code,
            severity,
            Message("Mixed {what} versions: {listed}.", what=what, listed=listed),
            "",
            Message("Upgrade the older nodes."),
        )
    ]


def about_processors(nodes: Sequence[NodeFacts]) -> list[Finding]:
    vendors = {node.name: node.cpu_vendor for node in nodes if node.cpu_vendor != UNKNOWN}
    models = {node.name: node.cpu_model for node in nodes if node.cpu_model != UNKNOWN}
    if len(set(vendors.values())) > 1:
        listed = ", ".join(f"{vendor} on {name}" for name, vendor in sorted(vendors.items()))
        return [
            finding(
                "cpu",
                "warning",
                Message("Mixed CPU vendors: {listed}.", listed=listed),
                "",
                Message("Do not live-migrate VMs between these nodes."),
            )
        ]
    if len(set(models.values())) > 1:
        listed = ", ".join(f"{model} on {name}" for name, model in sorted(models.items()))
        return [
            finding(
                "cpu",
                "info",
                Message("Mixed CPU models: {listed}.", listed=listed),
                "",
                Message("For live migration, use a CPU type that all nodes support."),
            )
        ]
    model = next(iter(models.values()), "unknown")
    said = (
        Message("All nodes have the CPU model {model}.", model=model)
        if len(models) > 1
        else Message("The CPU model is {model}.", model=model)
    )
    return [finding("cpu", "ok", said)]


# --- a node by itself -------------------------------------------------------------------------------------------------


def about_space(node: NodeFacts) -> list[Finding]:
    free = Message(
        "{name} has {free_bytes} MiB free for the configuration store", name=node.name, free_bytes=node.free_bytes >> 20
    )
    if node.free_bytes < SPACE_ERROR_BYTES:
        return [finding("space", "error", f"{free}.", node.name, Message("Free up disk space first."))]
    if node.free_bytes < SPACE_WARNING_BYTES:
        return [finding("space", "warning", f"{free}, which is low.", node.name, Message("Free up disk space soon."))]
    return [finding("space", "ok", f"{free}.", node.name)]


def about_ssh(node: NodeFacts) -> list[Finding]:
    said = "is reachable" if node.ssh else "is not reachable"
    return [finding("ssh", "info", f"SSH {said} on {node.name}, port 22.", node.name)]


def about_shared_networks(node: NodeFacts) -> list[Finding]:
    advice = Message("Use a dedicated cluster network, or add a second link on another network.")
    found = [
        finding("shared-network", "warning", Message("Link {number} of {name}: {shared}", number=link.number, name=node.name, shared=link.shared), node.name, advice)
        for link in node.links if link.shared
    ]  # fmt: skip
    return found or [
        finding("shared-network", "ok", Message("No heavy traffic was found on the cluster networks."), node.name)
    ]


def about_bonds(node: NodeFacts) -> list[Finding]:
    found = []
    for link in node.links:
        if link.bond in BONDS_UNFIT:
            found.append(
                finding(
                    "bond",
                    "error",
                    Message(
                        "Link {number} of {name} uses a bond in mode {bond}, which corosync does not support.",
                        number=link.number,
                        name=node.name,
                        bond=link.bond,
                    ),
                    node.name,
                    Message("Use active-backup, or 802.3ad with a fast LACP rate."),
                )
            )
        elif link.bond == "802.3ad" and link.lacp == "slow":
            found.append(
                finding(
                    "bond",
                    "warning",
                    Message(
                        "Link {number} of {name} uses an 802.3ad bond with a slow LACP rate, so a port failure takes "
                        "90 s to detect.",
                        number=link.number,
                        name=node.name,
                    ),
                    node.name,
                    Message("Set bond-lacp-rate to fast on the node and the switch."),
                )
            )
    bonded = sorted({link.bond for link in node.links if link.bond})
    fit = (
        Message("The bond mode is supported ({names}).", names=", ".join(bonded))
        if bonded
        else Message("No link uses a bond.")
    )
    return found or [finding("bond", "ok", fit, node.name)]


def about_leftovers(paths: Sequence[str]) -> list[Finding]:
    if not paths:
        return [finding("leftovers", "ok", Message("No files from a previous cluster were found."))]
    return [
        Finding(
            "leftovers",
            "warning",
            Message("Files from a previous cluster were found: {names}.", names=", ".join(paths)),
            why=WHY["leftovers"],
            advice=Message("The cleanup moves them to a backup directory."),
            fix="remove-leftovers",
        )
    ]
