"""A node's `wakeonlan` setting, and its magic packet."""

from __future__ import annotations

import ipaddress
import re
import socket
from dataclasses import dataclass

from cluster.errors import Unavailable, wrong_field
from cluster.formats.key_values import read_property_string
from cluster.message import Message

PORT, EVERYONE = 9, "255.255.255.255"


@dataclass(frozen=True, slots=True)
class Target:
    mac: str
    interface: str
    broadcast: str

    def __str__(self) -> str:
        options = {"bind-interface": self.interface, "broadcast-address": self.broadcast}
        return ",".join([self.mac, *(f"{key}={value}" for key, value in options.items() if value)])


def parse(text: str) -> Target:
    """Raises InvalidInput."""
    try:
        values = read_property_string(text, "mac")
        mac = bytes.fromhex(re.sub(r"[:.-]", "", values.pop("mac", "")))
        interface, broadcast = values.pop("bind-interface", ""), values.pop("broadcast-address", "")
        if len(mac) == 6 and not values and re.fullmatch(r"[\w.-]{0,15}", interface):
            return Target(mac.hex(":").upper(), interface, broadcast and str(ipaddress.IPv4Address(broadcast)))
    except ValueError:
        pass
    example = "AA:BB:CC:DD:EE:FF[,bind-interface=vmbr0][,broadcast-address=192.0.2.255]"
    raise wrong_field("wakeonlan", Message("must be like {example}", example=example))


def send(target: Target) -> None:
    """Raises Unavailable."""
    packet = b"\xff" * 6 + bytes.fromhex(target.mac.replace(":", "")) * 16
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            if target.interface:
                sender.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, target.interface.encode())
            sender.sendto(packet, (target.broadcast or EVERYONE, PORT))
    except OSError as error:
        raise Unavailable(
            Message(
                "The wake-on-LAN packet cannot be sent: {reason}. Check bind-interface and broadcast-address.",
                reason=error.strerror,
            )
        ) from None
