"""A VM's boot order. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, MutableMapping

from cluster.guests.keys import DRIVES, series_of
from cluster.guests.properties import parse_properties, render_properties


def devices(values: Mapping[str, str]) -> tuple[str, ...]:
    """The keys that a VM boots from: those in `order`, or those that the letters of the older notation stand for."""
    given = parse_properties(values.get("boot", ""), "legacy")
    if "order" in given:
        return tuple(key for key in given["order"].split(";") if key in values)
    if values.get("boot") in ("", "order="):
        return ()
    numbered = sorted((series, key) for key in values if (series := series_of(key)))
    drives = [key for bus in DRIVES[:4] for series, key in numbered if series[0] == bus]
    cd_drives = [key for key in drives if parse_properties(values[key], "file").get("media") == "cdrom"]
    by_letter = {
        "c": [key for key in drives if key == values.get("bootdisk") and key not in cd_drives],
        "d": cd_drives,
        "n": [key for series, key in numbered if series[0] == "net"],
    }
    return tuple(key for letter in given.get("legacy", "cdn") for key in by_letter.get(letter, ()))


def without(boot: str, keys: Collection[str]) -> str:
    """The value of `boot` without these devices. It is empty if none is left: Proxmox VE cannot read `order=`."""
    given = parse_properties(boot, "legacy")
    order = given.get("order", "").split(";")
    kept = [key for key in order if key not in keys]
    if kept == order:
        return boot
    return render_properties(given | {"order": ";".join(kept)}, "legacy") if kept else ""


def appended(boot: str, keys: Collection[str]) -> str:
    """The value of `boot` with these devices last. The older notation includes all CD drives anyway."""
    given = parse_properties(boot, "legacy")
    if not keys or (boot.strip() and "order" not in given):
        return boot
    order = dict.fromkeys([*filter(None, given.get("order", "").split(";")), *keys])
    return render_properties(given | {"order": ";".join(order)}, "legacy")


def remove(values: MutableMapping[str, str], keys: Collection[str]) -> None:
    if "boot" in values:
        values["boot"] = without(values["boot"], keys)
