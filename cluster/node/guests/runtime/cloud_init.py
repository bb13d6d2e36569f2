"""The cloud-init drive, which is regenerated at every start and on request."""

from __future__ import annotations

import asyncio
import base64
import io
from collections.abc import Mapping

from cluster.errors import Conflict, NotFound
from cluster.guests import cloud_init
from cluster.guests.changes import apply_pending
from cluster.guests.config import GuestConfig
from cluster.guests.drives import CLOUD_INIT_BYTES
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.password_hash import hashed
from cluster.node.guests.volumes.disks import Disks

LABEL = "cidata"
PASSWORD, MASK = "cipassword", "**********"


def kept(values: Mapping[str, str]) -> dict[str, str]:
    """The values as they are stored, with the password hashed. Raises InvalidInput, Unavailable."""
    return {key: hashed(value, key) if key == PASSWORD else value for key, value in values.items()}


def changes(files: GuestFiles, guest_id: int) -> list[dict[str, str | int]]:
    config = files.find(guest_id).config
    apply_pending(config, cloud_init.is_for_it)
    rows = cloud_init.changes(config, config.main)
    return [
        {
            name: MASK if row["key"] == PASSWORD and name in ("value", "pending") else value
            for name, value in row.items()
        }
        for row in rows
    ]


def document(files: GuestFiles, guest_id: int, part: str) -> str:
    """The generated document, with the password masked. Snippets are left out, because they often hold secrets."""
    values = files.here(guest_id).config.main
    shown = values | {PASSWORD: MASK} if part == "user" and PASSWORD in values else values
    return cloud_init.documents(shown, guest_id)[part]


async def documents(disks: Disks, values: Mapping[str, str], guest_id: int) -> dict[str, str]:
    """By part, including custom snippets. Raises InvalidInput, NotFound, Unavailable."""
    own = {part: await disks.act(volume, "read") for part, volume in cloud_init.own_documents(values).items()}
    return cloud_init.documents(values, guest_id, own)


async def write_disc(disks: Disks, values: Mapping[str, str], guest_id: int) -> None:
    if volume := cloud_init.drive_of(values):
        made = await documents(disks, values, guest_id)
        image = base64.b64encode(await asyncio.to_thread(disc, made)).decode()
        try:
            await disks.act(volume, "fill", data=image)
        except NotFound:  # it was deleted with another guest that had this ID
            await disks.empty(guest_id, volume, CLOUD_INIT_BYTES)
            await disks.act(volume, "fill", data=image)


async def renew(files: GuestFiles, disks: Disks, guest_id: int, user: str) -> None:
    """Includes pending cloud-init changes. A running guest reads them at its next boot."""

    def edit(config: GuestConfig) -> GuestConfig:
        apply_pending(config, cloud_init.is_for_it)
        cloud_init.note_disc(config)
        return config.copy()

    if not cloud_init.drive_of(files.here(guest_id).config.main):
        raise Conflict(
            Message(
                "VM {guest_id} has no cloud-init drive. Add one, for example ide2: STORAGE:cloudinit.",
                guest_id=guest_id,
            )
        )
    config = await files.change(guest_id, edit, user)
    await write_disc(disks, config.main, guest_id)


def disc(made: Mapping[str, str]) -> bytes:
    """An ISO 9660 image of the documents, labeled `cidata`."""
    import pycdlib  # takes a tenth of a second, and many nodes never need it

    iso = pycdlib.PyCdlib()
    iso.new(interchange_level=3, joliet=3, rock_ridge="1.09", vol_ident=LABEL)
    for part, name in cloud_init.FILES.items():
        data = made[part].encode()
        short = f"/{part.upper()}.;1"
        iso.add_fp(io.BytesIO(data), len(data), short, rr_name=name, joliet_path=f"/{name}")
    image = io.BytesIO()
    iso.write_fp(image)
    iso.close()
    return image.getvalue()
