"""The paths below /dev that guests name on this node."""

from __future__ import annotations

from collections.abc import Iterator

from cluster.guests.drives import volume_in
from cluster.guests.keys import series_of
from cluster.guests.properties import is_true, parse_properties
from cluster.node.guests.config.files import GuestFiles


def device_paths(files: GuestFiles, *, with_snapshots: bool) -> dict[str, int]:
    """One guest for each path."""
    return {path: guest_id for guest_id, path in guest_devices(files, with_snapshots=with_snapshots)}


def guest_devices(files: GuestFiles, *, with_snapshots: bool) -> Iterator[tuple[int, str]]:
    """A guest on another node counts if its disk is marked as shared, like a SAN's LUN."""
    for guest_id in files.containing("/dev/", own_only=False):
        config = files.find(guest_id).config
        sections = (config.main, config.pending, *(config.snapshots.values() if with_snapshots else ()))
        for key, value in (each for values in sections for each in values.items() if "/dev/" in each[1]):
            options = parse_properties(value, "path")
            path = options.get("path", "") if (series_of(key) or ("",))[0] == "dev" else volume_in(key, value)
            if path.startswith("/dev/") and (files.is_here(guest_id) or is_true(options.get("shared"))):
                yield guest_id, path
        for key, value in config.raw.get("", ()) if files.is_here(guest_id) else ():
            if key == "lxc.mount.entry" and value.startswith("/dev/"):
                yield guest_id, value.split()[0]
