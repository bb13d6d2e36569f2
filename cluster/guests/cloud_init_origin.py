"""What a VM's cloud-init instance ID depends on besides its settings. Pure.

cloud-init treats another ID as another machine, and replaces the SSH host keys. The ID is a hash of the settings, so
the config records in `meta` how it is computed. See docs/decisions/cloud-init.md.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, MutableMapping
from dataclasses import dataclass
from enum import Enum

from cluster.guests.layout import Layout, layout_of, record_layout
from cluster.guests.properties import parse_properties, render_properties

_ORIGIN, _DNS, _NO_DNS = "ci", "ci-dns", "none"
_SERVER = re.compile(r"[0-9]+(\.[0-9]+){3}|[0-9a-f]*:[\w:.%-]+", re.IGNORECASE | re.ASCII)
_DOMAIN = re.compile(r"[\w.-]+", re.ASCII)


class Origin(Enum):
    LEGACY = ""  # Quire up to 0.4.0 created or started the VM
    PROXMOX = "pve"
    QUIRE = "quire"


@dataclass(frozen=True, slots=True)
class Dns:
    """A node's DNS servers and its first search domain."""

    servers: tuple[str, ...] = ()
    domain: str = ""

    @classmethod
    def of(cls, words: list[str]) -> Dns:
        """From addresses and domains in any order. Other words are skipped."""
        domains = (each for each in words if _DOMAIN.fullmatch(each) and not _SERVER.fullmatch(each))
        return cls(tuple(filter(_SERVER.fullmatch, words)), next(domains, ""))


NEW = f"{_ORIGIN}={Origin.QUIRE.value}"  # for the `meta` of a new VM


def origin_of(values: Mapping[str, str]) -> Origin:
    """Without a record, the config shows it: earlier releases recorded the layout at the creation or first start."""
    meta = _meta(values)
    if meta.get(_ORIGIN) in {each.value for each in Origin}:
        return Origin(meta[_ORIGIN])
    return Origin.LEGACY if "layout" in meta or layout_of(values) is Layout.LEGACY else Origin.PROXMOX


def pinned_dns(values: Mapping[str, str]) -> Dns | None:
    """The node's DNS settings at the VM's first start. They stand in for the current ones in the instance ID."""
    text = _meta(values).get(_DNS)
    return None if text is None else Dns() if text == _NO_DNS else Dns.of(text.split(";"))


def is_settled(values: Mapping[str, str]) -> bool:
    """Whether the instance ID is the same on every node."""
    return origin_of(values) is Origin.LEGACY or pinned_dns(values) is not None


def record(values: MutableMapping[str, str], origin: Origin, dns: Dns | None = None) -> None:
    record_layout(values)  # it is derived from `meta` too
    pin = "" if dns is None else ";".join(filter(None, (*dns.servers, dns.domain))) or _NO_DNS
    meta = _meta(values) | {_ORIGIN: origin.value, _DNS: pin}
    values["meta"] = render_properties({name: text for name, text in meta.items() if text})


def cloned(source: Mapping[str, str]) -> dict[str, str]:
    """A clone is a new VM. That of a legacy VM has a system inside that was set up for the legacy drive."""
    values = dict(source)
    if origin_of(values) is not Origin.LEGACY:
        record(values, Origin.QUIRE)
    return values


def follow_format(values: MutableMapping[str, str], citype_before: str | None) -> None:
    """A legacy VM has a NoCloud drive until its `citype` changes to another format."""
    if values.get("citype", "nocloud") not in ("nocloud", citype_before) and origin_of(values) is Origin.LEGACY:
        record(values, Origin.QUIRE, Dns())


def _meta(values: Mapping[str, str]) -> dict[str, str]:
    return parse_properties(values.get("meta", ""))
