"""NetworkManager's devices and profiles, read with nmcli(1) and from the keyfiles."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from cluster.netconfig import file_io, tools
from cluster.netconfig.declarative import ini
from cluster.netconfig.network_manager import profiles
from cluster.netconfig.network_manager.profiles import Profile

# NMDeviceState
UNMANAGED, UNAVAILABLE, IP_CONFIG, ACTIVATED = 10, 20, 70, 100
_DEVICE_FIELDS = "GENERAL.DEVICE,GENERAL.TYPE,GENERAL.STATE,GENERAL.CON-UUID,GENERAL.CON-PATH"
_OPTIONS = {
    "DHCP4": {"dhcp_client_identifier": ("ipv4", "dhcp-client-id")},
    "DHCP6": {"dhcp6_client_id": ("ipv6", "dhcp-duid"), "iaid": ("ipv6", "dhcp-iaid")},
}


@dataclass(frozen=True)
class Device:
    """`uuid` is that of the active profile, and `activation` changes whenever one is activated."""

    type: str
    state: int
    uuid: str
    activation: str
    identity: Mapping[tuple[str, str], str]


async def run(*words: str) -> str:
    return await tools.run("nmcli", "--terse", "--escape", "no", *words)


async def devices() -> dict[str, Device]:
    found = {}
    for block in (await run("--fields", f"{_DEVICE_FIELDS},IP4,IP6,DHCP4,DHCP6", "device", "show")).split("\n\n"):
        fields = {key: value for key, _, value in (line.partition(":") for line in block.splitlines())}
        if "GENERAL.DEVICE" in fields:
            state, _, remark = fields["GENERAL.STATE"].partition(" ")
            uuid = "" if "externally" in remark else fields["GENERAL.CON-UUID"]
            device = Device(fields["GENERAL.TYPE"], int(state), uuid, fields["GENERAL.CON-PATH"], _identity(fields))
            found[fields["GENERAL.DEVICE"]] = device
    return found


async def stored() -> dict[str, Profile]:
    """By UUID. Without those that only mirror what another program has configured."""
    found = {}
    for line in (await run("--fields", "UUID,FILENAME", "connection", "show")).splitlines():
        uuid, _, name = line.partition(":")
        if name.startswith("/") and (data := file_io.read(Path(name))) is not None:
            document = profiles.parse(data)
            if document.named("connection") and not ini.boolean(document.get(".nmmeta", "external")):
                found[uuid] = Profile(uuid, Path(name), document)
    return found


def preferred(name: str, candidates: Mapping[str, Profile]) -> Profile | None:
    """The profile that NetworkManager would activate on this interface."""

    def rank(profile: Profile) -> tuple[bool, int]:
        priority = profile.document.get("connection", "autoconnect-priority")
        return profiles.starts(profile.document), int(priority) if re.fullmatch("-?[0-9]{1,9}", priority) else 0

    named = (each for each in candidates.values() if each.document.get("connection", "interface-name") == name)
    return max(named, key=rank, default=None)


async def in_use() -> dict[str, Profile]:
    """The profile of each managed interface, and of each bridge, bond or VLAN interface that is not active."""
    candidates, existing, found = await stored(), await devices(), {}
    virtual = (each.document for each in candidates.values() if profiles.is_virtual(each.document))
    for name in {each.get("connection", "interface-name") for each in virtual} - {"", *existing}:
        if profile := preferred(name, candidates):
            found[name] = profile
    for name, device in existing.items():
        profile = candidates.get(device.uuid) or preferred(name, candidates)
        if profile and device.state != UNMANAGED:
            found[name] = Profile(profile.uuid, profile.path, profile.document, device.identity)
    return found


def _identity(fields: Mapping[str, str]) -> dict[tuple[str, str], str]:
    found = {}
    for field, value in fields.items():
        group = field.partition(".")[0]
        option, _, text = value.partition(" = ")
        if setting := _OPTIONS.get(group, {}).get(option):
            found[setting] = text
        # The default metric depends on the type of interface, and decides between several default routes.
        elif metric := re.fullmatch(r"dst = (?:0\.0\.0\.0|::)/0, nh = [^,]*, mt = ([0-9]+)", value):
            found.setdefault((f"ipv{group[-1]}", "route-metric"), str(int(metric[1]) % 20000))  # less any penalty
    return found
