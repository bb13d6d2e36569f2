"""The `migration` and `replication` options of `datacenter.cfg`: `[type=]secure|insecure,network=CIDR`. Pure."""

from __future__ import annotations

import ipaddress
from dataclasses import dataclass, replace

from cluster.formats.key_values import before_comment, read_key_values, read_property_string
from cluster.message import Message


@dataclass(frozen=True, slots=True)
class Transport:
    """`network` is in canonical CIDR notation, or "" for the nodes' main addresses. `problem` is why the option cannot
    be used. A network that `is_explicit` was requested for one migration. `insecure` is only reported."""

    network: str = ""
    insecure: bool = False
    problem: str = ""
    is_explicit: bool = False

    def overridden(self, network: str, type_: str) -> Transport:
        """With the `migration_network` and `migration_type` of one call. Raises ValueError for an invalid network."""
        chosen = Transport(canonical_network(network), self.insecure, is_explicit=True) if network else self
        return replace(chosen, insecure=type_ == "insecure") if type_ else chosen


@dataclass(frozen=True, slots=True)
class Transports:
    migration: Transport
    replication: Transport


def read_transports(datacenter_cfg: bytes) -> Transports:
    """What `replication` leaves out is taken from `migration`."""
    values = read_key_values(datacenter_cfg).values
    legacy = Transport(insecure=before_comment(values.get("migration_unsecure", "")) == "1")
    migration = _read("migration", values.get("migration", ""), legacy)
    return Transports(migration, _read("replication", values.get("replication", ""), migration))


def canonical_network(text: str) -> str:
    """Accepts host bits and a dotted netmask, as in `10.1.2.7/255.255.255.0`. Raises ValueError."""
    if "/" not in text or "%" in text:
        raise ValueError(text)
    return str(ipaddress.ip_network(text.strip(), strict=False))


def _read(option: str, text: str, default: Transport) -> Transport:
    if not (text := before_comment(f" {text}").strip()):
        return default
    try:
        given = read_property_string(text, "type")
        type_ = given.pop("type", "").lower()
        chosen = Transport(canonical_network(given.pop("network")), default.insecure) if "network" in given else default
        if not given and type_ in ("", "secure", "insecure"):
            return chosen.overridden("", type_)
    except ValueError:
        pass
    problem = Message("The option '{option}: {value}' in datacenter.cfg is invalid.", option=option, value=text)
    return Transport(problem=problem)
