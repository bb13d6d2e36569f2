"""A VM's network interfaces: what the config requests, and the domain XML for it. Pure."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from xml.etree import ElementTree as ET

from cluster.guests.elements import add, add_address
from cluster.guests.keys import Kind
from cluster.guests.machine_type import MachineType
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.slots import Slot, slot_of
from cluster.guests.values import Warn, whole
from cluster.guests.vlans import bridge_of

# Each model, with its BIOS-only boot ROM.
_MODELS = {
    "virtio": "pxe-virtio.rom",
    "e1000": "pxe-e1000.rom",
    "e1000e": "pxe-e1000e.rom",
    "e1000-82540em": "pxe-e1000.rom",
    "e1000-82544gc": "",
    "e1000-82545em": "",
    "rtl8139": "pxe-rtl8139.rom",
    "vmxnet3": "",
    "ne2k_pci": "pxe-ne2k_pci.rom",
    "ne2k_isa": "",
    "pcnet": "pxe-pcnet.rom",
    "i82551": "",
    "i82557b": "",
    "i82559er": "",
}
_LIBVIRT_MODELS = {"e1000-82540em": "e1000"}
BRIDGE_MTU = 1  # the value of `mtu` that means "the same as the bridge"
DEFAULT_MTU = 1500
_BURST_KIB = "1024"


@dataclass(frozen=True, slots=True)
class Network:
    """`bridge` is the one that the tap is attached to: for a tagged NIC, its VLAN bridge."""

    key: str
    model: str
    mac: str
    bridge: str
    tap: str
    slot: Slot | None
    queues: int = 0
    mtu: int = 0
    rate_mib_s: float = 0.0
    link_down: bool = False
    rom: str = ""


def describe_nic(
    key: str, value: str, guest_id: int, type_: MachineType, mtu_of: Callable[[str], int], warn: Warn
) -> Network:
    given = parse_properties(value)
    model = next((name for name in given if name.lower() in _MODELS), None)
    mac = given[model] if model is not None else given.get("macaddr", "")
    model = model or given.get("model", "virtio")
    bridge, mtu = given.get("bridge", ""), whole(key, given.get("mtu", "0"))
    queues = whole(key, given.get("queues", "0"))
    if not bridge and (ignored := [name for name in ("mtu", "rate", "tag", "trunks") if given.get(name, "0") != "0"]):
        warn(f"{key}: {', '.join(ignored)} ignored because the NIC has no bridge.")
    if queues > 1 and model != "virtio":
        warn(f"{key}: queues is ignored because the model is not virtio.")
    if bridge and mtu > BRIDGE_MTU and model != "virtio":
        warn(f"{key}: Only VirtIO passes the MTU to the guest. Set it in the guest's operating system too.")
    if mtu == BRIDGE_MTU or (bridge and not mtu and model == "virtio" and mtu_of(bridge) != DEFAULT_MTU):
        mtu = mtu_of(bridge)
    return Network(
        key=key,
        model=model,
        mac=mac,
        bridge=bridge_of(key, given),
        tap=Kind.MACHINE.device(guest_id, int(key[3:])),
        slot=slot_of(key, type_.q35),
        queues=queues if model == "virtio" else 0,
        mtu=mtu,
        rate_mib_s=float(given.get("rate", "0")),
        link_down=is_true(given.get("link_down")),
        rom=_MODELS.get(model, "") if type_.legacy_pxe else "",
    )


def updates_in_place(before: str, after: str) -> bool:
    """Whether a running VM's NIC can take this change without being unplugged."""
    old, new = parse_properties(before, "model"), parse_properties(after, "model")
    live = {"firewall", "link_down", "rate"}
    if "bridge" in old and "bridge" in new:
        live |= {"bridge", "tag", "trunks"}
    return all(old.get(name) == new.get(name) for name in {*old, *new} - live)


def add_nic(devices: ET.Element, network: Network, order: str | None) -> None:
    """Without a bridge, the NIC uses QEMU's user-mode network (NAT)."""
    element = add(devices, "interface", type="bridge" if network.bridge else "user")
    if network.mac:
        add(element, "mac", address=network.mac)
    if network.bridge:
        _add_port(element, network)
    add(element, "model", type=_LIBVIRT_MODELS.get(network.model, network.model))
    if network.queues > 1:
        add(element, "driver", queues=str(network.queues))
    if network.rom:
        add(element, "rom", file=network.rom)
    if network.link_down:
        add(element, "link", state="down")
    if order is not None:
        add(element, "boot", order=order)
    add(element, "alias", name=f"ua-{network.key}")
    add_address(element, network.slot)


def _add_port(element: ET.Element, network: Network) -> None:
    add(element, "source", bridge=network.bridge)
    add(element, "target", dev=network.tap)
    if network.rate_mib_s:
        # libvirt documents KiB/s, but passes the number to tc(8) as thousands of bytes.
        bandwidth, rate = add(element, "bandwidth"), str(max(round(network.rate_mib_s * (1 << 20) / 1000), 1))
        for direction in ("inbound", "outbound"):
            add(bandwidth, direction, average=rate, burst=_BURST_KIB)
    if network.mtu:
        add(element, "mtu", size=str(network.mtu))
