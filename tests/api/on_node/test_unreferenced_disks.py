"""Deleting a guest with `destroy-unreferenced-disks`."""

from __future__ import annotations

import pytest

from tests.api.on_node.conftest import NODE, RealNode

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("kind", "folder"), [("qemu", "qemu-server"), ("lxc", "lxc")])
async def test_only_disks_that_nothing_uses_go_to_the_trash_with_the_guest(
    site: RealNode, kind: str, folder: str
) -> None:
    async def volumes() -> list[str]:
        return sorted(each["volid"] for each in await site.api("GET", f"{NODE}/storage/local/content"))

    for guest_id in (100, 100, 100, 102):
        await site.daemon.volumes.look("local", "allocate", guest=guest_id, size=1 << 20, format="raw")
    loose, borrowed, in_trash, foreign = await volumes()
    guest, config = f"{NODE}/{kind}/100", f"nodes/alpha/{folder}/100.conf"
    await site.node.write("nodes/alpha/qemu-server/101.conf", f"scsi0: {borrowed}\n")
    await site.node.write(config, f"unused0: {in_trash}\n")
    await site.api("DELETE", guest)
    await site.node.write(config, "memory: 64\n")
    await site.api("DELETE", guest, **{"destroy-unreferenced-disks": 1})
    assert loose in await volumes()
    await site.api("POST", f"{NODE}/deleted-guests/100/restore")
    assert site.daemon.guests.files.settings(100) == {"memory": "64", "unused0": loose}
    await site.node.write(config, "memory: 64\n")
    await site.api("DELETE", guest, **{"destroy-unreferenced-disks": 1, "for-good": 1})
    assert await volumes() == [borrowed, in_trash, foreign]
