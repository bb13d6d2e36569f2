"""Applies changes under ifupdown.

ifupdown cannot reload, and `ifdown` interrupts guests, so links, static addresses and routes are changed with ip(8).
ifup runs only on a file in /run, to start the DHCP client and the scripts in if-up.d.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from msgspec.structs import replace

from cluster.netconfig import generated, kernel, tools, topology
from cluster.netconfig.direct import converge, target
from cluster.netconfig.direct.target import Target, Wanted
from cluster.netconfig.ifupdown import addresses, clients, config, dhcp, editor
from cluster.netconfig.ifupdown.syntax import Document
from cluster.netconfig.kernel import FAMILIES
from cluster.netconfig.manager import Files
from cluster.network.host.model import Addressing, Change, Interface, Layout

INTERFACES = Path("/etc/network/interfaces")
RUN = Path("/run/quire/ifupdown")  # not the scratch directory: ifup may still be waiting for a lease when that is gone


class Ifupdown:
    def __init__(self) -> None:
        self.name = "ifupdown2" if _is_ifupdown2() else "ifupdown"

    async def is_in_use(self) -> bool:
        if not (tools.find("ifup") and INTERFACES.is_file()):
            return False
        document = _document()
        return any(document.starts(name) for name in document.stanzas() if name != "lo")

    async def read(self, kernel: Mapping[str, Interface]) -> dict[str, Interface]:
        return config.read(_document(), kernel)

    async def files(self, change: Change) -> Files:
        target.check(change, await kernel.state())
        for name in _restarted(change) & change.after.keys():
            for family in FAMILIES:
                if topology.addressing(change.after[name], family).method == "dhcp":
                    dhcp.check(name, family, change.after[name].addresses_from, native=_is_ifupdown2())
        document = _document()
        editor.edit(document, change)
        generated.check(document.changed())
        return document.changed()

    async def activate(self, change: Change, scratch: Path) -> None:
        document, state = _document(), await kernel.state()
        editor.edit(document, change)
        clients.record_leases(state, _restarted(change), scratch)
        wanted = converge.prepare(change, state, scratch)
        await _stop_clients(change.before, _restarted(change))
        for name, source in converge.takeovers(change).items():
            dhcp.copy_leases(source, name)
        await converge.converge(wanted, converge.takeovers(change))
        await _start(change.after, _restarted(change), document, wanted)

    async def deactivate(self, change: Change, scratch: Path) -> None:
        if not (wanted := converge.recorded(scratch)):
            return
        for layout in (change.after, change.before):
            await _stop_clients(layout, _restarted(change))
        try:
            await converge.converge(wanted, persevere=True)
        finally:
            try:
                await _start(change.before, _restarted(change), _document(), wanted)
            finally:
                await clients.restore_leases(scratch)

    async def settle(self, change: Change, scratch: Path) -> None:
        """Update ifupdown's record of the configured interfaces, which `ifdown` relies on."""
        await _mark("ifdown", change.before.keys() - change.after.keys())
        running = {name for name, each in (await kernel.read()).items() if each.autostart}
        names = topology.affected(change) | topology.below(change.after, change.names)
        await _mark("ifup", running & names & _document().stanzas().keys())

    async def reload(self, change: Change) -> None:
        """Remove what the change affects, and let ifup configure it from the files."""
        document, layout = _document(), await kernel.read()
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
        aliases = [each.label for name in names for each in document.active(name) if each.is_alias]
        await _mark("ifdown", [*names, *aliases])
        if started := [name for name in topology.bottom_up(change.before, names) if document.starts(name)]:
            started += [] if document.native else aliases
            await tools.start("quire-ifup", [str(tools.find("ifup")), *started], clients.UNIT)


def _document() -> Document:
    return Document(INTERFACES, native=_is_ifupdown2())


def _is_ifupdown2() -> bool:
    """Its ifup is a chain of links that ends in /usr/share/ifupdown2."""
    ifup = tools.find("ifup")
    return ifup is not None and "ifupdown2" in ifup.resolve().parts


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


async def _start(layout: Layout, names: Iterable[str], document: Document, wanted: Target) -> None:
    """Raises Unavailable if a DHCP client fails. `dhcp.stop` recognizes the scripts by their names."""
    (RUN / "state").mkdir(parents=True, exist_ok=True)
    leasing = {}
    for name in names:
        link, path = wanted.get(name), RUN / f"{name}.interfaces"
        if link is None or not link.link.autostart or not document.named(name):
            continue
        families = {family: topology.addressing(layout.get(name), family) for family in FAMILIES}
        with_dhcp = [each for each in FAMILIES if families[each].method == "dhcp"]
        if document.native:
            for family in with_dhcp:
                script = Path(f"{path}.{family}.sh")
                await clients.start(script, dhcp.dhclient(name, family), _routes(link, family, families[family]))
                leasing[script] = name
        elif stanzas := "".join(_stanza(link, *each, document) for each in families.items()):
            path.write_text(stanzas, errors="surrogateescape")
            ifup = [str(tools.find("ifup")), "--force", f"--state-dir={RUN / 'state'}", f"--interfaces={path}", name]
            await clients.start(script := Path(f"{path}.sh"), ifup)
            leasing |= {script: name} if with_dhcp else {}
    await clients.check(leasing)


def _routes(wanted: Wanted, family: str, addressing: Addressing) -> list[str]:
    """The commands for the routes that need the lease."""
    routes = (each for each in wanted.routes if each.family == family and (addressing.gateway or not each.is_default))
    return [f"ip {each.command('replace', wanted.link.name)} || true" for each in routes]


def _stanza(wanted: Wanted, family: str, addressing: Addressing, document: Document) -> str:
    """Without static addresses, which are set already, and without hooks, which need not be idempotent."""
    if addressing.method == "manual":
        return ""
    name, method = wanted.link.name, "manual" if addressing.method == "static" else addressing.method
    lines = [f"iface {name} {family} {method}\n"]
    options = (line for each in document.active(name) if each.family == family for line in each.options)
    lines += dict.fromkeys(line.text for line in options if addresses.OF_FAMILY.fullmatch(line.key))
    if method != "manual":
        lines += [f"\tup {each}\n" for each in _routes(wanted, family, addressing)]
    return "".join(lines)


async def _mark(program: str, names: Iterable[str]) -> None:
    """Run ifup or ifdown on stanzas that configure nothing."""
    if (names := sorted(names)) and not _is_ifupdown2():
        RUN.mkdir(parents=True, exist_ok=True)
        (path := RUN / "empty").write_text("".join(f"iface {name} inet manual\n" for name in names))
        await tools.attempt(program, "--no-scripts", "--ignore-errors", f"--interfaces={path}", *names)
