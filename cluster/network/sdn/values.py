"""The values of SDN settings: each has one canonical text, whether it came from the API or from an edited file."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Callable, Mapping
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network

from cluster.formats.addresses import unbracketed
from cluster.formats.sections import is_boolean, is_true
from cluster.message import Message

Address = IPv4Address | IPv6Address
Network = IPv4Network | IPv6Network
Settings = dict[str, str]

NAME = re.compile(r"[A-Za-z][A-Za-z0-9]{1,7}")
VLAN_MAX, VNI_MAX, PORT_MAX = 4094, 16_777_215, 65535
MTU_MIN, MTU_MAX = 576, 65520
TEXT_MAX, RANGES_MAX, LIST_MAX = 256, 16, 256
FLAGS = frozenset({"bridge-disable-mac-learning", "isolate-ports", "snat", "vlanaware"})
NUMBERS = frozenset({"mtu", "tag", "target-port", "vmid", "vxlan-port"})


class InvalidValueError(ValueError):
    """`reason` completes the name of the setting, as in "must be an IP address"."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


def address_of(text: str) -> Address:
    with contextlib.suppress(ValueError):
        if "%" not in text:
            return ipaddress.ip_address(unbracketed(text.strip()))
    raise InvalidValueError(Message("must be an IP address without a prefix length, like 10.0.0.1"))


def network_of(text: str) -> Network:
    try:
        given = ipaddress.ip_interface(text.strip())
    except ValueError:
        given = None
    if given is None or "/" not in text or "%" in text:
        raise InvalidValueError(Message("must be a network with a prefix length, like 10.0.0.0/24"))
    if given.ip != given.network.network_address:
        raise InvalidValueError(Message("is a host address; the network is {network}", network=given.network))
    return given.network


def is_host_in(address: Address, network: Network) -> bool:
    """In the network, and neither its own address nor its IPv4 broadcast address."""
    if address not in network or network.num_addresses <= 2:
        return address in network
    return address != network.network_address and (address.version == 6 or address != network.broadcast_address)


def mac_of(text: str) -> str:
    digits = re.sub(r"[:.-]", "", text.strip()).upper()
    if not re.fullmatch("[0-9A-F]{12}", digits) or int(digits[:2], 16) & 1:
        raise InvalidValueError(Message("must be a unicast MAC address, like BC:24:11:00:00:01"))
    return ":".join(re.findall("..", digits))


def ranges_of(text: str) -> list[tuple[Address, Address]]:
    """One range a line: `start-address=A,end-address=B`, or `A-B`."""
    lines = [line for line in text.split("\n") if line.strip()]
    if len(lines) > RANGES_MAX:
        raise InvalidValueError(Message("must have at most {count} entries", count=RANGES_MAX))
    return [_range_of(line) for line in lines]


def _range_of(text: str) -> tuple[Address, Address]:
    pairs = [part.partition("=") for part in re.split("[,;]", text) if part.strip()]
    named = {key.strip().lower(): value for key, _, value in pairs}
    is_named = len(pairs) == 2 and named.keys() == {"start-address", "end-address"}
    try:
        first, last = map(address_of, [named["start-address"], named["end-address"]] if is_named else text.split("-"))
    except ValueError:
        reason = Message("must be a range like start-address=10.0.0.100,end-address=10.0.0.200")
        raise InvalidValueError(reason) from None
    if first.version != last.version or int(first) > int(last):
        raise InvalidValueError(Message("ends at {last}, which is not after its start {first}", first=first, last=last))
    return first, last


def items_of(text: str) -> list[str]:
    items = list(dict.fromkeys(item for item in re.split(r"[,;\s]+", text) if item))
    if len(items) > LIST_MAX:
        raise InvalidValueError(Message("must have at most {count} entries", count=LIST_MAX))
    return items


def _number(lowest: int, highest: int) -> Callable[[str], str]:
    def canonical_number(text: str) -> str:
        if not (re.fullmatch("[0-9]{1,10}", text) and lowest <= int(text) <= highest):
            raise InvalidValueError(Message("must be a whole number from {min} to {max}", min=lowest, max=highest))
        return str(int(text))

    return canonical_number


def _flag(text: str) -> str:
    if not is_boolean(text):
        raise InvalidValueError(Message("must be 0 or 1"))
    return str(int(is_true(text)))


def _text(text: str) -> str:
    if len(text) > TEXT_MAX or not text.isprintable():
        raise InvalidValueError(Message("must be one line of at most {count} characters", count=TEXT_MAX))
    return text


def _interface(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,14}", text):
        raise InvalidValueError(Message("must be an interface name of at most 15 characters"))
    return text


def _address(text: str) -> str:
    return str(address_of(text))


_CANONICAL: dict[str, Callable[[str], str]] = {
    **dict.fromkeys(FLAGS, _flag),
    **dict.fromkeys(("alias", "comment"), _text),
    **dict.fromkeys(("dhcp-dns-server", "gateway", "target-address"), _address),
    **dict.fromkeys(("target-port", "vxlan-port"), _number(1, PORT_MAX)),
    "bridge": _interface,
    "dhcp-range": lambda text: "\n".join(f"start-address={a},end-address={b}" for a, b in ranges_of(text)),
    "mtu": _number(MTU_MIN, MTU_MAX),
    "nodes": lambda text: ",".join(sorted(items_of(text))),
    "peers": lambda text: ",".join(dict.fromkeys(map(_address, items_of(text)))),
    "tag": _number(1, VNI_MAX),
    "vmid": _number(100, 999_999_999),
}


def canonical(key: str, text: str) -> str:
    """Raises InvalidValueError."""
    return _CANONICAL.get(key, str)(text.strip())


def tolerated(settings: Mapping[str, str]) -> Settings:
    """Canonical values. An invalid one stays as it was written, so that validation can report it."""
    found = dict(settings)
    for key, text in settings.items():
        with contextlib.suppress(InvalidValueError):
            found[key] = canonical(key, text)
    return found


def faults_of(settings: Mapping[str, str]) -> dict[str, str]:
    """The reason for each invalid value."""
    faults = {}
    for key, text in settings.items():
        try:
            canonical(key, text)
        except InvalidValueError as error:
            faults[key] = error.reason
    return faults
