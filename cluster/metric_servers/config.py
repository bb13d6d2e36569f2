"""`status.cfg` and the InfluxDB tokens, in Proxmox VE's formats. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from cluster.errors import InvalidInput, wrong_field
from cluster.formats import sections
from cluster.formats.addresses import unbracketed
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.secret import Secret

PATH, TOKEN_FILE = "status.cfg", "priv/metricserver/{}.pw"
Read = Callable[[str], bytes | None]

_COMMON = ("server", "port", "disable", "mtu", "timeout")
OPTIONS = {
    "graphite": (*_COMMON, "proto", "path"),
    "influxdb": (
        *_COMMON, "influxdbproto", "organization", "bucket", "token", "api-path-prefix", "max-body-size",
        "verify-certificate",
    ),
}  # fmt: skip
_REQUIRED = {"graphite": ("server",), "influxdb": ("port", "server")}
_FLAGS, _SECRETS = ("disable", "verify-certificate"), ("token", "otel-headers")
_RANGES = {"port": (1, 65535), "mtu": (512, 65536), "timeout": (0, 2**31 - 1), "max-body-size": (1, 2**31 - 1)}
_NUMBER = re.compile(r"[0-9]{1,10}")
_LABEL = r"[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?"
# A pattern, and an example for the error message.
_TEXTS = {
    "server": (r"[\w.:\[\]-]+", "metrics.example.org"),
    "proto": ("udp|tcp", "tcp"),
    "influxdbproto": ("udp|https?", "https"),
    "path": (rf"{_LABEL}(?:\.{_LABEL})*", "proxmox.office"),
    "api-path-prefix": (r"[\w.~%/:@+=-]+", "/influx"),
}
_NAMELESS = re.compile(rb"^(graphite|influxdb):[ \t\r]*$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Server:
    """A valid section, with the defaults filled in."""

    name: str
    kind: str
    host: str
    port: int
    protocol: str
    mtu: int
    timeout_s: int
    path: str
    organization: str
    bucket: str
    prefix: str  # empty, or with a leading slash
    body_bytes_max: int
    verifies: bool
    token: Secret

    @property
    def address(self) -> tuple[str, ...]:
        """The settings that decide who receives the token."""
        unverified = ("unverified",) if self.protocol == "https" and not self.verifies else ()
        return (self.protocol, self.host.lower(), str(self.port), self.prefix, *unverified)


def content(read: Read) -> bytes:
    """Early releases of Proxmox VE wrote no name. Such a section is named after its type."""
    return _NAMELESS.sub(rb"\1: \1", read(PATH) or b"")


def entries(read: Read) -> dict[str, Section]:
    return {each.name: each for each in sections.parse(content(read)).sections}


def token_of(read: Read, section: Section) -> str:
    """A hand-written section may have it inline."""
    stored = (read(TOKEN_FILE.format(section.name)) or b"").decode(errors="replace").strip()
    return (stored or section.properties.get("token", "")) if section.kind == "influxdb" else ""


def public(section: Section) -> dict[str, str | int]:
    """The options without the secrets, with numbers and flags as integers."""
    values: dict[str, str | int] = {key: value for key, value in section.properties.items() if key not in _SECRETS}
    for key, value in section.properties.items():
        if key in _FLAGS:
            values[key] = int(section.is_on(key))
        elif key in _RANGES and _NUMBER.fullmatch(value):
            values[key] = int(value)
    return values | {"type": section.kind}


def changed(section: Section, values: Mapping[str, str], deleted: list[str]) -> Section:
    """An empty value deletes its option. The result has no token. Raises InvalidInput."""
    _check_type(section)
    for key in (*values, *deleted):
        if key not in OPTIONS[section.kind] and (key in values or key not in section.properties):
            reason = Message("{key} is not an option of the type {type}", key=key[:64], type=section.kind)
            raise wrong_field(key if key in values else "delete", reason)
        if key in values and key in deleted:
            raise wrong_field(key, Message("cannot be set and deleted at the same time"))
    dropped = {"token", *deleted, *(key for key, value in values.items() if not value)}
    properties = {key: value for key, value in {**section.properties, **values}.items() if key not in dropped}
    return Section(section.kind, section.name, properties)


def with_section(read: Read, section: Section) -> bytes:
    """`disable` is written as a bare key, and only if it is set."""
    properties = {key: value for key, value in section.properties.items() if key != "disable"}
    written = Section(section.kind, section.name, properties | ({"disable": ""} if section.is_on("disable") else {}))
    return sections.replaced(content(read), section.kind, section.name, written, _REQUIRED)


def server_of(section: Section, token: str) -> Server:
    """Raises InvalidInput, with the invalid option in `fields`."""
    _check_type(section)
    given = {key: value for key, value in section.properties.items() if key in OPTIONS[section.kind]}
    if missing := [key for key in _REQUIRED[section.kind] if key not in given]:
        raise wrong_field(missing[0], Message("is required"))
    for key, value in given.items():
        if reason := _fault(key, value):
            raise wrong_field(key, reason)
    if not (token.isascii() and token.isprintable()):
        raise wrong_field("token", Message("must contain only printable ASCII characters"))
    prefix = given.get("api-path-prefix", "").strip("/")
    return Server(
        name=section.name,
        kind=section.kind,
        host=unbracketed(given["server"]),
        port=int(given.get("port", 2003)),
        protocol=given.get("proto" if section.kind == "graphite" else "influxdbproto", "udp"),
        mtu=int(given.get("mtu", 1500)),
        timeout_s=int(given.get("timeout", 1)),
        path=given.get("path", "proxmox"),
        organization=given.get("organization", "proxmox"),
        bucket=given.get("bucket", "proxmox"),
        body_bytes_max=int(given.get("max-body-size", 25_000_000)),
        prefix=f"/{prefix}" if prefix else "",
        verifies=sections.is_true(given.get("verify-certificate", "1")),
        token=Secret(token),
    )


def _check_type(section: Section) -> None:
    if section.kind not in OPTIONS:
        reason = Message("Quire does not support the type {type}. Use graphite or influxdb.", type=section.kind)
        raise InvalidInput(reason)


def _fault(key: str, value: str) -> str:
    if key in _FLAGS:
        return "" if sections.is_boolean(value) else Message("must be 0 or 1")
    if key in _RANGES:
        low, high = _RANGES[key]
        is_valid = _NUMBER.fullmatch(value) and low <= int(value) <= high
        return "" if is_valid else Message("must be a whole number from {min} to {max}", min=low, max=high)
    if key in _TEXTS and not re.fullmatch(_TEXTS[key][0], value, re.ASCII):
        return Message("must be like {example}", example=_TEXTS[key][1])
    return "" if value.isprintable() else Message("must not contain control characters")
