"""Checks of single values, shared by the answer file, the dialog and DHCP leases. Each raises ValueError."""

from __future__ import annotations

import contextlib
import ipaddress
import re
import zoneinfo
from datetime import UTC, datetime

from cluster.corosync import names
from cluster.errors import InvalidInput
from cluster.first_boot.root_login import KEYBOARDS, SSH_KEY
from installer.table import Check

_LABEL = r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?"


def choice(*options: str) -> Check:
    def check(text: str) -> str:
        if text.lower() not in options:
            raise ValueError(f"Expected one of: {', '.join(options)}.")
        return text.lower()

    return check


def matching(pattern: str, expected: str) -> Check:
    def check(text: str) -> str:
        if not re.fullmatch(pattern, text.strip(), re.ASCII):
            raise ValueError(f"Expected {expected}.")
        return text.strip()

    return check


keyboard = choice(*sorted(KEYBOARDS))
country = matching("[A-Za-z]{2}", "a two-letter country code")
email = matching(rf"(?=.{{1,254}}$)\w[\w.+~-]*@{_LABEL}(\.{_LABEL})*", "an email address")
domain = matching(rf"(?=.{{1,253}}$){_LABEL}(\.{_LABEL})*", "a DNS name of letters, digits, hyphens and dots")
search_domain = matching(r"[\w-][\w.-]{0,252}", "a DNS domain")
mac = matching("(?i)[0-9a-f]{2}(:[0-9a-f]{2}){5}", "a MAC address")
ssh_key = matching(SSH_KEY.pattern, "an OpenSSH public key on one line")
password_hash = matching(
    r"\$(?:(?:y|gy|7|5)\$[\w./$=]+\$[\w./]{43}|6\$[^:\s]+\$[\w./]{86}|2[aby]\$\d\d\$[\w./]{53})",
    "a complete password hash from mkpasswd or `openssl passwd -6`",
)
uuid = matching("[A-Za-z0-9-]{16,64}", "a UUID as `lsblk --fs` shows it")
interface_name = matching(
    r"(?!(lo|all|default|(eth|vmbr|bond)\d+)$)[A-Za-z]\w{1,14}",
    "2 to 15 letters, digits or underscores that start with a letter, other than lo, ethN, vmbrN and bondN",
)


def fqdn(text: str) -> str:
    host, _, rest = (name := domain(text.removesuffix("."))).partition(".")
    if not rest:
        raise ValueError("The host name needs a domain, as in alpha.example.com.")
    if host.isdigit() or host.lower() == "localhost":
        raise ValueError("The host name cannot be a number or localhost.")
    try:
        names.node_name(host)
    except InvalidInput as error:
        raise ValueError(error.message) from None
    return name


def password(text: str) -> str:
    if len(text) < 8 or len(text.encode()) > 256:
        raise ValueError("The password needs at least 8 characters, and at most 256 bytes.")
    if not text.isprintable() or "\N{REPLACEMENT CHARACTER}" in text:
        raise ValueError("The password must be UTF-8 text without control or invisible characters.")
    return text


def timezone(text: str) -> str:
    try:
        return zoneinfo.ZoneInfo(text).key
    except (ValueError, KeyError, OSError):
        raise ValueError("Expected a time zone such as UTC or Europe/Vienna.") from None


def moment_s(text: str) -> float:
    with contextlib.suppress(ValueError):
        if (moment := datetime.fromisoformat(text)).tzinfo:
            return moment.timestamp()
    raise ValueError('Expected a time with its zone, such as "2027-01-31T12:00:00Z".')


def moment_text(time_s: float) -> str:
    return f"{datetime.fromtimestamp(time_s, UTC):%Y-%m-%d %H:%M} UTC"


def address(text: str) -> str:
    try:
        parsed = ipaddress.ip_address(text.strip())
    except ValueError:
        raise ValueError("Expected an IP address.") from None
    if parsed.is_unspecified or parsed.is_multicast or parsed.is_loopback or "%" in text:
        raise ValueError("Expected a unicast address that is not loopback and has no zone.")
    return str(parsed)


def cidr(text: str) -> str:
    host, _, prefix = text.strip().partition("/")
    longest = ipaddress.ip_address(host := address(host)).max_prefixlen
    if not re.fullmatch("[0-9]{1,3}", prefix) or not 1 <= int(prefix) <= longest:
        raise ValueError(f"The address needs a prefix length from 1 to {longest}, as in 192.0.2.11/24.")
    parsed = ipaddress.ip_interface(f"{host}/{prefix}")
    if parsed.ip.is_link_local:
        raise ValueError("A node cannot use a link-local address.")
    _refuse_reserved(parsed.ip, parsed.network)
    return str(parsed)


def gateway_of(own_cidr: str) -> Check:
    def check(text: str) -> str:
        own, gateway = ipaddress.ip_interface(own_cidr), ipaddress.ip_address(address(text))
        if gateway.version != own.version or gateway == own.ip:
            raise ValueError(f"The gateway must be another host's IPv{own.version} address.")
        _refuse_reserved(gateway, own.network)
        return str(gateway)

    return check


def _refuse_reserved(
    host: ipaddress.IPv4Address | ipaddress.IPv6Address, subnet: ipaddress.IPv4Network | ipaddress.IPv6Network
) -> None:
    if subnet.version == 4 and subnet.prefixlen < 31 and host in (subnet[0], subnet[-1]):
        raise ValueError("This is the subnet's network or broadcast address.")
