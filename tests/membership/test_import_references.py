"""An imported guest uses the same resources after the join, or the plan names it."""

import pytest

from cluster.devices import mappings
from cluster.guests.config import parse
from cluster.network.sdn import files as sdn
from cluster.storage.definition import storages
from cluster.store_files import guest_rights

VM, TRASHED = "nodes/beta/qemu-server/105.conf", "nodes/beta/deleted-guests/106-1.conf"


@pytest.fixture
async def join(world):
    async def joined(own, theirs, force=False):
        await world.create(world.alpha)
        world.alpha.disk.store.files |= theirs
        world.beta.disk.store.files |= own
        world.beta.machines = frozenset({105} if force else ())
        story = await world.join(world.beta, world.alpha, brings=not force, force=force)
        return world.alpha.disk.store.files, story.text

    return joined


def mapped(node, *names):
    return "".join(f"{name}\n\tmap id=8086:1234,node={node},path=0000:01:00.0\n\n" for name in names).encode()


def nfs(name, server):
    return f"nfs: {name}\n\texport /srv/vm\n\tpath /mnt/pve/nas\n\tserver {server}\n".encode()


@pytest.mark.parametrize("force", [False, True])
async def test_mappings_are_merged_and_guests_follow_a_renamed_one(join, force):
    config = b"hostpci0: mapping=tv\nhostpci1: mapping=gpu,pcie=1\nusb0: mapping=gpu\n"
    path = "mapping/pci.cfg"
    files, _ = await join({VM: config, path: mapped("beta", "tv", "gpu")}, {path: mapped("alpha", "gpu")}, force)
    assert mappings.available_on(files.get, "beta") == {"pci/tv", "pci/gpu-beta"}
    assert mappings.available_on(files.get, "alpha") == {"pci/gpu"}
    assert files[VM] == config.replace(b"gpu,", b"gpu-beta,")


@pytest.mark.parametrize(("name", "imported"), [("nas", "nas-beta"), ("other", "other")])
async def test_a_share_does_not_take_the_mount_point_of_another(join, name, imported):
    files, log = await join({"storage.cfg": nfs(name, "10.9.0.2")}, {"storage.cfg": nfs("nas", "10.9.0.1")})
    paths = {each.name: each.path for each in storages(files["storage.cfg"])[1:]}
    assert paths == {"nas": "/mnt/pve/nas", imported: f"/mnt/pve/{imported}"} and paths[imported] in log


async def test_every_reference_follows_a_renamed_storage(join):
    config = (
        "#nas:notes\ncicustom: user={0}:snippets/u,meta={0}:snippets/m\nname: nas\nscsi0: size=1G,file={0}:105/a.raw\n"
        "vmstatestorage: {0}\n\n[old]\nvmstate: {0}:105/state.raw\n"
    )
    own = dict.fromkeys((VM, TRASHED), config.format("nas").encode())
    files, _ = await join(own | {"storage.cfg": nfs("nas", "10.9.0.2")}, {"storage.cfg": nfs("nas", "10.9.0.1")})
    assert files[VM] == files[TRASHED] == config.format("nas-beta").encode()


@pytest.mark.parametrize("force", [False, True])
async def test_a_storage_keeps_its_password(join, force):
    own = {
        VM: b"scsi0: smb:105/a.raw\nscsi1: nas:105/b.raw\n",
        "storage.cfg": b"cifs: smb\n\tserver a\n\ncifs: nas\n\tserver b\n",
        **{f"priv/storage/{name}.pw": name.encode() for name in ("smb", "nas", "theirs")},
    }
    theirs = {"storage.cfg": b"cifs: nas\n\tserver c\n", "priv/storage/nas.pw": b"c", "priv/storage/theirs.pw": b"d"}
    files, _ = await join(own, theirs, force)
    passwords = [files.get(f"priv/storage/{name}.pw") for name in ("smb", "nas-beta", "nas", "theirs")]
    assert passwords == [b"smb", b"nas", b"c", b"d"]


async def test_a_ceph_storage_keeps_its_monitors(join):
    own = {"storage.cfg": b"rbd: pool\n\tpool rbd\n", "ceph.conf": b"mon_host = 10.9.0.2\n"}
    files, _ = await join(own, {"ceph.conf": b"mon_host = 10.9.0.1\n"})
    assert storages(files["storage.cfg"])[1].properties["monhost"] == "10.9.0.2"


def networks(**zones):
    vnets = {name: {"type": "vnet", "zone": zone} for name, zone in zones.items()}
    return {
        sdn.RUNNING: sdn.render_running(sdn.Running(1, sdn.Config({z: {"type": z} for z in zones.values()}, vnets)))
    }


@pytest.mark.parametrize("force", [False, True])
async def test_the_plan_names_each_nic_that_loses_its_vnet(join, force):
    config = b"net0: virtio,bridge=dmz\nnet1: virtio,bridge=iot,link_down=0\nnet2: virtio,bridge=same\n"
    own = {VM: config} | networks(dmz="simple", iot="simple", same="vlan")
    files, log = await join(own, networks(iot="vlan", same="vlan"), force)
    assert "(guest 105, net0): dropped. VNet dmz is not imported" in log and "net2" not in log
    assert "(guest 105, net1): dropped. The cluster has a different network named iot" in log
    assert [key for key, value in parse(files[VM]).main.items() if "link_down=1" in value] == ["net1"]


async def test_the_plan_names_a_guest_whose_rules_use_the_datacenter_firewall(join):
    own = {VM: b"", "firewall/105.fw": b"[RULES]\nGROUP web\n", "firewall/cluster.fw": b"[group web]\n[IPSET other]\n"}
    _, log = await join(own, {})
    assert "(guest 105): dropped. The rules use web from" in log


async def test_imported_files_and_the_clusters_rights_do_not_reach_the_wrong_guest(join):
    own = {VM: b"", "nodes/beta/lxc/107.conf": b"", "backups/105.json": b"{}", "firewall/200.fw": b"[RULES]\n"}
    theirs = {f"nodes/alpha/lxc/{each}.conf": b"" for each in (105, 200)}
    files, log = await join(own, theirs | {"user.cfg": b"pool:lab::107::\nacl:1:/vms/100:bob@pve:PVEVMAdmin:\n"})
    assert {"nodes/beta/qemu-server/101.conf", "backups/101.json"} <= files.keys()
    assert not {"backups/105.json", "firewall/200.fw"} & files.keys()
    assert "permissions or pool membership for ID 107" in log


async def test_the_clusters_permissions_on_an_id_do_not_apply_to_imported_trash(join, world):
    await join({VM: b"name: web\n", TRASHED: b"name: old\n"}, {})
    assert guest_rights.parse(world.alpha.disk.store.files[f"{TRASHED}.acl"]) == guest_rights.GuestRights()
