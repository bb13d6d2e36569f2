"""Applies changes under ifupdown.

ifupdown cannot reload, and `ifdown` interrupts guests, so links, static addresses and routes are changed with ip(8).
ifup runs only on a file in /run, to start the DHCP client and the scripts in if-up.d.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from msgspec.structs import replace

from cluster.netconfig import kernel, programs, topology
from cluster.netconfig.direct import converge, target
from cluster.netconfig.direct.target import Target, Wanted
from cluster.netconfig.ifupdown import config, dhcp
from cluster.netconfig.ifupdown.config import Entry
from cluster.netconfig.ifupdown.syntax import Document
from cluster.netconfig.kernel import FAMILIES
from cluster.netconfig.manager import Files
from cluster.network.host.model import Addressing, Change, Interface, Layout

INTERFACES = Path("/etc/network/interfaces")
RUN = Path("/run/quire/ifupdown")  # not the scratch directory: ifup may still be waiting for a lease when that is gone
# The unit lasts as long as the DHCP client, and is not stopped before the file systems that need the network.
_CLIENT_UNIT = ("ExitType=cgroup", "DefaultDependencies=no", "IgnoreOnIsolate=yes")


class Ifupdown:
    def __init__(self) -> None:
        self.name = "ifupdown2" if _is_ifupdown2() else "ifupdown"

    async def is_in_use(self) -> bool:
        if not (programs.find("ifup") and INTERFACES.is_file()):
            return False
        document = Document(INTERFACES)
        return any(document.starts(name) for name in document.stanzas() if name != "lo")

    async def read(self, kernel: Mapping[str, Interface]) -> dict[str, Interface]:
        return config.read(Document(INTERFACES), kernel)

    async def files(self, change: Change) -> Files:
        target.check(change, await kernel.state())
        for name in _restarted(change) & change.after.keys():
            for family in FAMILIES:
                if topology.addressing(change.after[name], family).method == "dhcp":
                    dhcp.check(name, family, change.after[name].addresses_from, native=_is_ifupdown2())
        document = Document(INTERFACES)
        config.edit(document, change, native=_is_ifupdown2())
        return document.changed()

    async def activate(self, change: Change, scratch: Path) -> None:
        entries = config.edit(Document(INTERFACES), change, native=_is_ifupdown2())
        wanted = converge.prepare(change, await kernel.state(), scratch)
        await _stop_clients(change.before, _restarted(change))
        for name, source in converge.takeovers(change).items():
            dhcp.copy_leases(source, name)
        await converge.converge(wanted, converge.takeovers(change))
        await _start(change.after, _restarted(change), entries, wanted)

    async def deactivate(self, change: Change, scratch: Path) -> None:
        if not (wanted := converge.recorded(scratch)):
            return
        for layout in (change.after, change.before):
            await _stop_clients(layout, _restarted(change))
        try:
            await converge.converge(wanted, persevere=True)
        finally:
            await _start(change.before, _restarted(change), config.entries(Document(INTERFACES)), wanted)

    async def settle(self, change: Change, scratch: Path) -> None:
        """Update ifupdown's record of the configured interfaces, which `ifdown` relies on."""
        await _mark("ifdown", change.before.keys() - change.after.keys())
        running = {name for name, each in (await kernel.read()).items() if each.autostart}
        names = topology.affected(change) | topology.below(change.after, change.names)
        await _mark("ifup", running & names & Document(INTERFACES).stanzas().keys())

    async def reload(self, change: Change) -> None:
        """Remove what the change affects, and let ifup configure it from the files."""
        document, layout = Document(INTERFACES), await kernel.read()
        names = topology.affected(change) & {*change.names, *document.stanzas()}
        for each in (change.after, change.before):
            await _stop_clients(each, names)
        bare: Target = {
            name: Wanted(replace(layout[name], mtu=kernel.DEFAULT_MTU if name in change.names else 0))
            if layout[name].type == "eth"
            else None
            for name in names & layout.keys()
        }
        await converge.converge(bare, persevere=True)
        await _mark("ifdown", names)
        if started := [name for name in topology.bottom_up(change.before, names) if document.starts(name)]:
            await programs.start("quire-ifup", [str(programs.find("ifup")), *started], _CLIENT_UNIT)


def _is_ifupdown2() -> bool:
    ifup = programs.find("ifup")
    return ifup is not None and ifup.resolve().name == "ifupdown2"


def _restarted(change: Change) -> set[str]:
    """The interfaces whose DHCP client and up scripts are run again. A link that is only reconfigured keeps them."""

    def setup(interface: Interface | None) -> object:
        if interface is None:
            return None
        families = [topology.addressing(interface, family) for family in FAMILIES]
        return [each.method for each in families], interface.vlan_parent, interface.vlan_id

    names = topology.reconfigured(change)
    started = {name for name in names & change.before.keys() if not change.before[name].ipv4.leased}
    started = {name for name in started if change.before[name].ipv4.method == "dhcp"}
    return started | {name for name in names if setup(change.before.get(name)) != setup(change.after.get(name))}


async def _stop_clients(layout: Layout, names: Iterable[str]) -> None:
    for name in names:
        if any(topology.addressing(layout.get(name), family).method in ("dhcp", "auto") for family in FAMILIES):
            await dhcp.stop(name, RUN / f"{name}.interfaces")


async def _start(layout: Layout, names: Iterable[str], entries: dict[str, Entry], wanted: Target) -> None:
    (RUN / "state").mkdir(parents=True, exist_ok=True)
    for name in names:
        link = wanted.get(name)
        if link is None or not link.link.autostart or name not in entries:
            continue
        families = {family: topology.addressing(layout.get(name), family) for family in FAMILIES}
        if _is_ifupdown2():
            for family in (each for each in FAMILIES if families[each].method == "dhcp"):
                await programs.start("quire-dhcp", dhcp.dhclient(name, family), _CLIENT_UNIT)
        elif stanzas := "".join(_stanza(link, *each, entries[name]) for each in families.items()):
            (path := RUN / f"{name}.interfaces").write_text(stanzas, errors="surrogateescape")
            ifup = [str(programs.find("ifup")), "--force", f"--state-dir={RUN / 'state'}", f"--interfaces={path}", name]
            await programs.start("quire-ifup", ifup, _CLIENT_UNIT)


def _stanza(wanted: Wanted, family: str, addressing: Addressing, entry: Entry) -> str:
    """Without static addresses, which are set already, and without hooks, which need not be idempotent."""
    if addressing.method == "manual":
        return ""
    name, method = wanted.link.name, "manual" if addressing.method == "static" else addressing.method
    lines = [f"iface {name} {family} {method}\n"]
    lines += [line.text for line in entry.families[family].options if not line.is_hook]
    if method != "manual":  # these routes need the lease
        routes = (
            each for each in wanted.routes if each.family == family and (addressing.gateway or not each.is_default)
        )
        lines += [f"\tup ip {each.command('replace', name)} || true\n" for each in routes]
    return "".join(lines)


async def _mark(program: str, names: Iterable[str]) -> None:
    """Run ifup or ifdown on stanzas that configure nothing."""
    if (names := sorted(names)) and not _is_ifupdown2():
        RUN.mkdir(parents=True, exist_ok=True)
        (path := RUN / "empty").write_text("".join(f"iface {name} inet manual\n" for name in names))
        await programs.attempt(program, "--no-scripts", "--ignore-errors", f"--interfaces={path}", *names)
