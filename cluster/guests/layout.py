"""Which arrangement of virtual hardware a VM has. Pure.

A guest names its NICs and disks after their addresses and IDs, so a VM keeps its layout for life. The config records
it in `meta`. See docs/decisions/guests.md.
"""

from __future__ import annotations

from collections.abc import Mapping, MutableMapping
from enum import Enum

from cluster.guests.properties import parse_properties, render_properties

# The keys that adoption writes. Proxmox VE has added a `vmgenid` since before it knew `boot: order=`.
_CONVERTED = frozenset({"boot", "cores", "cpu", "machine", "memory", "smbios1"})


class Layout(Enum):
    LEGACY = "1"  # of release 0.2.0
    STANDARD = "2"  # the same as on Proxmox VE


def layout_of(values: Mapping[str, str]) -> Layout:
    """Without a record, the config shows its origin: Quire 0.2.0 wrote `ctime`, but never `creation-qemu`."""
    meta = parse_properties(values.get("meta", ""))
    if meta.get("layout") in {each.value for each in Layout}:
        return Layout(meta["layout"])
    if meta:
        return Layout.LEGACY if "ctime" in meta and "creation-qemu" not in meta else Layout.STANDARD
    was_adopted = values.keys() >= _CONVERTED and "vmgenid" not in values and values["boot"].startswith("order=")
    return Layout.LEGACY if was_adopted else Layout.STANDARD


def record_layout(values: MutableMapping[str, str]) -> None:
    values["meta"] = render_properties({"layout": layout_of(values).value} | parse_properties(values.get("meta", "")))


def cloned_meta(values: Mapping[str, str], now_s: int) -> str:
    """A clone has its source's system inside, so it needs the same hardware."""
    meta = parse_properties(values.get("meta", "")) | {"layout": layout_of(values).value}
    return render_properties(meta | ({"ctime": str(now_s)} if "ctime" in meta else {}))
