"""All checks of one host, and the comparison of the cluster's hosts."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping

from cluster.health.hosts.facts import HostFacts, Platform
from cluster.health.hosts.findings import HostFinding, note, passed, warning
from cluster.health.hosts.guest_support import check_guest_support
from cluster.health.hosts.raid import check_array
from cluster.health.hosts.zfs import check_arc
from cluster.message import Message

INSTALLER_ADDRESS = "127.0.1.1"  # Debian's installer assigns it to the name of a host that uses DHCP
EXAMPLE_ADDRESS = "192.0.2.1"


def check_host(facts: HostFacts) -> list[HostFinding]:
    skipped = Message("{name} runs no guests, so the guest checks were skipped.", name=facts.name)
    found = (
        check_guest_support(facts.name, facts.guests) if facts.guests else [note("host-checks", facts.name, skipped)]
    )
    if facts.guests and facts.arc:
        found.append(check_arc(facts.name, facts.arc))
    found += [check_array(facts.name, each) for each in facts.arrays]
    return [*found, _clock(facts), _host_name(facts)]


def check_simulated(name: str) -> list[HostFinding]:
    notice = note("host-checks", name, Message("{name} is simulated, so these results are examples.", name=name))
    return [notice, *check_host(HostFacts(name, EXAMPLE_ADDRESS, resolved=(EXAMPLE_ADDRESS,)))]


def compare_hosts(platforms: Mapping[str, Platform]) -> list[HostFinding]:
    """`platforms` is keyed by node name. A property that fewer than two nodes report is not compared."""
    found = []
    vendors = {name: each.cpu_vendor for name, each in platforms.items() if each.cpu_vendor}
    if len(set(vendors.values())) > 1:
        sentence = Message("The cluster has mixed CPU vendors: {vendors}.", vendors=_by_node(vendors))
        why = Message("Live migration between CPU vendors can crash the VM.")
        advice = Message(
            "Shut VMs down before migrating them between vendors, and keep HA guests on one vendor's nodes."
        )
        found.append(warning("cpu", "", sentence, why=why, advice=advice))
    elif len(vendors) > 1:
        sentence = Message("All checked nodes have the CPU vendor {vendor}.", vendor=min(vendors.values()))
        found.append(passed("cpu", "", sentence))
    # Point releases have the same machine types, so they migrate in both directions.
    versions = {name: ".".join(each.qemu.split(".")[:2]) for name, each in platforms.items() if each.qemu}
    if len(set(versions.values())) > 1:
        sentence = Message("The cluster has mixed QEMU versions: {versions}.", versions=_by_node(versions))
        why = Message("A running VM may not be able to migrate to a node with an older QEMU.")
        advice = Message("Upgrade the older nodes to the same Debian release and reboot them, one at a time.")
        found.append(warning("qemu-version", "", sentence, why=why, advice=advice))
    elif len(versions) > 1:
        sentence = Message("All checked nodes have QEMU {version}.", version=min(versions.values()))
        found.append(passed("qemu-version", "", sentence))
    return found


def _by_node(values: Mapping[str, str]) -> str:
    nodes: dict[str, list[str]] = {}
    for name, value in sorted(values.items()):
        nodes.setdefault(value, []).append(name)
    return ", ".join(f"{value} ({', '.join(names)})" for value, names in nodes.items())


def _clock(facts: HostFacts) -> HostFinding:
    name, service, command = facts.name, facts.time_service, ""
    if facts.synchronized:
        return passed("time-source", name, Message("The clock of {name} is synchronized.", name=name))
    if facts.synchronized is None:
        sentence = Message("The kernel of {name} does not report whether its clock is synchronized.", name=name)
        return note("time-source", name, sentence)
    if service:
        sentence = Message(
            "The clock of {name} is not synchronized, although {service} is running.", name=name, service=service
        )
        advice = Message(
            "After a boot, wait a few minutes. Otherwise check that the time servers are reachable (UDP port 123)."
        )
    else:
        sentence = Message("The clock of {name} is not synchronized: no time service is running.", name=name)
        if unit := facts.installed_time_unit:
            advice, command = Message("Enable and start {unit}.", unit=unit), f"systemctl enable --now {unit}"
        else:
            advice, command = Message("Install chrony with apt."), "apt install chrony"
    why = Message(
        "When clocks drift apart, nodes reject each other's tickets and scheduled jobs run at the wrong time."
    )
    return warning("time-source", name, sentence, why=why, advice=advice, command=command)


def _host_name(facts: HostFacts) -> HostFinding:
    name, address = facts.name, facts.address
    loopback = [each for each in facts.resolved if ipaddress.ip_address(each).is_loopback]
    if facts.resolved and not loopback:
        return passed("host-name", name, Message("The host name {name} resolves to a network address.", name=name))
    own = ipaddress.ip_address(address)
    is_reachable = not (own.is_loopback or own.is_unspecified)
    if loopback:
        sentence = Message(
            "The host name {name} resolves to the loopback address {loopback}.", name=name, loopback=loopback[0]
        )
    else:
        sentence = Message("The host name {name} does not resolve.", name=name)
    # Other loopback lines also define localhost, so only the installer's line can be rewritten as a whole.
    is_simple = is_reachable and loopback == [INSTALLER_ADDRESS] and INSTALLER_ADDRESS in facts.in_hosts_file
    return warning(
        "host-name",
        name,
        sentence,
        why=Message("Unless QUIRE_ADDRESS is set, the node uses the address of its default route, which may change."),
        advice=Message("In /etc/hosts, assign {name} only to {address}.", name=name, address=address)
        if is_reachable
        else Message("In /etc/hosts, assign {name} only to the node's network address.", name=name),
        command=rf"sed -i 's/^\s*127\.0\.1\.1\b/{address}/' /etc/hosts" if is_simple else "",
    )
