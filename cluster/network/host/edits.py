"""Creates, updates and deletes an interface in a layout, from the parameters of an API call. Raises InvalidInput.

Whether the result is consistent is checked in `validation.py`.
"""

from __future__ import annotations

import re
from typing import cast

from msgspec.structs import replace

from cluster.errors import wrong_field
from cluster.message import Message
from cluster.network.host import address_edits, takeover, values
from cluster.network.host.address_edits import Settings
from cluster.network.host.model import Interface, Layout, Type
from cluster.network.host.values import VLAN_ID_MAX, refused

MTU_MIN, MTU_MAX, NAME_MAX = 1280, 65520, 15
BOND_MODES = ("balance-rr", "active-backup", "balance-xor", "broadcast", "802.3ad", "balance-tlb", "balance-alb")
HASHING_MODES = ("balance-xor", "802.3ad")
HASH_POLICIES = ("layer2", "layer2+3", "layer3+4")
ALL_VLANS = ((2, VLAN_ID_MAX),)
TAKE_OVER = "take-over"
_COMMON_KEYS = frozenset({"autostart", "mtu", "comments", "forwarding", "proxy-arp", *address_edits.KEYS})
_KEYS_OF_TYPE = {
    "bridge": frozenset({"bridge_ports", "bridge_vlan_aware", "bridge_vids", TAKE_OVER}),
    "bond": frozenset({"slaves", "bond_mode", "bond-primary", "bond_xmit_hash_policy", TAKE_OVER}),
    "vlan": frozenset({"vlan-id", "vlan-raw-device"}),
}
_KEYS = _COMMON_KEYS.union(*_KEYS_OF_TYPE.values())
_SWITCHES = ("autostart", "bridge_vlan_aware", "forwarding", "proxy-arp", TAKE_OVER)
_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]*")
_DOTTED_VLAN, _NAMED_VLAN = re.compile(r"([A-Za-z][A-Za-z0-9_.-]*)\.([0-9]+)"), re.compile("vlan([0-9]+)")
_GUEST_PORT = re.compile("(tap|veth|vnet|qvp).*")


def create(layout: Layout, name: str, given: Settings) -> dict[str, Interface]:
    if name in layout:
        raise wrong_field("iface", Message("interface already exists"))
    type_ = given.get("type", "").lower()
    if type_ not in _KEYS_OF_TYPE:
        raise refused("type", Message("Only interfaces of type bridge, bond or vlan can be created."))
    if len(name) > NAME_MAX or not (_NAME.fullmatch(name) or (type_ == "vlan" and _DOTTED_VLAN.fullmatch(name))):
        raise refused("iface", Message("The name must be a letter and up to 14 letters or digits, like vmbr0."))
    if name in ("lo", "all", "default", "none") or (type_ != "bridge" and _GUEST_PORT.fullmatch(name)):
        raise refused("iface", Message("The name {name} is reserved. Choose another one.", name=name))
    settings = _settings(given, type_)
    new = Interface(name=name, type=cast(Type, type_), autostart=bool(settings.get(TAKE_OVER)))
    return _edited(layout, replace(new, bond_mode=BOND_MODES[0]) if type_ == "bond" else new, settings)


def update(layout: Layout, name: str, given: Settings) -> dict[str, Interface]:
    """Settings that the call does not mention are kept, including DHCP."""
    interface = _changeable(layout, name)
    if given.get("type", interface.type).lower() != interface.type:
        reason = Message("{name} has the type {type}, which cannot be changed.", name=name, type=interface.type)
        raise refused("type", reason)
    return _edited(layout, interface, _settings(given, interface.type))


def delete(layout: Layout, name: str, given: Settings) -> dict[str, Interface]:
    """A NIC only loses its settings."""
    interface = _changeable(layout, name)
    after = dict(layout)
    if _settings(given, interface.type).get(TAKE_OVER):
        after = takeover.give_back(layout, name)
    if interface.type == "eth":
        return after | {name: Interface(name=name, type="eth", mac=interface.mac, autostart=False)}
    return {each: found for each, found in after.items() if each != name}


def existing(layout: Layout, name: str) -> Interface:
    if name not in layout:
        raise wrong_field("iface", Message("interface does not exist"))
    return layout[name]


def _changeable(layout: Layout, name: str) -> Interface:
    interface = existing(layout, name)
    if interface.read_only:
        raise refused("iface", interface.read_only)
    return interface


def _settings(given: Settings, type_: str) -> dict[str, str]:
    """A deleted setting, and a switch that is off, has an empty value."""
    settings = {key: value.strip() for key, value in given.items() if key not in ("type", "delete")}
    settings |= {key: "" for key in _SWITCHES if settings.get(key) == "0"}
    for key in values.words(given.get("delete", "")):
        if key not in _KEYS:
            raise refused("delete", Message("{key} is not a setting of an interface.", key=key))
        if settings.setdefault(key, ""):
            raise refused("delete", Message("{key} cannot be set and deleted at the same time.", key=key))
    for key, value in settings.items():
        if value and key not in _COMMON_KEYS | _KEYS_OF_TYPE.get(type_, frozenset()):
            raise refused(key, Message("{key} does not apply to an interface of type {type}.", key=key, type=type_))
    return settings


def _edited(layout: Layout, interface: Interface, settings: Settings) -> dict[str, Interface]:
    name = interface.name
    if interface.type == "bridge":
        interface = _bridge(layout, interface, settings)
    elif interface.type == "bond":
        interface = _bond(layout, interface, settings)
    elif interface.type == "vlan":
        interface = _vlan(layout, interface, settings)
    if "mtu" in settings:
        mtu = values.number("mtu", settings["mtu"], MTU_MIN, MTU_MAX) if settings["mtu"] else 0
        interface = replace(interface, mtu=mtu)
    if "autostart" in settings:
        interface = replace(interface, autostart=bool(settings["autostart"]))
    if "comments" in settings:
        interface = replace(interface, comments=values.comments("comments", settings["comments"]))
    after = {**layout, name: interface}
    if settings.get(TAKE_OVER):
        after = takeover.take_over(after, name)
    after[name] = replace(
        address_edits.with_addresses(after[name], settings),
        forwarding=bool(settings.get("forwarding", after[name].forwarding)),
        proxy_arp=bool(settings.get("proxy-arp", after[name].proxy_arp)),
    )
    return takeover.with_clean_ports(layout, after, name)


def _ports(layout: Layout, old: tuple[str, ...], text: str | None) -> tuple[str, ...]:
    if text is None:
        return old
    names = {values.interface_name(each, layout) for each in values.words(text) if each.lower() != "none"}
    return old if names == set(old) else tuple(sorted(names))


def _bridge(layout: Layout, bridge: Interface, settings: Settings) -> Interface:
    aware = bool(settings.get("bridge_vlan_aware", bridge.vlan_aware))
    vlan_ids = bridge.vlan_ids if aware else ()
    if settings.get("bridge_vids") and not aware:
        raise refused("bridge_vids", Message("VLAN IDs can only be set on a VLAN-aware bridge."))
    if aware and ("bridge_vids" in settings or not bridge.vlan_aware):
        vlan_ids = values.vlan_ranges("bridge_vids", settings.get("bridge_vids", "")) or ALL_VLANS
    ports = _ports(layout, bridge.ports, settings.get("bridge_ports"))
    return replace(bridge, ports=ports, vlan_aware=aware, vlan_ids=vlan_ids)


def _bond(layout: Layout, bond: Interface, settings: Settings) -> Interface:
    members, mode = _ports(layout, bond.ports, settings.get("slaves")), bond.bond_mode
    if not members:
        raise refused("slaves", Message("A bond needs at least one member."))
    if "bond_mode" in settings:
        text = settings["bond_mode"] or BOND_MODES[0]
        mode = "802.3ad" if text.lower() == "lacp" else values.choice("bond_mode", text, BOND_MODES)
    primary = bond.bond_primary if mode == bond.bond_mode and bond.bond_primary in members else ""
    if "bond-primary" in settings and (primary := values.interface_name(settings["bond-primary"], members)):
        if mode != "active-backup":
            raise refused("bond-primary", Message("A primary member can only be set in the mode active-backup."))
        if primary not in members:
            raise refused("bond-primary", Message("{name} is not a member of {bond}.", name=primary, bond=bond.name))
    field = "bond_xmit_hash_policy"
    policy = bond.bond_hash_policy if mode in (bond.bond_mode, *HASHING_MODES) else ""
    if field in settings and (policy := settings[field]):
        if mode not in HASHING_MODES:
            raise refused(field, Message("A hash policy can only be set in the modes 802.3ad and balance-xor."))
        policy = values.choice(field, policy, HASH_POLICIES)
    return replace(bond, ports=members, bond_mode=mode, bond_primary=primary, bond_hash_policy=policy)


def _vlan(layout: Layout, vlan: Interface, settings: Settings) -> Interface:
    """The name may imply the ID and the parent."""
    dotted, named = _DOTTED_VLAN.fullmatch(vlan.name), _NAMED_VLAN.fullmatch(vlan.name)
    implied_parent, implied_id = (dotted[1], dotted[2]) if dotted else ("", named[1] if named else "")
    parent = values.interface_name(settings.get("vlan-raw-device") or vlan.vlan_parent or implied_parent, layout)
    id_text = settings.get("vlan-id") or str(vlan.vlan_id or implied_id)
    vlan_id = values.number("vlan-id", id_text, 1, VLAN_ID_MAX)
    if not parent:
        raise refused("vlan-raw-device", Message("Enter the parent interface, or use a name like eno1.20."))
    if implied_parent and parent not in (implied_parent, vlan.vlan_parent):
        reason = Message("The name {name} implies {value}.", name=vlan.name, value=implied_parent)
        raise refused("vlan-raw-device", reason)
    if implied_id and vlan_id not in (int(implied_id), vlan.vlan_id):
        raise refused("vlan-id", Message("The name {name} implies {value}.", name=vlan.name, value=implied_id))
    return replace(vlan, vlan_id=vlan_id, vlan_parent=parent)
