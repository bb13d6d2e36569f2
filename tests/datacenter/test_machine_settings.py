"""A guest's configuration sections and the Create dialogs, over a real daemon with a simulated hypervisor."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.guests.config import parse
from cluster.node.outgoing.web_file import WebFiles
from datacenter import gateway
from tests.datacenter.dialog_form import errors, open_form, post_form, save, submit
from tests.datacenter.guest_list import wait_for_statuses
from tests.datacenter.guest_pages import (
    CLOUD_INIT,
    CONTAINER_FILE,
    FILE,
    HARDWARE,
    KEY,
    OPTIONS,
    config,
    created,
    shows,
)
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone
from tests.node.outgoing.web import served

WEB = "name: web\ncores: 2\nmemory: 512\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1\nwarp: 9\n"
PROXY = (
    "hostname: proxy\nenv: A=1\0B=2\nfeatures: mount=nfs,nesting=1\nmp0: /mnt/data,mp=/data\nunprivileged: 1\n"
    "net0: name=eth0,bridge=vmbr0,gw=192.0.2.1,hwaddr=BC:24:11:00:00:02,ip=192.0.2.10/24,rate=5,type=veth\n"
    "rootfs: vm:200/vm-200-disk-0.raw,size=1G\n"
)


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        storage = f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent images,rootdir\n\n"
        await started.write("storage.cfg", f"{storage}dir: isos\n\tpath {tmp_path / 'isos'}\n\tcontent iso,import\n")
        await started.write(FILE, WEB)
        await started.write(CONTAINER_FILE, PROXY)
        yield started
        await gateway.client().close()


@pytest.fixture
def root(node: Alone) -> Reader:
    return Reader(node, "root@pam")


async def test_every_dialog_that_is_saved_unchanged_leaves_the_file_alone(node: Alone, root: Reader) -> None:
    before = [node.daemon.local_store.tree.read(file) for file in (FILE, CONTAINER_FILE)]
    pages = (
        HARDWARE,
        OPTIONS,
        CLOUD_INIT,
        *(f"/machines/200/{name}" for name in ("hardware", "network", "dns", "options")),
    )
    urls = [url for page in pages for url in re.findall(r'hx-get="([^"]+/edit-[^"]+)"', await root.page(page))]
    assert len(set(urls)) > 50
    for url in set(urls):
        await save(root, url)
    assert [node.daemon.local_store.tree.read(file) for file in (FILE, CONTAINER_FILE)] == before


async def test_memory_and_processors_are_edited(node: Alone, root: Reader) -> None:
    await save(root, f"{HARDWARE}/edit-memory?key=memory", memory="1536", ballooning=[])
    await save(root, f"{HARDWARE}/edit-cores?key=cores", cores="4", sockets="2", cputype="host")
    assert (
        config(node).items() >= {"memory": "1536", "balloon": "0", "cores": "4", "sockets": "2", "cpu": "host"}.items()
    )
    page = await root.page(HARDWARE)
    assert "1.5 GiB" in page and "8 vCPUs" in page


async def test_bad_input_is_reported_at_its_field(node: Alone, root: Reader) -> None:
    refused = await submit(root, f"{HARDWARE}/edit-nic?key=net0", tag="5000", rate="fast")
    assert errors(refused) == {"tag": "Must be a whole number from 0 to 4094.", "rate": "Must be a number."}
    assert list(errors(await submit(root, f"{HARDWARE}/edit-memory?key=memory", balloon="600"))) == ["balloon"]
    assert list(errors(await submit(root, f"{HARDWARE}/add-nic", number="0"))) == ["number"]
    assert list(errors(await submit(root, f"{HARDWARE}/add-disk", storage="vm", size="0"))) == ["size"]
    assert list(errors(await submit(root, f"{HARDWARE}/add-disk", storage="isos"))) == ["storage"]
    await node.write(FILE, WEB.replace("firewall=1", "mtu=big"))  # only the daemon checks what was not edited
    assert list(errors(await submit(root, f"{HARDWARE}/edit-nic?key=net0", tag="7"))) == ["mtu"]


async def test_a_concurrent_change_is_never_overwritten(node: Alone, root: Reader) -> None:
    name, nic = f"{OPTIONS}/edit-name?key=name", f"{HARDWARE}/edit-nic?key=net0"
    name_form, nic_form = await open_form(root, name), await open_form(root, nic)
    await node.write(FILE, WEB.replace("web", "shop"))
    assert "was changed after you opened" in errors(await post_form(root, name, name_form, name="mine"))[""]
    assert (await post_form(root, nic, nic_form, tag="7")).status_code == 200
    assert config(node)["name"] == "shop" and "tag=7" in config(node)["net0"]


async def test_a_change_to_a_running_vm_is_pending_and_can_be_reverted(node: Alone, root: Reader) -> None:
    await root.post("/machines/100/life/start", node="alpha", vmid="100")
    await wait_for_statuses(root, {100: "running", 200: "stopped"})
    await save(root, f"{HARDWARE}/edit-memory?key=memory", memory="2048")
    await save(root, f"{HARDWARE}/add-rng")
    page = await root.page(HARDWARE)
    assert re.search(r"512 MiB[\s\S]{0,200}Pending[\s\S]{0,200}2 GiB", page) and "/revert?revert=rng0" in page
    assert (await open_form(root, f"{HARDWARE}/edit-memory?key=memory"))["memory"] == ["2048"]
    for key in ("memory", "rng0"):
        await save(root, f"{HARDWARE}/revert?revert={key}")
    assert "Pending" not in await root.page(HARDWARE)


async def test_a_disk_is_added_edited_resized_detached_attached_and_deleted(node: Alone, root: Reader) -> None:
    volume = "vm:100/vm-100-disk-0.qcow2"
    await shows(root, f"{HARDWARE}/add-disk", '<option value="vm"')
    await save(root, f"{HARDWARE}/add-disk", storage="vm", size="1")
    await save(root, f"{HARDWARE}/edit-limits?key=scsi0", mbps_rd="50")
    await save(root, f"{HARDWARE}/edit-disk?key=scsi0", ssd="1", cache="writeback", serial="my disk")
    assert config(node)["scsi0"] == f"{volume},cache=writeback,discard=on,mbps_rd=50,serial=my%20disk,size=1G,ssd=1"
    await save(root, f"{HARDWARE}/grow?key=scsi0", size="0,5")
    await shows(root, HARDWARE, "1.5 GiB")
    await save(root, f"{HARDWARE}/detach?key=scsi0")
    assert config(node)["unused0"] == volume
    await save(root, f"{HARDWARE}/attach?key=unused0", bus="virtio", number="3", ssd="1")
    assert config(node)["virtio3"] == f"{volume},discard=on,size=1536M" and "unused0" not in config(node)
    await save(root, f"{HARDWARE}/move?key=virtio3", storage="vm", format="raw", delete="1")
    await shows(root, HARDWARE, "vm-100-disk-1.raw")
    await created(node, 100)
    await save(root, f"{HARDWARE}/detach?key=virtio3")
    await save(root, f"{HARDWARE}/delete?key=unused0")
    assert "vm-100-disk" not in str(config(node))


async def test_every_device_of_the_add_menu_is_added_with_its_defaults(node: Alone, root: Reader) -> None:
    await shows(root, f"{HARDWARE}/add-disk", '<option value="vm"')
    typed = {"disk": {"size": "1"}, "numa-node": {"cpus": "0-1"}}
    typed |= {"hostpci": {"host": "0000:03:00.0"}, "usb": {"host": "1-2"}}
    await save(root, "/datacenter/mappings/dir/add", id="share", **{"on-alpha": "/srv"})
    for name in re.findall(rf'hx-get="{HARDWARE}/add-([^"]+)"', await root.page(HARDWARE)):
        await save(root, f"{HARDWARE}/add-{name}", **typed.get(name, {}))
    added = config(node)
    assert added.keys() - parse(WEB.encode()).main.keys() == {
        *("scsi0", "ide0", "net1", "efidisk0", "tpmstate0", "serial0", "scsi1", "rng0", "numa0"),
        *("hostpci0", "usb0", "virtiofs0"),
    }
    assert "efitype=4m,pre-enrolled-keys=1" in added["efidisk0"] and "version=v2.0" in added["tpmstate0"]
    assert "cloudinit" in added["scsi1"] and added["ide0"] == "none,media=cdrom"
    page = await root.page(HARDWARE)
    assert "/add-efidisk" not in page and "setting-warning" not in page


async def test_a_watchdog_is_added_and_removed(node: Alone, root: Reader) -> None:
    await save(root, f"{HARDWARE}/edit-watchdog?key=watchdog", model="i6300esb", action="pause")
    assert config(node)["watchdog"] == "i6300esb,action=pause"
    await save(root, f"{HARDWARE}/edit-watchdog?key=watchdog", model="")
    assert "watchdog" not in config(node)


async def test_a_nic_keeps_its_address_and_the_options_that_were_not_edited(node: Alone, root: Reader) -> None:
    await node.write(FILE, WEB.replace("firewall=1", "firewall=1,queues=4"))
    await save(root, f"{HARDWARE}/edit-nic?key=net0", model="e1000", bridge="vmbr1", tag="7", firewall=[])
    assert config(node)["net0"] == "e1000=BC:24:11:00:00:01,bridge=vmbr1,queues=4,tag=7"


async def test_the_boot_order_is_the_order_of_the_checked_devices(node: Alone, root: Reader) -> None:
    await save(root, f"{HARDWARE}/add-cd-drive")
    assert (await open_form(root, f"{OPTIONS}/edit-boot?key=boot"))["order"] == ["ide0", "net0"]
    await save(root, f"{OPTIONS}/edit-boot?key=boot", order=["net0", "ide0"])
    assert config(node)["boot"] == "order=net0;ide0"
    assert "Network device (net0) → CD/DVD drive (ide0)" in await root.page(OPTIONS)


async def test_cloud_init_is_configured_and_its_password_is_never_shown(node: Alone, root: Reader) -> None:
    assert "only after you add a Cloud-Init drive" in await root.page(CLOUD_INIT)
    await save(root, f"{CLOUD_INIT}/add-cloud-init", storage="vm")
    await save(root, f"{CLOUD_INIT}/edit-sshkeys?key=sshkeys", sshkeys=f"{KEY}\r\n")
    await save(root, f"{CLOUD_INIT}/edit-ipconfig?key=ipconfig0", ipv4="*", ip="192.0.2.10/24", gw="192.0.2.1")
    await save(root, f"{CLOUD_INIT}/edit-cipassword?key=cipassword", cipassword="correct horse")
    hashed = config(node)["cipassword"]
    await save(root, f"{CLOUD_INIT}/edit-cipassword?key=cipassword")
    await save(root, f"{CLOUD_INIT}/regenerate")
    assert config(node)["cipassword"] == hashed and config(node)["ipconfig0"] == "ip=192.0.2.10/24,gw=192.0.2.1"
    page = await root.page(CLOUD_INIT)
    assert "alice@example.org" in page and hashed not in page and "only after you add" not in page
    assert (await open_form(root, f"{CLOUD_INIT}/edit-sshkeys?key=sshkeys"))["sshkeys"][0].strip() == KEY
    await save(root, f"{CLOUD_INIT}/remove?key=cipassword")
    assert "cipassword" not in config(node)


async def test_a_cloud_init_change_is_pending_until_the_drive_has_it(node: Alone, root: Reader) -> None:
    await save(root, f"{CLOUD_INIT}/add-cloud-init", storage="vm")
    await save(root, f"{CLOUD_INIT}/edit-ciuser?key=ciuser", ciuser="alice")
    await root.post("/machines/100/life/start", node="alpha", vmid="100")
    await wait_for_statuses(root, {100: "running", 200: "stopped"})
    for action, user in (("revert?revert=ciuser", "alice"), ("regenerate", "bob")):
        await save(root, f"{CLOUD_INIT}/edit-ciuser?key=ciuser", ciuser="bob")
        assert re.search(r"alice[\s\S]{0,200}Pending[\s\S]{0,200}bob", await root.page(CLOUD_INIT))
        await save(root, f"{CLOUD_INIT}/{action}")
        assert "Pending" not in await root.page(CLOUD_INIT) and config(node)["ciuser"] == user


async def test_an_unknown_key_is_reported_and_kept_until_it_is_removed(node: Alone, root: Reader) -> None:
    assert "warp is not a setting of a VM and has no effect." in await root.page(OPTIONS)
    await save(root, f"{OPTIONS}/edit-onboot?key=onboot", onboot="1")
    assert config(node).items() >= {"warp": "9", "onboot": "1"}.items()
    await save(root, f"{OPTIONS}/remove?key=warp")
    assert "warp" not in config(node)


async def test_an_emptied_option_returns_to_its_default(node: Alone, root: Reader) -> None:
    await save(root, f"{OPTIONS}/edit-tags?key=tags", tags="shop, Web")
    assert config(node)["tags"] == "shop;web"
    await save(root, f"{OPTIONS}/edit-tags?key=tags", tags="")
    assert "tags" not in config(node)


async def test_the_network_and_options_of_a_container_are_edited(node: Alone, root: Reader) -> None:
    await save(root, "/machines/200/network/edit-nic?key=net0", ipv4="dhcp")
    await save(root, "/machines/200/network/add-nic", bridge="vmbr1")
    await save(root, "/machines/200/hardware/add-device", path="/dev/net/tun")
    await save(root, "/machines/200/dns/edit-nameserver?key=nameserver", nameserver="192.0.2.53")
    await save(root, "/machines/200/options/edit-features?key=features", fuse="1")
    await save(root, "/machines/200/options/edit-env?key=env", env="A=1\r\n\r\nC=3 4\r\n")
    found = config(node, CONTAINER_FILE)
    assert found["net0"] == "name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:00:02,ip=dhcp,rate=5,type=veth"
    assert found["net1"].startswith("name=eth1,bridge=vmbr1,firewall=1,") and "ip=dhcp" in found["net1"]
    assert (found["features"], found["env"]) == ("mount=nfs,nesting=1,fuse=1", "A=1\0C=3 4")
    assert (found["dev0"], found["nameserver"]) == ("/dev/net/tun", "192.0.2.53")


async def test_an_auditor_is_offered_no_dialog(node: Alone) -> None:
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nacl:1:/vms/100:bob@pve:PVEAuditor:\n")
    bob = Reader(node, "bob@pve")
    for path in (HARDWARE, OPTIONS, CLOUD_INIT):
        page = await bob.page(path)
        assert "Requires the privilege VM.Config." in page and f'hx-get="{path}/' not in page
    assert "Permission check failed" in errors(await submit(bob, f"{OPTIONS}/edit-name?key=name", name="mine"))[""]
    assert (await bob.get("/create/vm")).status_code == 403


async def test_create_vm_reports_bad_input_at_its_field(node: Alone, root: Reader) -> None:
    await shows(root, "/create/vm", '<option value="vm"')
    for field, wrong in (("name", "my machine"), ("size", "much"), ("storage", ""), ("memory", "x"), ("sshkeys", "x")):
        assert list(errors(await submit(root, "/create/vm", system="", **{field: wrong}))) == [field]


async def test_a_cloud_image_becomes_a_vm_with_the_users_key(node: Alone, root: Reader) -> None:
    await shows(root, "/create/vm", '<option value="vm"')
    node.daemon.downloads._web = WebFiles(local=True)  # the test's server is on this machine
    with served() as web:
        await save(
            root,
            "/create/vm",
            storage="vm",
            system="url",
            url=f"{web.url}/noble.img",
            sshkeys=KEY,
            size="1",
            vmid="101",
            start=[],
        )
        found = await created(node, 101)
    assert found["scsi0"] == "vm:101/vm-101-disk-0.qcow2,discard=on,size=1G" and found["agent"] == "1"
    assert "vm-101-cloudinit" in found["scsi1"] and found["sshkeys"].startswith("ssh-ed25519%20")


async def test_a_windows_vm_gets_uefi_a_tpm_and_the_driver_iso(node: Alone, root: Reader, tmp_path: Path) -> None:
    folder = tmp_path / "isos/template/iso"
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("virtio-win-0.1.271.iso", "win11.iso"):
        (folder / name).write_bytes(bytes(2048))
    await shows(root, "/create/vm", "win11.iso")
    await save(root, "/create/vm", ostype="win11", size="1", sshkeys="not for Windows", vmid="101", start=[])
    found = await created(node, 101)
    assert (
        found.items() >= {"bios": "ovmf", "machine": "q35", "ostype": "win11", "boot": "order=scsi0;ide2;net0"}.items()
    )
    assert "pre-enrolled-keys=1" in found["efidisk0"] and "version=v2.0" in found["tpmstate0"]
    assert found["ide2"].startswith("isos:iso/win11.iso,") and found["ide0"].startswith("isos:iso/virtio-win")
    assert "sshkeys" not in found
