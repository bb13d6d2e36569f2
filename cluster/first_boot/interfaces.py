"""Reads and writes the `[[cluster.interface]]` tables. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from cluster.errors import InvalidInput
from cluster.network.host import edits, values
from cluster.network.host.model import Addressing, Interface, Route

NAME = re.compile(r"[A-Za-z][A-Za-z0-9_.-]{0,14}")
MAC = re.compile(r"[0-9a-f]{2}(:[0-9a-f]{2}){5}")
_DOMAIN = re.compile(r"[A-Za-z0-9_.-]{1,253}")
_NOT_SETTINGS = ("leased", "addresses_from", "read_only")
_NESTED: dict[str, type[msgspec.Struct]] = {"ipv4": Addressing, "ipv6": Addressing, "routes": Route}
_KEYS_OF_TYPE = {
    "eth": {"mac"},
    "bridge": {"mac", "ports", "vlan-aware", "vlan-ids"},
    "bond": {"mac", "ports", "bond-mode", "bond-primary", "bond-hash-policy"},
    "vlan": {"vlan-id", "vlan-parent"},
}


def parse(tables: object) -> tuple[Interface, ...]:
    """Raises InvalidInput or msgspec.ValidationError."""
    found = msgspec.convert(_with_field_names(tables, Interface), tuple[Interface, ...])
    for interface in found:
        try:
            check(interface)
        except InvalidInput as error:
            raise InvalidInput(f"{interface.name!r}, {next(iter(error.fields))}: {error.message}") from None
        if sum(each.name == interface.name for each in found) > 1:
            raise InvalidInput(f"{interface.name} is listed twice.")
    return found


def table_of(interface: Interface) -> dict[str, Any]:
    def with_keys(table: Mapping[str, Any]) -> dict[str, Any]:
        items = ((key, with_keys(value) if isinstance(value, dict) else value) for key, value in table.items())
        return {key.replace("_", "-"): value for key, value in items if key not in _NOT_SETTINGS and value != {}}

    return with_keys(msgspec.to_builtins(interface, enc_hook=str.__str__))


def check(interface: Interface) -> None:
    """The values end up in the network manager's files. Raises InvalidInput."""
    own_keys = _KEYS_OF_TYPE[values.choice("type", interface.type, _KEYS_OF_TYPE)]
    for key in table_of(interface):
        if key not in own_keys and any(key in keys for keys in _KEYS_OF_TYPE.values()):
            raise values.refused(key, f"An interface of type {interface.type} has no such setting.")
    _match("name", NAME, interface.name)
    _match("ports", NAME, *interface.ports)
    _match("mac", MAC, *filter(None, [interface.mac.lower()]))
    _match("dns-domains", _DOMAIN, *interface.dns_domains)
    values.comments("comments", interface.comments)
    values.vlan_ranges("vlan-ids", values.ranges_text(interface.vlan_ids))
    if interface.mtu:
        values.number("mtu", str(interface.mtu), edits.MTU_MIN, edits.MTU_MAX)
    if interface.type == "vlan":
        values.number("vlan-id", str(interface.vlan_id), 1, values.VLAN_ID_MAX)
        _match("vlan-parent", NAME, interface.vlan_parent)
    if interface.type == "bond":
        values.choice("bond-mode", interface.bond_mode, edits.BOND_MODES)
        values.choice("bond-hash-policy", interface.bond_hash_policy or "layer2", edits.HASH_POLICIES)
        _match("bond-primary", NAME, *filter(None, [interface.bond_primary]))
    _check_addressing(interface.ipv4, 4)
    _check_addressing(interface.ipv6, 6)


def _check_addressing(settings: Addressing, version: int) -> None:
    key = f"ipv{version}"
    if settings.method == ("manual" if settings.addresses else "static"):
        raise values.refused(key, 'Set both method = "static" and addresses, or neither.')
    for address in settings.addresses:
        if (canonical := values.cidr(f"{key}.addresses", address, version)) != address:
            raise values.refused(f"{key}.addresses", f"Write the address as {canonical}.")
    for gateway in filter(None, (settings.gateway, *(each.gateway for each in settings.routes))):
        values.address(f"{key}.gateway", gateway, version)
    for server in settings.dns_servers:
        values.address(f"{key}.dns-servers", server, 6 if ":" in server else 4)
    for route in settings.routes:
        values.destination(f"{key}.routes", route.destination)


def _match(key: str, pattern: re.Pattern[str], *texts: str) -> None:
    for text in texts:
        if not pattern.fullmatch(text):
            raise values.refused(key, f"{text[:64]!r} is not valid.")


def _with_field_names(value: object, struct: type[msgspec.Struct]) -> object:
    """msgspec would ignore unknown keys, because the structs are also a stored format."""
    if isinstance(value, list | tuple):
        return [_with_field_names(each, struct) for each in value]
    if not isinstance(value, dict):
        return value
    fields = {name.replace("_", "-"): name for name in struct.__struct_fields__ if name not in _NOT_SETTINGS}
    fields |= {name: name for key, name in fields.items() if key not in value}
    if unknown := value.keys() - fields.keys():
        raise InvalidInput(f"Unknown key {min(unknown)[:40]!r}.")
    return {
        fields[key]: _with_field_names(each, _NESTED[key]) if key in _NESTED else each for key, each in value.items()
    }
