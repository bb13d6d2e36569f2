"""Parses the values of interface settings, as people type them."""

from __future__ import annotations

import re
from collections.abc import Iterable
from ipaddress import ip_address, ip_interface, ip_network

from cluster.errors import InvalidInput
from cluster.message import Message

VLAN_ID_MAX = 4094
Ranges = tuple[tuple[int, int], ...]
_EXAMPLES = {4: ("192.0.2.10/24", "192.0.2.1"), 6: ("2001:db8::10/64", "2001:db8::1")}


def refused(field: str, reason: str) -> InvalidInput:
    return InvalidInput(reason, fields={field: reason})


def words(text: str) -> list[str]:
    return list(dict.fromkeys(each for each in re.split(r"[\s,;]+", text) if each))


def cidr_words(text: str) -> list[str]:
    return words(re.sub(" ?/ ?", "/", " ".join(text.split())))


def number(field: str, text: str, low: int, high: int) -> int:
    if not re.fullmatch("[0-9]{1,9}", text) or not low <= int(text) <= high:
        raise refused(field, Message("Enter a whole number from {low} to {high}.", low=low, high=high))
    return int(text)


def choice(field: str, text: str, choices: Iterable[str]) -> str:
    if text.lower() not in choices:
        raise refused(field, Message("Enter one of: {choices}.", choices=", ".join(choices)))
    return text.lower()


def cidr(field: str, text: str, version: int) -> str:
    """The subnet may be a prefix length or a netmask, after a slash or a space."""
    parts = re.split(r"\s*/\s*|\s+", text)
    try:
        address, subnet = parts
        if version == 6 and ":" in subnet:
            subnet = str(_prefix_length(subnet))
        parsed = ip_interface(f"{address}/{subnet}")
        if parsed.version == version and parsed.network.prefixlen and "%" not in address:
            return parsed.with_prefixlen
    except ValueError:
        pass
    reason = Message(
        "Enter an IPv{version} address with its prefix length, like {example}.",
        version=version,
        example=_EXAMPLES[version][0],
    )
    raise refused(field, reason)


def address(field: str, text: str, version: int) -> str:
    try:
        parsed = ip_address(text)
        if parsed.version == version and not (parsed.is_multicast or parsed.is_unspecified or "%" in text):
            return str(parsed)
    except ValueError:
        pass
    example = _EXAMPLES[version][1]
    raise refused(field, Message("Enter an IPv{version} address, like {example}.", version=version, example=example))


def destination(field: str, text: str) -> str:
    """A subnet, or a single address."""
    try:
        parsed = ip_network(text)
        if not (parsed.network_address.is_unspecified or parsed.is_multicast or parsed.is_loopback or "%" in text):
            return str(parsed)
    except ValueError:
        pass
    raise refused(field, Message("Enter addresses or subnets, like 203.0.113.5 or 203.0.113.16/28."))


def interface_name(text: str, known: Iterable[str]) -> str:
    """Corrects the letter case if that is unambiguous."""
    matches = [name for name in known if name.lower() == text.lower()]
    return matches[0] if len(matches) == 1 else text


def vlan_ranges(field: str, text: str) -> Ranges:
    """Sorted, with overlapping ranges merged."""
    ranges = []
    for item in words(re.sub(r" ?[-\N{EN DASH}] ?", "-", " ".join(text.split()))):
        match = re.fullmatch("([0-9]{1,4})(?:-([0-9]{1,4}))?", item)
        first, last = (int(match[1]), int(match[2] or match[1])) if match else (0, 0)
        if not 1 <= first <= last <= VLAN_ID_MAX:
            raise refused(field, Message("Enter VLAN IDs from 1 to {max}, like 10 20-29.", max=VLAN_ID_MAX))
        ranges.append((first, last))
    merged: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if merged and first <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(last, merged[-1][1]))
        else:
            merged.append((first, last))
    return tuple(merged)


def ranges_text(ranges: Ranges) -> str:
    return " ".join(str(first) if first == last else f"{first}-{last}" for first, last in ranges)


def in_ranges(vlan_id: int, ranges: Ranges) -> bool:
    return any(first <= vlan_id <= last for first, last in ranges)


def comments(field: str, text: str) -> str:
    lines = [line.rstrip().replace("\t", " ") for line in text.splitlines()]
    if not all(line.isprintable() for line in lines):
        raise refused(field, Message("The comment must not contain control characters."))
    return "\n".join(lines)


def _prefix_length(netmask: str) -> int:
    mask = ip_address(netmask)
    length = int(mask).bit_count()
    if ip_network(f"::/{length}").netmask != mask:
        raise ValueError
    return length
