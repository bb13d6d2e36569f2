"""Read and write the whole content of an EFI disk or a TPM state volume, in any image format."""

from __future__ import annotations

import base64

from cluster.node.guests.volumes.disks import Disks


async def read_state(disks: Disks, volume: str) -> bytes:
    """The content without trailing zeros, so a volume that was never written is empty."""
    return base64.b64decode(await disks.act(volume, "dump"))


async def write_state(disks: Disks, volume: str, data: bytes) -> None:
    """Replace the content, growing the volume if it is too small. The data is on disk when this returns."""
    size = await disks.size(volume)
    if len(data) > size:
        await disks.act(volume, "resize", size=len(data))
    covered = len(await read_state(disks, volume))
    await disks.act(volume, "fill", data=base64.b64encode(data.ljust(covered, b"\0")).decode())


async def copy_state(disks: Disks, source: str, target: str) -> None:
    await write_state(disks, target, await read_state(disks, source))
