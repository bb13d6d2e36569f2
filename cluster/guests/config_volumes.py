"""The volumes that a guest's config refers to. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from cluster.errors import NotFound
from cluster.guests import cloud_init
from cluster.guests.config import GuestConfig
from cluster.guests.drives import base_of, volume_in
from cluster.guests.keys import is_drive, is_mount
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.snapshots import STATE_KEYS
from cluster.guests.volume_ids import file_of, renamed
from cluster.message import Message


def volumes_of(config: GuestConfig) -> list[str]:
    """All volumes in the current and pending settings and in snapshots, except those with `shared=1`."""
    drives = (parse_properties(values[key], "file") for values, key in volume_settings(config))
    named = [each.get("file", "none") for each in drives if not is_true(each.get("shared"))]
    return [each for each in dict.fromkeys([*named, *cloud_init.own_documents(config.main).values()]) if each != "none"]


def check_has_disk(config: GuestConfig, key: str) -> None:
    """Raises NotFound, with the text that clients match."""
    if key not in config.main:
        raise NotFound(Message("disk '{disk}' does not exist", disk=key))


def volume_uses(config: GuestConfig) -> dict[str, dict[str, Any]]:
    """How the config uses each volume, as the API's migration precondition reports it."""
    snapshot_names = {id(values): name for name, values in config.snapshots.items()}
    found: dict[str, dict[str, Any]] = {}
    for values, key in volume_settings(config):
        volume, options = volume_in(key, values[key]), parse_properties(values[key], "file")
        is_unused = key.startswith("unused")
        flags = {
            "cdrom": options.get("media") == "cdrom",
            "is_attached": values is config.main and not is_unused,
            "is_cloudinit": cloud_init.is_disc(volume),
            "is_tpmstate": key == "tpmstate0",
            "is_unused": is_unused,
            "is_vmstate": key == "vmstate",
            "replicate": is_true(options.get("replicate"), True),
            "shared": is_true(options.get("shared")),
        }
        use = found.setdefault(volume, {})
        use |= {name: int(value or use.get(name, 0)) for name, value in flags.items()}
        if is_drive(key):
            use.setdefault("drivename", key)
        if values is config.pending:
            use["referenced_in_pending"] = 1
        elif values is not config.main:
            use.setdefault("referenced_in_snapshot", {})[snapshot_names[id(values)]] = 1
    return found


def rename_volumes(config: GuestConfig, names: Mapping[str, str]) -> None:
    for values, key in volume_settings(config):
        if (volume := volume_in(key, values[key])) in names:
            values[key] = values[key].replace(volume, names[volume], 1)


def rename_files(config: GuestConfig, files: Mapping[str, str]) -> None:
    """Give volumes a new last part of their ID, also where they are named as the base of a linked clone."""
    for values, key in volume_settings(config):
        if volume := volume_in(key, values[key]):
            new = renamed(volume, files.get(volume, file_of(volume)))
            if (base := base_of(volume)) in files:
                new = renamed(base, files[base]) + new.removeprefix(base)
            values[key] = values[key].replace(volume, new, 1)


def volume_settings(config: GuestConfig) -> Iterator[tuple[dict[str, str], str]]:
    for values in (config.main, config.pending, *config.snapshots.values()):
        for key in values:
            if is_drive(key) or is_mount(key) or key.startswith("unused") or key in STATE_KEYS:
                yield values, key
