"""Applies changes through systemd-networkd."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.netconfig import file_io, iproute, kernel, tools
from cluster.netconfig.declarative import live, topology
from cluster.netconfig.manager import Files
from cluster.netconfig.networkd import files, plan, units
from cluster.network.host.model import Change, Interface

_TOUCHED = "networkd-interfaces"
_WAIT_ONLINE = Path("/etc/systemd/system/systemd-networkd-wait-online.service.d/50-quire.conf")
_WAIT_FOR_REQUIRED = b"""\
# Written by Quire. netplan waits for an address on the NICs that it knows, even if a bridge or bond has it now.
[Service]
ExecStart=
ExecStart=/usr/lib/systemd/systemd-networkd-wait-online
"""


class Networkd:
    name = plan.NAME

    async def is_in_use(self) -> bool:
        links = (int(path.name) for path in files.STATE.glob("links/[0-9]*"))
        if not (managed := {index for index in links if "NETWORK_FILE" in files.link_state(index)}):
            return False
        state = await kernel.state()
        nics = {state.links[name]["ifindex"] for name, each in kernel.layout(state).items() if each.type == "eth"}
        return bool(nics & managed) and await is_running()

    async def read(self, kernel: Mapping[str, Interface]) -> dict[str, Interface]:
        return units.layout(files.configuration(await iproute.links()), kernel)

    async def files(self, change: Change) -> Files:
        present = files.configuration(await iproute.links())
        written = files.permanent(plan.plan(change, present), present)
        if any(files.RUN.glob("10-netplan-*")):
            written[_WAIT_ONLINE] = _WAIT_FOR_REQUIRED
        return written

    async def activate(self, change: Change, scratch: Path) -> None:
        present = files.configuration(await iproute.links())
        planned = plan.plan(change, present)
        if not (temporary := files.temporary(planned, present)):
            return
        touched = (name for name in planned.networks if files.RUN / f"{files.TRIAL}{name}.network" in temporary)
        file_io.write(scratch / _TOUCHED, "\n".join(touched).encode(), 0o600)
        for path, content in temporary.items():
            file_io.write(path, content, 0o644)
        await _converge(change, existed=change.before)

    async def deactivate(self, change: Change, scratch: Path) -> None:
        if (touched := file_io.read(scratch / _TOUCHED)) is None:
            return
        # A reload reconfigures only the interfaces whose temporary file networkd has loaded.
        states = await _link_states()
        loaded = {name for name, state in states.items() if files.TRIAL in state.get("NETWORK_FILE", "")}
        files.remove_temporary()
        await _converge(
            topology.reverse(change), existed=change.before, reconfigure={*touched.decode().split()} - loaded
        )

    async def settle(self, change: Change, scratch: Path) -> None:
        """Without a reload, at which systemd 252 would release the DHCP leases and request them again."""
        files.remove_temporary()

    async def reload(self, change: Change) -> None:
        await _converge(topology.reverse(change), existed=change.before)


async def is_running() -> bool:
    """The state files outlive the service."""
    state = await tools.run("systemctl", "show", "--property=ActiveState", "--value", "systemd-networkd.service")
    return state.strip() in ("active", "activating", "reloading")


async def _link_states() -> dict[str, Mapping[str, str]]:
    return {name: files.link_state(link["ifindex"]) for name, link in (await iproute.links()).items()}


async def _converge(change: Change, *, existed: Collection[str], reconfigure: Iterable[str] = ()) -> None:
    """Make networkd apply its files. It neither deletes an interface nor, in systemd 252, changes an existing one."""
    await live.dismantle(change)
    found = await kernel.read()
    bonds = [each for each in change.after.values() if each.type == "bond" and each.name in found.keys() & change.names]
    await iproute.batch("ip", (command for bond in bonds for command in _bond_settings(found[bond.name], bond)))
    for bond in bonds:
        if found[bond.name].bond_primary and not bond.bond_primary:
            _clear_primary(bond.name)
    await live.adjust(change)
    await tools.run("networkctl", "reload")
    # Until the reload, networkd may have attached a removed port again. It is now moving those that have a new master.
    await live.dismantle(change, spared={port for each in change.after.values() for port in each.ports})
    # An unchanged .network file still refers to a deleted device, until networkd parses it again.
    is_recreated = any(name in existed and name in change.after and name not in found for name in change.names)
    # systemd 252 marks a port as failed when its master is deleted, and then ignores every request to reconfigure it.
    states, affected = await _link_states(), topology.affected(change)
    if is_recreated or any(states[name].get("ADMIN_STATE") == "failed" for name in affected if name in states):
        await tools.run("systemctl", "restart", "systemd-networkd.service")
        return
    emptied = (bond for bond in bonds if found[bond.name].bond_mode != _mode(bond))
    names = {*reconfigure, *(name for bond in emptied for name in (bond.name, *bond.ports))} & found.keys()
    if names:
        await tools.run("networkctl", "reconfigure", "--", *sorted(names))


def _mode(bond: Interface) -> str:
    return bond.bond_mode or "balance-rr"


def _bond_settings(found: Interface, wanted: Interface) -> Iterator[str]:
    """The bond is not recreated, because the VLAN interfaces of guests would disappear with it."""
    prefix, mode = f"link set dev {wanted.name}", _mode(wanted)
    if found.bond_mode != mode:
        yield from (f"link set dev {port} nomaster" for port in found.ports)
        yield f"{prefix} down"
        yield f"{prefix} type bond mode {mode}{' lacp_rate fast' if mode == '802.3ad' else ''}"
        if wanted.mac:  # it was reset when the last member left
            yield f"{prefix} address {wanted.mac}"
    if mode in topology.HASHING_MODES and found.bond_hash_policy != (wanted.bond_hash_policy or "layer2"):
        yield f"{prefix} type bond xmit_hash_policy {wanted.bond_hash_policy or 'layer2'}"


def _clear_primary(bond: str) -> None:
    """ip(8) cannot do this."""
    path = kernel.SYSFS_NET / bond / "bonding/primary"
    try:
        path.write_text("\n")
    except OSError as error:
        raise Unavailable(Message("Cannot write {path}: {reason}.", path=path, reason=error.strerror)) from None
