"""The cloud-init drive, which is regenerated at every start and on request."""

from __future__ import annotations

import asyncio
import base64
import io
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from cluster.errors import InvalidInput, NotFound
from cluster.guests import cloud_init, cloud_init_changes, cloud_init_origin, snapshots
from cluster.guests.changes import apply_pending
from cluster.guests.cloud_init_documents import MASK, Documents, Drive
from cluster.guests.cloud_init_origin import Dns, Origin, is_settled, origin_of
from cluster.guests.config import GuestConfig
from cluster.guests.drives import CLOUD_INIT_BYTES
from cluster.guests.volume_ids import storage_of
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.password_hash import check_hashable, hashed
from cluster.node.guests.volumes.disks import Disks

PASSWORD = "cipassword"

NodeDns = Callable[[], Mapping[str, str]]  # `search`, and `dns1` to `dns3`


def kept(values: Mapping[str, str], before: Mapping[str, str] | None = None) -> dict[str, str]:
    """The values as they are stored in a VM that had the settings `before`. Raises InvalidInput, Unavailable."""
    if PASSWORD not in values:
        return dict(values)
    after = {**(before or {}), **values}
    cloud_init_origin.follow_format(after, (before or {}).get("citype"))
    if cloud_init.is_for_cloudbase(after):
        check_hashable(values[PASSWORD], PASSWORD)
        return dict(values)
    return {**values, PASSWORD: hashed(values[PASSWORD], PASSWORD)}


@dataclass(frozen=True)
class CloudInitDrives:
    files: GuestFiles
    disks: Disks
    node_dns: NodeDns

    def changes(self, guest_id: int) -> list[dict[str, str | int]]:
        config = self.files.find(guest_id).config
        return [
            {
                name: MASK if row["key"] == PASSWORD and name in ("value", "pending") else value
                for name, value in row.items()
            }
            for row in cloud_init_changes.rows(config)
        ]

    def has_plain_password(self, guest_id: int) -> bool:
        config = self.files.here(guest_id).config
        passwords = (values[PASSWORD] for values in (config.main, config.pending) if PASSWORD in values)
        return not all(map(cloud_init.is_hash, passwords))

    async def document(self, guest_id: int, part: str) -> str:
        """The generated document, with the password masked. Snippets are left out, because they often hold secrets."""
        config = self.files.here(guest_id).config
        is_hashed = part == "meta" and "cicustom" not in config.main
        _update(config, await self.dns_to_pin(config.main, guest_id) if is_hashed else self._dns())
        return Documents(config.main, guest_id, self._dns()).dump(part)

    async def dns_to_pin(self, values: Mapping[str, str], guest_id: int) -> Dns:
        """For `note_disc`. The instance ID of a VM from Proxmox VE depends on the DNS settings of its former node."""
        volume = cloud_init.drive_of(values)
        if not volume or is_settled(values) or origin_of(values) is not Origin.PROXMOX:
            return self._dns()
        try:
            image = base64.b64decode(await self.disks.act(volume, "dump"))
        except (InvalidInput, NotFound):  # too large to read, or missing
            # Fails if the whole storage is missing: the drive may still appear.
            await self.disks.on_storage(storage_of(volume), "list", content="images", guest=guest_id)
            return self._dns()
        return (await self._documents(values, guest_id)).former_dns(image)

    async def write(self, values: Mapping[str, str], guest_id: int, warn: Callable[[str], None]) -> None:
        if not (volume := cloud_init.drive_of(values)):
            return
        for warning in cloud_init.warnings(values):
            warn(warning)
        documents = await self._documents(values, guest_id)
        if not is_settled(values):  # a start without quorum records nothing, so the drive keeps the DNS settings
            documents = replace(documents, dns=await self.dns_to_pin(values, guest_id))
        image = base64.b64encode(await asyncio.to_thread(lambda: iso_image(documents.drive()))).decode()
        try:
            await self.disks.act(volume, "fill", data=image)
        except NotFound:  # it was deleted with another guest that had this ID
            await self.disks.empty(guest_id, volume, CLOUD_INIT_BYTES)
            await self.disks.act(volume, "fill", data=image)

    async def renew(self, guest_id: int, user: str) -> None:
        """A running guest reads the drive at its next boot. A VM without a drive is no error."""
        config = self.files.here(guest_id).config
        snapshots.check_unlocked(config)
        if not cloud_init.drive_of(config.main):
            return
        dns = await self.dns_to_pin(config.main, guest_id)
        config = await self.files.change(guest_id, lambda config: _update(config, dns), user)
        await self.write(config.main, guest_id, lambda _warning: None)  # the next start shows them

    async def _documents(self, values: Mapping[str, str], guest_id: int) -> Documents:
        """Including custom snippets. Raises InvalidInput, NotFound, Unavailable."""
        volumes = cloud_init.own_documents(values)
        snippets = {part: (await self.disks.act(each, "read")).encode("latin-1") for part, each in volumes.items()}
        return Documents(values, guest_id, self._dns(), snippets)

    def _dns(self) -> Dns:
        return Dns.of(" ".join(self.node_dns().values()).split())


def _update(config: GuestConfig, dns: Dns) -> GuestConfig:
    apply_pending(config, cloud_init.is_for_it)
    cloud_init.note_disc(config, dns)
    return config.copy()


def iso_image(drive: Drive) -> bytes:
    """ISO 9660, with the full names in Rock Ridge for Linux and in Joliet for Windows."""
    import pycdlib  # takes a tenth of a second, and many nodes never need it

    def short(path: PurePosixPath) -> str:
        return re.sub("[^A-Z0-9/]", "_", str(path).upper())

    iso = pycdlib.PyCdlib()
    iso.new(interchange_level=3, joliet=3, rock_ridge="1.09", vol_ident=drive.label)
    files = {PurePosixPath("/", path): text.encode() for path, text in drive.files.items()}
    for folder in sorted({folder for path in files for folder in path.parents if folder.name}):
        iso.add_directory(short(folder), rr_name=folder.name, joliet_path=str(folder))
    for path, data in files.items():
        iso.add_fp(io.BytesIO(data), len(data), f"{short(path)}.;1", rr_name=path.name, joliet_path=str(path))
    image = io.BytesIO()
    iso.write_fp(image)
    iso.close()
    return image.getvalue()
