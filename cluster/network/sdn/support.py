"""Which types and settings Quire applies. The API refuses the others; in the files they are kept, with a warning."""

from __future__ import annotations

from collections.abc import Iterator

from cluster.message import Message
from cluster.network.sdn.files import KINDS, Config, Kind
from cluster.network.sdn.identifiers import network_in
from cluster.network.sdn.model import Subnet
from cluster.network.sdn.values import Settings, faults_of, is_host_in, ranges_of

_ZONE_KEYS = ("nodes", "mtu", "ipam")
KEYS: dict[Kind, dict[str, tuple[str, ...]]] = {
    "zones": {
        "simple": (*_ZONE_KEYS, "dhcp"),
        "vlan": (*_ZONE_KEYS, "bridge", "bridge-disable-mac-learning"),
        "vxlan": (*_ZONE_KEYS, "peers", "vxlan-port"),
    },
    "vnets": {"vnet": ("zone", "tag", "alias", "vlanaware", "isolate-ports")},
    "subnets": {"subnet": ("vnet", "gateway", "snat", "dhcp-range", "dhcp-dns-server")},
    "port-forwards": {"forward": ("vnet", "vmid", "target-address", "target-port", "comment")},
}
COUNTS_MAX: dict[Kind, int] = {"zones": 64, "vnets": 256, "subnets": 512, "port-forwards": 1024}
_ONLY_VALUES = {"ipam": "pve", "dhcp": "dnsmasq"}


def title_of(kind: Kind, name: str) -> str:
    return {
        "zones": Message("Zone {name}", name=name),
        "vnets": Message("VNet {name}", name=name),
        "subnets": Message("Subnet {name}", name=name),
        "port-forwards": Message("Port forward {name}", name=name),
    }[kind]


def sentence(kind: Kind, name: str, key: str, reason: str) -> str:
    return Message("{title}: {key} {reason}.", title=title_of(kind, name), key=key, reason=reason)


def unsupported(kind: Kind, settings: Settings) -> dict[str, str]:
    """The reason for each setting that Quire does not apply."""
    keys, type_ = KEYS[kind].get(settings["type"]), settings["type"]
    if keys is None:
        return {"type": Message("{type} is not supported: use {types}", type=type_, types=", ".join(KEYS[kind]))}
    reasons = {key: _reason(key, type_) for key in settings if key not in (*keys, "type")}
    for key, only in _ONLY_VALUES.items():
        if key in keys and settings.get(key, only) != only:
            reasons[key] = Message("supports only the value {value}", value=only)
    return reasons


def _reason(key: str, type_: str) -> str:
    if key in ("dns", "reversedns", "dnszone", "dnszoneprefix"):
        return Message("is not supported, because Quire does not update DNS servers")
    if key == "fabric":
        return Message("is not supported: set peers, or omit both to use the addresses of the nodes")
    return Message("is not supported for the type {type}", type=type_)


def is_in_supported_zone(config: Config, kind: Kind, settings: Settings) -> bool:
    """Also true if the zone is missing, which validation reports."""
    vnet = settings if kind == "vnets" else config.vnets.get(settings.get("vnet", ""), {})
    zone = settings if kind == "zones" else config.zones.get(vnet.get("zone", ""))
    return zone is None or zone["type"] in KEYS["zones"]


def warnings(config: Config) -> Iterator[tuple[Kind, str, str, str]]:
    """The settings that have no effect when this config is applied: the object, the key and the reason."""
    for kind in KINDS:
        for name, settings in sorted(config.of(kind).items()):
            if kind == "zones" or is_in_supported_zone(config, kind, settings):
                reasons = unsupported(kind, settings) | (_inactive(config, name, settings) if kind == "subnets" else {})
                yield from ((kind, name, key, reason) for key, reason in reasons.items())


def _inactive(config: Config, name: str, subnet: Settings) -> dict[str, str]:
    """Clients set these in several steps, so they are accepted before they can work."""
    zone = config.zones.get(config.zone_of(subnet.get("vnet", "")), {})
    reasons: dict[str, str] = {}
    if (network := network_in(name)) is None or faults_of(subnet):
        return reasons
    ends = [address for each in ranges_of(subnet.get("dhcp-range", "")) for address in each if address in network]
    for key in ("snat", "dhcp-range", "dhcp-dns-server"):
        if subnet.get(key, "0") in ("0", "") or zone.get("type") != "simple":
            continue
        if "gateway" not in subnet:
            reasons[key] = Message("has no effect until the subnet has a gateway")
        elif key != "snat" and zone.get("dhcp") != "dnsmasq":
            reasons[key] = Message("has no effect until DHCP is enabled for the zone (dhcp=dnsmasq)")
        elif key != "snat" and Subnet(str(network), subnet["gateway"]).is_point_to_point:
            reasons[key] = Message("has no effect in a /32 subnet: give the guest a static address")
        elif key == "dhcp-range" and not all(is_host_in(each, network) for each in ends):
            reasons[key] = Message("includes the network or broadcast address, which is never assigned")
    return reasons
