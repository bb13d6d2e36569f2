"""Deleting a guest with `destroy-unreferenced-disks`."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.guests.trash_names import unmarked
from tests.api.on_node.conftest import NODE, RealNode


@pytest.mark.parametrize(("kind", "folder"), [("qemu", "qemu-server"), ("lxc", "lxc")])
async def test_only_disks_that_nothing_uses_go_to_the_trash_with_the_guest(
    site: RealNode, kind: str, folder: str
) -> None:
    async def volumes() -> list[str]:
        listed = await site.api("GET", f"{NODE}/storage/local/content", references=1)
        return sorted(unmarked(each["volid"]) for each in listed)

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


async def allocate(site: RealNode, name: str) -> str:
    return await site.api("POST", f"{NODE}/storage/local/content", vmid=100, filename=name, size="1M")


async def survives_deletion(site: RealNode, volume: str, user: str = "root@pam") -> bool:
    await site.node.write("nodes/alpha/qemu-server/100.conf", "memory: 64\n")
    status = await site.failure("DELETE", f"{NODE}/qemu/100", user, **{"destroy-unreferenced-disks": 1, "for-good": 1})
    assert status.startswith(("OK", "WARNINGS"))
    return volume in [each["volid"] for each in await site.api("GET", f"{NODE}/storage/local/content")]


@pytest.mark.parametrize("by_storage", [True, False])
async def test_a_disk_that_is_used_through_a_symbolic_link_stays(site: RealNode, tmp_path, by_storage) -> None:
    volume, link = await allocate(site, "vm-100-disk-0.raw"), tmp_path / "link"
    path = Path((await site.api("GET", f"{NODE}/storage/local/content/{volume}"))["path"])
    link.symlink_to(path.parents[2] if by_storage else path)
    if by_storage:
        await site.api("POST", "/storage", storage="alias", type="dir", path=str(link), content="images")
    name = volume.replace("local", "alias") if by_storage else link
    await site.node.write("nodes/alpha/qemu-server/101.conf", f"scsi0: {name}\n")
    assert await survives_deletion(site, volume)


async def test_the_user_needs_a_privilege_on_the_storage(site: RealNode) -> None:
    volume = await allocate(site, "vm-100-disk-0.raw")
    await site.add_vm_admin("joe@pve")
    assert await survives_deletion(site, volume, "joe@pve")
    await site.api("PUT", "/access/acl", path="/storage/local", roles="PVEDatastoreUser", users="joe@pve")
    assert not await survives_deletion(site, volume, "joe@pve")


async def test_an_incomplete_copy_is_not_a_disk(site: RealNode) -> None:
    assert await survives_deletion(site, await allocate(site, "vm-100-partial-0123abcd.raw"))


async def test_a_copy_cannot_take_the_name_of_a_missing_disk_in_the_trash(site: RealNode) -> None:
    volume, lost = await allocate(site, "vm-100-disk-0.raw"), "local:101/vm-101-disk-0.raw"
    await site.node.write("nodes/alpha/qemu-server/101.conf", f"scsi0: {lost}\n")
    await site.api("DELETE", f"{NODE}/qemu/101")
    assert "trash" in await site.failure("POST", f"{NODE}/storage/local/content/{volume}", target=lost)
