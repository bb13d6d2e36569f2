"""Arranges a node's network as trees: from NICs through bonds, bridges and VLANs to the guests. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.machines.inventory import STATUS_LABELS, Guest
from datacenter.networks import labels
from datacenter.networks.hosts import Host, ports_of
from datacenter.sheets.fields import Values

GUESTS_SHOWN = 6  # the others are folded away
ROLES = {"migration": _("Migration"), "replication": _("Replication"), "storage": _("Storage")}


@dataclass(frozen=True, slots=True)
class Box:
    """`kind`, `state` and `pending` are message IDs, and `note` is a message from the daemon."""

    name: str
    kind: str
    level: str = ""
    state: str = ""
    facts: Sequence[str] = ()
    addresses: Sequence[str] = ()
    roles: Sequence[str] = ()
    pending: str = ""
    note: str = ""


@dataclass(frozen=True, slots=True)
class Attached:
    """A guest that the user may not audit has only its ID."""

    vmid: int
    name: str = ""
    type: str = ""
    status: str = ""
    status_label: str = ""


@dataclass(slots=True)
class Branch:
    """Has several boxes if they are the NICs of one bond or bridge."""

    boxes: list[Box]
    children: list[Branch] = field(default_factory=list)
    guests: list[Attached] = field(default_factory=list)

    @property
    def first_guests(self) -> list[Attached]:
        return self.guests[:GUESTS_SHOWN]

    @property
    def more_guests(self) -> list[Attached]:
        return self.guests[GUESTS_SHOWN:]

    def all_boxes(self) -> Iterator[Box]:
        yield from self.boxes
        for child in self.children:
            yield from child.all_boxes()


@dataclass(frozen=True, slots=True)
class Diagram:
    host: Host
    trees: list[Branch]
    unused: list[Box]

    @property
    def faults(self) -> list[Box]:
        return [box for tree in self.trees for box in tree.all_boxes() if box.level == "bad"]

    @property
    def guest_count(self) -> int:
        return len({nic["vmid"] for nic in self.host.status.get("nics", ())})


def draw(host: Host, vnets: Iterable[Values], guests: Mapping[int, Guest]) -> Diagram:
    """`vnets` are those of this node, with their state on it."""
    interfaces = host.interfaces
    branches = {name: Branch([_interface_box(row, host)]) for name, row in interfaces.items()}
    parents = {name: parent for name in interfaces if (parent := _join_ports(name, interfaces, branches))}
    for vnet in vnets:
        branches[vnet["vnet"]] = Branch([_vnet_box(vnet)])
        if vnet.get("bridge") in interfaces:
            parents[vnet["vnet"]] = vnet["bridge"]
    for vmid, bridge, tag in sorted({(each["vmid"], each["bridge"], each["tag"]) for each in _nics(host)}):
        name = f"{bridge} {tag:04}" if tag else bridge
        branches.setdefault(bridge, Branch([Box(bridge, _("Bridge"), "bad", _("Missing"))]))
        if tag and name not in branches:
            branches[name], parents[name] = Branch([Box(f"VLAN {tag}", _("VLAN tag"))]), bridge
        branches[name].guests.append(_attached(vmid, guests.get(vmid)))
    for name, parent in sorted(parents.items()):
        branches[parent].children.append(branches[name])
    roots = {id(branch): branch for name, branch in branches.items() if name not in parents}.values()
    used = {port for row in interfaces.values() for port in ports_of(row)}
    unused = [root.boxes[0] for root in roots if _is_unused(root) and root.boxes[0].name not in used]
    return Diagram(host, [root for root in roots if root.boxes[0] not in unused], unused)


def _nics(host: Host) -> Sequence[Values]:
    return list(host.status.get("nics", ()))


def _join_ports(name: str, interfaces: Mapping[str, Values], branches: dict[str, Branch]) -> str:
    """Puts the NICs below an interface into one branch, and returns the port that the interface is drawn after."""
    ports = [each for each in ports_of(interfaces[name]) if each in interfaces]
    nics = [each for each in ports if not ports_of(interfaces[each])]
    for other in nics[1:]:
        joined, absorbed = branches[nics[0]], branches[other]
        if absorbed is not joined:
            joined.boxes += absorbed.boxes
            branches.update({box.name: joined for box in absorbed.boxes})
    return next(iter(nics or ports), "")


def _is_unused(root: Branch) -> bool:
    box = root.boxes[0]
    is_nic = box.kind in (labels.INTERFACE_TYPES["eth"], labels.INTERFACE_TYPES["wlan"])
    return is_nic and not (root.children or box.addresses or box.pending)


def _interface_box(row: Values, host: Host) -> Box:
    speed, ports = row.get("speed", 0), ports_of(row)
    facts = (
        (f"{speed / 1000:g} Gbit/s" if speed >= 1000 else f"{speed} Mbit/s") if speed and row["type"] == "eth" else "",
        f"{row['vlan-raw-device']}, VLAN {row.get('vlan-id')}" if "vlan-raw-device" in row else "",
        ", ".join(ports) if row["type"] == "bridge" and len(ports) > 1 else "",
        row.get("bond_mode", ""),
        gettext("{name} active").format(name=row["active-slave"]) if "active-slave" in row else "",
        gettext("VLAN-aware") if row.get("bridge_vlan_aware") else "",
        f"MTU {row['link-mtu']}" if "link-mtu" in row else "",
        "DHCP" if row.get("method") == "dhcp" else "",
    )
    roles = (
        gettext("Corosync link {link}").format(link=each["link"]) if "link" in each else gettext(ROLES[each["role"]])
        for each in host.usage.get("roles", ())
        if each["iface"] == row["iface"]
    )
    return Box(
        row["iface"],
        labels.interface_type(row),
        *labels.link_state(row),
        facts=[each for each in facts if each],
        addresses=row.get("addresses", ()),
        roles=list(dict.fromkeys(roles)),
        pending=labels.PENDING.get(row.get("state", ""), ""),
    )


def _vnet_box(vnet: Values) -> Box:
    kind = f"{labels.ZONE_TYPES.get(vnet.get('type', ''), '')} {vnet.get('tag', '')}".strip()
    facts = (kind, f"MTU {vnet['mtu']}" if "mtu" in vnet else "")
    return Box(
        vnet["vnet"],
        "VNet",
        *labels.VNET_STATES[vnet["status"]],
        facts=[each for each in facts if each],
        addresses=vnet.get("subnets", ()),
        note=vnet.get("statusmsg", ""),
    )


def _attached(vmid: int, guest: Guest | None) -> Attached:
    return (
        Attached(vmid, guest.name, guest.type, guest.status, STATUS_LABELS[guest.status]) if guest else Attached(vmid)
    )
