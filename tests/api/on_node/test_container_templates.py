"""The base volumes of a container template, and its clones. The pools are simulated."""

import stat

import pytest

from datacenter import gateway
from tests.api.on_node.conftest import NODE, RealNode
from tests.node.alone import alone
from tests.waiting import until

CT = f"{NODE}/lxc/100"
POOLS = "\nzfspool: zfs\n\tpool tank\n\nlvmthin: thin\n\tvgname pve\n\tthinpool data\n"


@pytest.fixture
async def site(tmp_path, settings):
    async with alone(tmp_path / "alpha", hypervisor="simulated", simulated_hardware=True) as node:
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        await (site := RealNode(node)).append("storage.cfg", POOLS)
        await until(lambda: site.daemon.storages.room("zfs") and site.daemon.storages.room("thin"))
        yield site
        await gateway.client().close()


async def make_template(site, storage):
    await site.api("POST", f"{NODE}/lxc", vmid=100, ostemplate=__file__, rootfs=f"{storage}:0.015625")
    await site.api("POST", f"{CT}/template")


async def root_of(site, guest_id):
    return (await site.api("GET", f"{NODE}/lxc/{guest_id}/config"))["rootfs"].partition(",")[0]


async def clone(site, guest_id, **given):
    """Its root volume, and whether that is linked."""
    assert await site.failure("POST", f"{CT}/clone", newid=guest_id, **given) == "OK"
    storage, _, name = (root := await root_of(site, guest_id)).partition(":")
    return root, bool((await site.daemon.volumes.look(storage, "look", name=name))["parent"])


async def test_a_clone_on_zfs_is_linked_on_request_and_keeps_its_template(site):
    await make_template(site, "zfs")
    assert await root_of(site, 100) == "zfs:basevol-100-disk-0"
    assert (await site.api("GET", f"{CT}/feature", feature="clone"))["hasFeature"]
    assert await clone(site, 101, full=0) == ("zfs:basevol-100-disk-0/subvol-101-disk-0", True)
    assert await clone(site, 102) == ("zfs:subvol-102-disk-0", False)
    assert await clone(site, 103, full=0, storage="thin") == ("thin:vm-103-disk-0", False)
    assert "base of CT 101" in await site.failure("DELETE", CT)
    assert "must remain a template" in await site.failure("PUT", f"{CT}/config", template=0)
    await site.api("POST", f"{NODE}/lxc/101/snapshot", snapname="first")
    await site.api("PUT", f"{NODE}/lxc/101/resize", disk="rootfs", size="+1M")
    await site.api("PUT", f"{NODE}/lxc/101/config", hostname="web")
    for guest_id in (101, 102, 100):
        await site.api("DELETE", f"{NODE}/lxc/{guest_id}", **{"for-good": 1})
    assert await site.api("GET", f"{NODE}/storage/zfs/content") == []


async def test_a_clone_on_lvm_thin_is_linked_by_default(site):
    await make_template(site, "thin")
    assert await root_of(site, 100) == "thin:base-100-disk-0"
    assert await clone(site, 101) == ("thin:vm-101-disk-0", True)
    assert await clone(site, 102, full=1) == ("thin:vm-102-disk-0", False)


async def test_an_image_file_is_a_base_image_that_is_copied(site):
    await make_template(site, "local")
    assert await root_of(site, 100) == "local:100/base-100-disk-0.raw"
    assert not (await site.api("GET", f"{CT}/feature", feature="clone"))["hasFeature"]
    assert await clone(site, 101, full=0) == ("local:101/vm-101-disk-0.raw", False)

    await site.api("POST", f"{NODE}/vzdump", vmid=100, storage="local")
    (backup,) = await site.api("GET", f"{NODE}/storage/local/content", content="backup")
    await site.api("POST", f"{NODE}/lxc", vmid=102, ostemplate=backup["volid"], restore=1)
    assert await root_of(site, 102) == "local:102/base-102-disk-0.raw"
    await site.api("POST", f"{NODE}/lxc/102/move_volume", volume="rootfs", storage="thin", delete=1)
    assert await root_of(site, 102) == "thin:base-102-disk-0"

    await site.api("PUT", f"{CT}/resize", disk="rootfs", size="+1M")
    assert not (image := site.local / "images/100/base-100-disk-0.raw").stat().st_mode & stat.S_IWUSR
    await site.api("PUT", f"{CT}/config", template=0)
    await site.api("POST", f"{CT}/status/start")
    assert image.stat().st_mode & stat.S_IWUSR
