"""Who owns a volume, who refers to it, and what may therefore be done with it. Pure.

A disk image belongs to the guest in whose directory it is stored, or whose ID is in its name on a pool. Only that guest
may delete, rename or roll back the image, and only while nothing else refers to it. The exception is a guest that a
join has renumbered, which may snapshot and roll back its disks. `node/guests/volumes/ownership.py`
finds the references.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from cluster.formats.download_urls import url_fault
from cluster.guests import cloud_init, trash_names, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.drives import DriveWish, base_of, is_address, is_base, is_memory, owner_of, volume_in
from cluster.guests.keys import Kind, is_drive, is_mount
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.volume_ids import on_pool
from cluster.message import Message, joined


@dataclass(frozen=True, slots=True)
class Reference:
    """One use of a volume in a config. `trash` is the path of the trash entry, empty for an existing guest."""

    volume: str
    kind: Kind
    guest_id: int
    key: str
    snapshot: str = ""
    trash: str = ""
    as_base: bool = False  # the key holds a linked clone of the volume

    def is_current(self, guest_id: int) -> bool:
        """Whether this is one of the guest's own present or pending settings."""
        return self.guest_id == guest_id and not (self.snapshot or self.trash or self.as_base)

    def __str__(self) -> str:
        guest = f"{self.kind.title} {self.guest_id}"
        if self.trash:
            guest = Message("{guest} in the trash", guest=guest)
        if self.key == unfinished.SECTION:
            return Message("a running task of {guest}", guest=guest)
        if self.as_base:
            return Message("{guest}, a linked clone", guest=guest)
        if self.snapshot:
            return Message("snapshot '{name}' of {guest}", name=self.snapshot, guest=guest)
        return joined([guest, f"({self.key})"])


def references(config: GuestConfig, guest_id: int, trash: str = "") -> Iterator[Reference]:
    """Every volume or host path that the config needs. A snapshot that is being deleted needs none."""
    snapshots = [(name, values) for name, values in config.snapshots.items() if values.get("snapstate") != "delete"]
    for snapshot, values in (("", config.main), ("", config.pending), *snapshots):
        for key, value in values.items():
            volume = volume_in(key, value)
            # A cloud-init drive is regenerated at every start, so the next guest may take over one that kept its name.
            if not volume or (trash and cloud_init.is_disc(volume) and not trash_names.is_marked(volume)):
                continue
            yield Reference(volume, config.kind, guest_id, key, snapshot, trash)
            if base := base_of(volume):
                yield Reference(base, config.kind, guest_id, key, snapshot, trash, as_base=True)


def in_progress(config: GuestConfig, guest_id: int, trash: str = "") -> Iterator[Reference]:
    """The volumes that the guest's running operation needs."""
    return (
        Reference(each, config.kind, guest_id, unfinished.SECTION, "", trash) for each in unfinished.volumes(config)
    )


def record_of(wishes: Iterable[DriveWish]) -> dict[str, str]:
    """The record that protects the disk images which an operation copies or attaches; empty if there are none."""
    used = ",".join(each.source for each in wishes if owner_of(each.source) is not None)
    return {unfinished.USES: used} if used else {}


def named_images(config: GuestConfig) -> set[str]:
    """The images that the config names, including unused disks and those in snapshots."""
    sections = (config.main, config.pending, *config.snapshots.values())
    named = (volume_in(key, value) for values in sections for key, value in values.items())
    return {volume for volume in named if owner_of(volume) is not None}


def own_volumes(config: GuestConfig, guest_id: int) -> set[str]:
    return {volume for volume in named_images(config) if owner_of(volume) == guest_id}


def obstacle(volume: str, guest_id: int | None, users: Iterable[Reference]) -> str:
    """Why the guest may not delete, rename or overwrite the volume; empty if it may.

    `users` are the references that the operation would leave behind. `guest_id` is None for a storage administrator,
    who needs to own nothing.
    """
    owner, users = owner_of(volume), list(users)
    if guest_id is not None and owner is None:
        return Message("it is not a guest's disk image")
    if guest_id is not None and owner != guest_id:
        kind = next((each.kind.title for each in users if each.guest_id == owner), "guest")
        return Message("it belongs to {kind} {owner}", kind=kind, owner=owner)
    return Message("it is used by {user}", user=users[0]) if users else ""


def attachment_faults(values: Mapping[str, str], guest_id: int | None) -> dict[str, str]:
    """By key, why the guest may not use the named volume in that way. `guest_id` is None before one is chosen."""
    faults = {key: _attachment_fault(key, value, guest_id) for key, value in values.items()}
    return {key: fault for key, fault in faults.items() if fault}


def _attachment_fault(key: str, value: str, guest_id: int | None) -> str:
    volume, options = volume_in(key, value), parse_properties(value, "file")
    for url in (volume, options.get("import-from", "")):
        if volume and is_address(url) and (fault := url_fault(url)):
            return fault
    if key.startswith("unused"):
        return "" if is_disk_image(volume) else f"{volume or value} is not a disk image"
    if not (is_drive(key) or is_mount(key)):
        return ""
    if source := options.get("import-from"):
        is_image = is_disk_image(source) or _content(source) in ("import", "iso")
        return "" if is_image or source.startswith("/") or is_address(source) else f"{source} is not a disk image"
    if volume.startswith("/") or not ("/" in volume or on_pool(volume)):  # a host path, no volume, or a new one
        return ""
    is_foreign = owner_of(volume) != guest_id
    if owner_of(volume) is not None and cloud_init.is_disc(volume):
        return f"{volume} is the cloud-init drive of guest {owner_of(volume)}" if is_foreign else ""
    is_iso = _content(volume) == "iso" or is_address(volume)
    if options.get("media") == "cdrom":
        return "" if is_iso else f"{volume} is not an ISO image"
    if is_iso:
        return f"{volume} is an ISO image: add media=cdrom, or copy it to a disk with import-from"
    if _content(volume) == "import":
        return f"{volume} must be imported: use STORAGE:0,import-from={volume}"
    if not is_disk_image(volume):
        return f"{volume} is not a disk image"
    if is_foreign and is_base(volume) and not is_true(options.get("ro")):
        return f"{volume} is the disk of a template: clone the template, or add ro=1"
    return ""


def is_disk_image(volume: str) -> bool:
    # Saved memory contains the domain XML, so a guest that could write to it could take over the host.
    return owner_of(volume) is not None and not is_memory(volume)


def has_generated_name(volume: str) -> bool:
    """Whether it is named like a disk that was created for a guest. CSI drivers choose other names."""
    return re.search(r"-disk-[0-9]+(\.\w+)?$", volume) is not None


def _content(volume: str) -> str:
    return volume.partition(":")[2].partition("/")[0]
