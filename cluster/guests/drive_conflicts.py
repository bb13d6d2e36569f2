"""The combinations of a drive's options with which a VM cannot start. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from cluster.guests.keys import series_name
from cluster.guests.properties import parse_properties
from cluster.message import Message

_DIRECTIONS = ("", "_rd", "_wr")


def conflicts(key: str, value: str) -> Iterator[str]:
    """Each reason continues a sentence that starts with the key. `value` is valid and canonical."""
    options = parse_properties(value, "file")
    if series_name(key) == "virtio" and options.get("media") == "cdrom":
        yield Message("cannot be a CD/DVD drive; use ide, sata or scsi")
    limits = {
        _standard(name): name
        for name, text in options.items()
        if name.startswith(("bps", "mbps", "iops")) and text.strip("0.")
    }
    for direction in _DIRECTIONS:
        for limit, needed in (
            (f"mbps{direction}_max", f"mbps{direction}"),
            (f"mbps{direction}_max_length", f"mbps{direction}_max"),
            (f"iops{direction}_max_length", f"iops{direction}_max"),
        ):
            if limit in limits and needed not in limits:
                yield Message("has {limit} without {needed}", limit=limits[limit], needed=needed)
        for total in ("mbps", "iops"):
            if direction and total in limits and (part := limits.get(total + direction)):
                yield Message("has both {limit} and the total limit {total}", limit=part, total=limits[total])


def _standard(name: str) -> str:
    """One name for the spellings of a limit: `bps_rd_length` is `mbps_rd_max_length`."""
    name = name.replace("_max_length", "_length").replace("_length", "_max_length")
    return f"m{name}" if name.startswith("bps") else name
