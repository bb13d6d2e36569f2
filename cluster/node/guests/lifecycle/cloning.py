"""The settings and disks that a clone of a VM gets. Pure."""

from __future__ import annotations

from cluster.guests import cloud_init
from cluster.guests.config import Values
from cluster.guests.drives import DriveWish, Wish, is_base, owner_of, read_wish
from cluster.guests.firmware import STATE_DISKS
from cluster.guests.keys import series_name
from cluster.guests.layout import cloned_meta
from cluster.guests.properties import parse_properties
from cluster.guests.volume_ids import file_of, on_pool
from cluster.storage import names

NOT_CLONED = ("lock", "parent", "template", "smbios1", "vmgenid", "description", "protection")


def settings(source: Values, now_s: int) -> Values:
    """Without the source's identity and its unused disks."""
    return {
        key: _without_mac(value) if series_name(key) == "net" else value
        for key, value in (source | {"meta": cloned_meta(source, now_s)}).items()
        if key not in NOT_CLONED and series_name(key) != "unused"
    }


def drive(key: str, value: str, storage: str, format: str, template_id: int | None) -> DriveWish:
    """Only the read-only images of `template_id` are linked to: any other could change under the clone."""
    given = parse_properties(value, "file")
    volume = given.pop("file", "none")
    is_disc = given.get("media") == "cdrom"
    if is_disc and cloud_init.is_disc(volume):
        return read_wish(key, f"{storage or volume.partition(':')[0]}:cloudinit")
    if is_disc:
        return DriveWish(key, Wish.THERE, source=volume, options=given, storage=volume.partition(":")[0])
    links = template_id is not None and owner_of(volume) == template_id and is_base(volume)
    given.pop("size", None)
    source_format = given.pop("format", "raw")
    links = links and key not in STATE_DISKS  # the firmware reads these two as plain files
    format = format or ("raw" if on_pool(volume) else names.format_of_image(file_of(volume)))
    if links:
        return DriveWish(key, Wish.LINK, volume.partition(":")[0], source=volume, options=given)
    return DriveWish(
        key, Wish.COPY, storage or volume.partition(":")[0], 0, volume, format, given, source_format=source_format
    )


def _without_mac(value: str) -> str:
    model, _, rest = value.partition(",")
    return ",".join(filter(None, [model.partition("=")[0], rest]))
