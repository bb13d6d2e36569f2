"""The disc that cloud-init reads, made anew at every start and when somebody asks for it."""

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
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.password_hash import hashed

LABEL = "cidata"
PASSWORD, MASK = "cipassword", "**********"


def kept(values: Mapping[str, str]) -> dict[str, str]:
    """The settings as the file has them: a password as its hash. Raises Unavailable."""
    return {key: hashed(value) if key == PASSWORD else value for key, value in values.items()}


def changes(files: GuestFiles, guest_id: int) -> list[dict[str, str | int]]:
    config = files.find(guest_id).config
    apply_pending(config, cloud_init.is_for_it)
    rows = cloud_init.changes(config, config.main)
    return [
        {name: MASK if row["key"] == PASSWORD and name in ("value", "pending") else told for name, told in row.items()}
        for row in rows
    ]


async def document(files: GuestFiles, disks: Disks, guest_id: int, part: str) -> str:
    """As the next disc has it, but for the password."""
    values = files.here(guest_id).config.main
    shown = values | {PASSWORD: MASK} if part == "user" and PASSWORD in values else values
    return (await documents(disks, shown, guest_id))[part]


async def documents(disks: Disks, values: Mapping[str, str], guest_id: int) -> dict[str, str]:
    """By part, with the snippets that are somebody's own. Raises InvalidInput, NotFound, Unavailable."""
    own = {part: await disks.act(volume, "read") for part, volume in cloud_init.own_documents(values).items()}
    return cloud_init.documents(values, guest_id, own)


async def write_disc(disks: Disks, values: Mapping[str, str], guest_id: int) -> bool:
    """→ whether the machine has such a disc."""
    volume = cloud_init.drive_of(values)
    if volume:
        made = await documents(disks, values, guest_id)
        image = base64.b64encode(await asyncio.to_thread(disc, made)).decode()
        try:
            await disks.act(volume, "fill", data=image)
        except NotFound:  # it went with another guest that had this id meanwhile
            await disks.empty(guest_id, volume, CLOUD_INIT_BYTES)
            await disks.act(volume, "fill", data=image)
    return bool(volume)


async def renew(files: GuestFiles, disks: Disks, guest_id: int, user: str) -> None:
    """With what waits for the next start as far as it is for cloud-init. A system that runs reads it when it starts."""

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
    """The documents as a system finds them: an ISO 9660 image with the label `cidata`."""
    import pycdlib  # takes a tenth of a second, and many nodes never make a disc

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
