"""What a machine's settings say of its disks, network cards and addresses, in parts that a page can show. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from cluster.guests.properties import split_option

DISKS, UNUSED = ("scsi", "virtio", "sata", "ide", "efidisk", "tpmstate", "mp"), "unused"
MODELS = ("virtio", "e1000", "e1000e", "rtl8139", "vmxnet3")
_NUMBERED = re.compile(r"([a-z]+)([0-9]+)")


def series(key: str) -> str:
    """`scsi0` → scsi; nothing for a key that is not one of several."""
    match = _NUMBERED.fullmatch(key)
    return match[1] if match else ""


def in_order(keys: Iterable[str]) -> list[str]:
    """scsi2 before scsi10."""
    return sorted(keys, key=lambda key: (series(key) or key, int("0" + re.sub(r"\D", "", key))))


def parts(text: Any) -> dict[str, str]:
    """`vm:100/disk.qcow2,size=32G` → {"": "vm:100/disk.qcow2", "size": "32G"}"""
    found: dict[str, str] = {}
    for part in str(text).split(","):
        name, value = split_option(part)
        found.setdefault("" if name in ("file", "volume") else name, value)
    return found


def is_disc(value: Any) -> bool:
    """Whether a drive is one for discs."""
    return parts(value).get("media") == "cdrom"


def card(value: Any) -> dict[str, str]:
    """`virtio=BC:24:11:00:00:01,bridge=vmbr0` → its model, its address, and the rest."""
    found = parts(value)
    model = next((name for name in MODELS if name in found), "") or found.get("model") or found.get("", "")
    address = found.get(model, "") or found.get("macaddr", "") or found.get("hwaddr", "")
    rest = {name: text for name, text in found.items() if name not in ("", model, "model", "macaddr")}
    return {**rest, "model": model, "address": address}


def disks(config: Mapping[str, Any]) -> list[dict[str, str]]:
    """Those in use, discs aside."""
    keys = in_order(key for key in config if series(key) in DISKS and not is_disc(config[key]))
    found = {key: parts(config[key]) for key in ("rootfs", *keys) if key in config}
    return [{"key": key, "volume": each.get("", ""), "size": each.get("size", "")} for key, each in found.items()]


def cards(config: Mapping[str, Any]) -> list[dict[str, str]]:
    """With the addresses that cloud-init gives them."""
    keys = in_order(key for key in config if series(key) == "net")
    return [{"key": key, **card(config[key]), "ip": _given(config, key)} for key in keys]


def _given(config: Mapping[str, Any], key: str) -> str:
    found = parts(config.get(key.replace("net", "ipconfig"), config[key]))
    return " ".join(found[name].partition("/")[0] for name in ("ip", "ip6") if found.get(name))
