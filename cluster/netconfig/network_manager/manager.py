"""Applies changes through NetworkManager.

A keyfile in `/run` hides the one with the same UUID in `/etc`, which makes a change temporary. Checkpoints are not
used: they are lost when NetworkManager restarts.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import InvalidInput, Unavailable
from cluster.message import Message
from cluster.netconfig import file_io, generated, iproute, kernel, tools
from cluster.netconfig.declarative import live, topology
from cluster.netconfig.manager import Files
from cluster.netconfig.network_manager import guest_ports, nmcli, plan, profiles
from cluster.netconfig.network_manager.profiles import Profile
from cluster.network.host.model import Change, Interface
from cluster.network.host.topology import master_of

ACTIVATION_S, POLL_S = 45.0, 0.2
_STATE, _MACHINE_ID = Path("/run/NetworkManager/devices"), Path("/etc/machine-id")
_TRIAL, _RECORD = "quire-trial-", "network-manager.json"


class _Record(msgspec.Struct):
    """What `deactivate` needs. An interface without a profile has an empty UUID."""

    previous: dict[str, str]
    reactivated: set[str]
    readdressed: set[str]
    guests: list[guest_ports.Port]


class NetworkManager:
    name = plan.NAME

    async def is_in_use(self) -> bool:
        if not any(_STATE.glob("*")):  # the state files outlive the service
            return False
        state = await tools.run("systemctl", "show", "--property=ActiveState", "--value", "NetworkManager.service")
        if state.strip() != "active":
            return False
        return any(each.uuid and each.type in ("ethernet", "wifi") for each in (await nmcli.devices()).values())

    async def read(self, kernel: Mapping[str, Interface]) -> dict[str, Interface]:
        return profiles.layout(await nmcli.in_use(), kernel)

    async def files(self, change: Change) -> Files:
        present = await nmcli.in_use()
        planned = _plan(change, present)
        await _require_managed(planned)
        deleted = {present[name].path: None for name, each in planned.items() if each is None}
        generated.check(present[name].path for name in planned if name in present and present[name].is_stored)
        return deleted | {
            each.path: profiles.content(each.document, file_io.read(each.path)) for each in planned.values() if each
        }

    async def activate(self, change: Change, scratch: Path) -> None:
        present = await nmcli.in_use()
        planned = _plan(change, present)
        record = _Record({name: present[name].uuid if name in present else "" for name in planned}, set(), set(), [])
        for name, new in planned.items():
            old = present.get(name)
            if not old or not new or plan.link_settings(old.document) != plan.link_settings(new.document):
                record.reactivated.add(name)
            if not old or not new or plan.ip_settings(old.document) != plan.ip_settings(new.document):
                record.readdressed.add(name)
        record.guests = guest_ports.attached(await kernel.state())
        file_io.write(scratch / _RECORD, codec.to_json(record), 0o600)
        paths = {name: profiles.RUN / f"{_TRIAL}{name}.nmconnection" for name in planned}
        for name, new in planned.items():
            file_io.write(paths[name], (new or _disabled(present[name])).document.render(), 0o600)
        if paths:
            await nmcli.run("connection", "load", *map(str, paths.values()))
        await _converge(change, {name: each.uuid if each else "" for name, each in planned.items()}, record)

    async def deactivate(self, change: Change, scratch: Path) -> None:
        if (data := file_io.read(scratch / _RECORD)) is None:
            return
        record = msgspec.json.decode(data, type=_Record)
        guests = (*record.guests, *guest_ports.attached(await kernel.state()))
        record.guests = list({port.name: port for port in guests}.values())
        await self.settle(change, scratch)
        await _converge(topology.reverse(change), record.previous, record)

    async def settle(self, change: Change, scratch: Path) -> None:
        for path in profiles.RUN.glob(f"{_TRIAL}*"):
            path.unlink(missing_ok=True)
        await nmcli.run("connection", "reload")

    async def reload(self, change: Change) -> None:
        guests = guest_ports.attached(await kernel.state())
        await nmcli.run("connection", "reload")
        stored, names = await nmcli.stored(), topology.affected(change)
        found = {name: nmcli.preferred(name, stored) for name in names if name in change.before}
        wanted = {name: each.uuid for name, each in found.items() if each}
        await _converge(topology.reverse(change), wanted, _Record({}, set(names), set(names), guests))
        for name in found.keys() - wanted.keys():
            if not master_of(change.before, name) and change.before[name].ipv4.method != "manual":
                await _connect(name, stored.values())


async def _connect(name: str, stored: Iterable[Profile]) -> None:
    """Activate a NIC whose profile names no interface, or was an automatic one."""
    if not any(profiles.fits_any_nic(each.document) for each in stored):
        # Like the automatic profile, this one ends with the next boot. `device connect` would save one in /etc.
        await nmcli.run("connection", "add", "save", "no", "type", "ethernet", "con-name", name, "ifname", name)
    await nmcli.run("--wait", "0", "device", "connect", name)


def _plan(change: Change, present: profiles.Profiles) -> plan.Plan:
    return plan.plan(change, present, (file_io.read(_MACHINE_ID) or b"").decode(errors="replace").strip())


def _disabled(profile: Profile) -> Profile:
    document = profile.document.copy()
    document.set("connection", "uuid", profile.uuid)
    document.set("connection", "autoconnect", "false")
    return Profile(profile.uuid, profile.path, document)


async def _require_managed(names: Collection[str]) -> None:
    for name, device in (await nmcli.devices()).items():
        if name in names and device.state == nmcli.UNMANAGED:
            raise InvalidInput(
                Message("NetworkManager is set to leave {name} unmanaged. Change that setting first.", name=name)
            )


async def _converge(change: Change, wanted: Mapping[str, str], record: _Record) -> None:
    """Make the profiles in `wanted`, by interface name, the active ones."""
    try:
        await live.dismantle(change)
        pending = await _reapply(change, wanted, record)
        await _activate(change, pending)
        await live.adjust(change)
    finally:
        await guest_ports.restore(record.guests)


async def _reapply(change: Change, wanted: Mapping[str, str], record: _Record) -> dict[str, str]:
    """Change what can be changed without an interruption, and return the profiles that must be activated."""
    devices, links, pending = await nmcli.devices(), await iproute.links(), {}
    for name, uuid in wanted.items():
        if not uuid or name not in change.after:
            continue
        is_active = name in links and name in devices and devices[name].uuid == uuid
        if not is_active and not topology.starts(change.after, name):
            continue
        master = master_of(change.after, name)
        if not is_active or links[name].get("master") != (master and master.name):
            pending[name] = uuid
        elif name in record.reactivated | record.readdressed:
            try:
                await nmcli.run("device", "reapply", name)
            except Unavailable:
                if name in record.readdressed or not _is_adjustable(change, name):
                    pending[name] = uuid
    masters = list(pending)  # the ports leave an interface that is activated again
    for name in masters:
        for port in change.after[name].ports:
            if uuid := wanted.get(port) or (devices[port].uuid if port in devices else ""):
                pending[port] = uuid
                masters.append(port)
    return pending


def _is_adjustable(change: Change, name: str) -> bool:
    """Whether `live.adjust` covers every setting of the link that has changed."""
    old, new = change.before.get(name), change.after[name]
    bond = [(each.bond_mode, each.bond_primary, each.bond_hash_policy) for each in (old or new, new)]
    return bond[0] == bond[1]


async def _activate(change: Change, pending: Mapping[str, str]) -> None:
    """Returns when the links are set up, without waiting for DHCP."""
    for name in sorted(pending, key=lambda name: _order(change, name)):
        before = (await nmcli.devices()).get(name)
        if before and before.state == nmcli.UNAVAILABLE and change.after[name].type == "eth":
            continue  # it has no carrier, and is activated when it gets one
        await nmcli.run("--wait", "0", "connection", "up", "uuid", pending[name])
        deadline_s = time.monotonic() + ACTIVATION_S
        while not _has_started((await nmcli.devices()).get(name), pending[name], before):
            if time.monotonic() > deadline_s:
                raise Unavailable(
                    Message("NetworkManager did not activate {name}. See journalctl -u NetworkManager.", name=name)
                )
            await asyncio.sleep(POLL_S)


def _has_started(device: nmcli.Device | None, uuid: str, before: nmcli.Device | None) -> bool:
    if device is None or device.uuid != uuid or (before and before.activation == device.activation):
        return False
    return nmcli.IP_CONFIG <= device.state <= nmcli.ACTIVATED


def _order(change: Change, name: str) -> int:
    """A master precedes its ports, and a parent its VLAN interfaces."""
    earlier = (master_of(change.after, name), change.after.get(change.after[name].vlan_parent))
    return 1 + max((_order(change, each.name) for each in earlier if each), default=0)
