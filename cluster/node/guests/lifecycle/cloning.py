"""The settings and disks that a clone of a VM gets. Pure."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from cluster.errors import wrong_field
from cluster.guests import cloud_init, cloud_init_origin
from cluster.guests.config import Values
from cluster.guests.drives import DriveWish, Wish, check_size, is_base, owner_of, read_wish
from cluster.guests.firmware import STATE_DISKS
from cluster.guests.keys import series_name
from cluster.guests.layout import cloned_meta
from cluster.guests.machine import disk_size
from cluster.guests.properties import parse_properties, size_bytes, size_text
from cluster.guests.volume_ids import file_of, format_of, on_pool
from cluster.message import Message
from cluster.node.guests.status.listing import boot_disk
from cluster.storage import names

NOT_CLONED = ("lock", "parent", "template", "smbios1", "vmgenid", "description", "protection")


@dataclass(frozen=True, slots=True)
class Customization:
    """How a full clone differs from its source. An empty value deletes its key."""

    values: Values = field(default_factory=dict)
    disk_size: str = ""  # of the boot disk
    start: bool = False


def with_disk_size(wishes: list[DriveWish], values: Values, text: str) -> list[DriveWish]:
    """Raises InvalidInput."""
    if not (key := boot_disk(values)):
        raise wrong_field("disk-size", Message("The template has no disk."))
    if (size := size_bytes(text)) is None:
        raise wrong_field("disk-size", Message("must be like {example}", example="32G"))
    if size < (current := disk_size(values[key])):
        raise wrong_field(
            "disk-size", Message("The template's disk has {size} and cannot shrink.", size=size_text(current))
        )
    check_size("disk-size", size)
    return [replace(each, size=size) if each.key == key else each for each in wishes]


def settings(source: Values, now_s: int) -> Values:
    """Without the source's identity and its unused disks."""
    return {
        key: _without_mac(value) if series_name(key) == "net" else value
        for key, value in (source | {"meta": cloned_meta(cloud_init_origin.cloned(source), now_s)}).items()
        if key not in NOT_CLONED and series_name(key) != "unused"
    }


def drive(key: str, value: str, storage: str, format: str, template_id: int | None) -> DriveWish:
    """Only the read-only images of `template_id` are linked to: any other could change under the clone."""
    given = parse_properties(value, "file")
    volume = given.pop("file", "none")
    is_disc = given.get("media") == "cdrom"
    if is_disc and cloud_init.is_disc(volume):
        return read_wish(key, f"{storage or volume.partition(':')[0]}:cloudinit,format={format or format_of(volume)}")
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
