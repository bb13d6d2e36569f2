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
    """The value of `boot` without these devices."""
    given = parse_properties(boot, "legacy")
    order = given.get("order", "").split(";")
    kept = [key for key in order if key not in keys]
    return boot if kept == order else render_properties(given | {"order": ";".join(kept)}, "legacy")


def remove(values: MutableMapping[str, str], keys: Collection[str]) -> None:
    if "boot" in values:
        values["boot"] = without(values["boot"], keys)
