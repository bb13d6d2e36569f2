"""Moving in with a real Chromium: a Debian guest as an OVA and as a backup, and a template from the catalog."""

import lzma
import subprocess

import pytest
from playwright.sync_api import expect

from demo import pages
from demo.machines import LOCAL, Machine, lab_of
from demo.visitor import eventually
from lab.appliances import BACKUP, MAC, pack_ova, pack_vma
from lab.cloud_image import ROOT_MOUNTED, cloud_image
from lab.containers import build_template
from tests.browser.actions import at, opened, opened_by, send
from tests.browser.menus import create_item
from tests.browser.site import go
from tests.places import on_the_machines_network
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.image_server import STREAMED, image_server
from tests.scenarios.steps import start_until

pytestmark = [
    pytest.mark.browser,
    pytest.mark.corosync,
    pytest.mark.slow,
    pytest.mark.timeout(900),
    pytest.mark.exhaustive,
]

CONFIG = "boot: order=scsi0\nname: old\nscsi0: local-lvm:vm-900-disk-0\nscsihw: virtio-scsi-single\nserial0: socket\n"


@pytest.fixture(scope="module")
def hosts():
    with hosts_with_libvirt(2) as here:
        yield here


@pytest.fixture(scope="module")
def disk(tmp_path_factory):
    packed = tmp_path_factory.mktemp("linux") / "linux.qcow2"
    packed.write_bytes(lzma.decompress(cloud_image(on_the_machines_network()).read_bytes()))
    subprocess.run(["qemu-img", "convert", packed, packed.with_suffix(".raw")], check=True)
    packed.unlink()
    return packed.with_suffix(".raw")


def check_boots(machine):
    eventually("the VM is complete", lambda: "lock" not in machine.config(), 240)
    start_until(machine, ROOT_MOUNTED)
    machine.do("status/stop")


def test_an_ova_is_uploaded_imported_on_another_node_and_boots(hosts, visitor, disk, tmp_path):
    page = at(visitor, hosts, "alpha", "/datacenter/images")
    dialog = opened(page, "Upload")
    dialog.get_by_label("File").set_input_files(pack_ova(disk, tmp_path / "My Web.ova"))
    dialog.get_by_label("Storage").select_option("alpha/local")
    dialog.locator("[type=submit]").click()
    expect(page.locator("#shown")).to_contain_text("My_Web.ova", timeout=180_000)
    dialog = opened_by(create_item(go(page, page.url), "Import VM"))
    dialog.get_by_label("Node", exact=True).select_option("beta")
    dialog.get_by_role("button", name="Next").click()
    expect(dialog).to_contain_text("A serial port becomes a console")
    expect(dialog.get_by_label("Name")).to_have_value("Buro-Web")
    dialog.get_by_label("Devices").select_option("virtio")  # this cloud kernel has no other drivers
    dialog.get_by_role("button", name="Import").click()
    (row,) = eventually("the VM exists", lambda: hosts.first.get("/cluster/resources", type="vm"), 60)
    pages.await_task(page, 240)
    check_boots(machine := Machine(hosts["beta"], row["vmid"]))
    assert machine.config()["net0"].startswith(f"virtio={MAC}")


def test_a_vma_backup_is_restored_and_boots(hosts, visitor, disk):
    (folder := lab_of(hosts).path("alpha", f"{LOCAL}/dump")).mkdir(exist_ok=True)
    pack_vma({"qemu-server.conf": CONFIG}, {"drive-scsi0": disk}, folder / f"{BACKUP}.zst")
    dialog = opened(at(visitor, hosts, "alpha", "/datacenter/backup/archives"), "Restore")
    send(dialog)
    (row,) = eventually("the VM exists", lambda: hosts.first.get("/nodes/alpha/qemu"), 60)
    check_boots(Machine(hosts.first, row["vmid"]))


def test_a_container_is_created_from_the_catalog(hosts, visitor, tmp_path):
    build_template(template := tmp_path / "busybox.tar.zst")
    packed = lzma.compress(subprocess.check_output(["zstd", "-dc", template]), preset=0)
    with image_server(tmp_path, packed, lab_of(hosts).outside_address) as url:
        hosts.first.put("/cluster/options", **{"template-server": url})
        page = at(visitor, hosts, "alpha", "/datacenter/machines")
        dialog = opened_by(create_item(page, "Create container"))
        dialog.get_by_label("Hostname").fill("small")
        dialog.get_by_role("button", name="Update catalog").click()
        dialog.get_by_label("Template").select_option(label=f"{STREAMED} (download)")
        dialog.get_by_label("Disk size").fill("1")
        dialog.get_by_label("Node", exact=True).select_option("beta")
        send(dialog)
        expect(page.locator("#tree-machines-beta").get_by_title("small")).to_contain_text("Running", timeout=90_000)
