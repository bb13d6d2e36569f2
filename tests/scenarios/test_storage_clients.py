"""Storages and pools as programs in the field use them: Ansible's modules and a Prometheus exporter, as they are."""

from __future__ import annotations

import hashlib
import lzma
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from proxmoxer import ProxmoxAPI
from proxmoxer.tools import Tasks
from pve_exporter.collector import CollectorsOptions, collect_pve

from demo.visitor import eventually
from tests.scenarios.ansible import Ansible
from tests.scenarios.conftest import demo_of
from tests.storage.images import DISK, SECRET, image, sparse_vmdk_with_flat_extent

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:Unverified HTTPS request")]

SOON_S = 30.0


@pytest.fixture(scope="module")
def ansible() -> Iterator[Ansible]:
    with demo_of("loopback", 1) as visit:
        yield Ansible(visit)


def test_a_playbook_makes_a_storage_and_a_pool_and_takes_them_away_again(ansible: Ansible) -> None:
    storage = {"name": "isos", "type": "nfs", "nfs_options": {"server": "127.0.0.1", "export": "/srv/isos"}}
    there = {"state": "present", "content": ["iso", "vztmpl"], "nodes": ["alpha", "beta"]}
    member = {"poolid": "office", "members": [{"storage": "isos"}]}
    changes = [
        ansible.run("proxmox_storage", **storage, **there), ansible.run("proxmox_storage", **storage, **there),
        ansible.run("proxmox_pool", poolid="office", comment="Alice's"), ansible.run("proxmox_pool", poolid="office"),
    ]  # fmt: skip
    assert [each.get("changed") for each in changes] == [True, False] * 2, changes
    assert ansible.run("proxmox_pool_member", **member)["changed"]
    (found,) = ansible.run("proxmox_storage_info", storage="isos")["proxmox_storages"]
    assert (found["content"], found["path"]) == (["iso", "vztmpl"], "/mnt/pve/isos")
    assert "with members" in ansible.run("proxmox_pool", poolid="office", state="absent")["msg"]
    gone = [
        ansible.run("proxmox_pool_member", **member, state="absent"),
        ansible.run("proxmox_pool", poolid="office", state="absent"),
        ansible.run("proxmox_storage", **storage, state="absent"),
        ansible.run("proxmox_storage", **storage, state="absent"),
    ]
    assert [each.get("changed") for each in gone] == [True, True, True, False], gone


def test_an_exporter_tells_prometheus_how_full_the_storages_are(ansible: Ansible) -> None:
    login = {"user": ansible.visit.user, "password": ansible.visit.password, "verify_ssl": False}

    def scraped() -> dict[str, float]:
        every = CollectorsOptions(**dict.fromkeys(CollectorsOptions._fields, True))
        lines = collect_pve(login, ansible.host, True, True, every).decode().splitlines()
        return {name: float(value) for name, _, value in (line.rpartition(" ") for line in lines if line[0] != "#")}

    local = '{id="storage/alpha/local"}'
    found = eventually("local is measured", lambda: (told := scraped())[f"pve_up{local}"] and told, SOON_S)
    assert 0 < found[f"pve_disk_usage_bytes{local}"] < found[f"pve_disk_size_bytes{local}"]


def test_a_disc_is_uploaded_listed_and_removed(ansible: Ansible, tmp_path: Path) -> None:
    disc = tmp_path / "Debian 12.iso"
    disc.write_bytes(b"disc" * 1_000_000)
    proxmox = ProxmoxAPI(ansible.host, user=ansible.visit.user, password=ansible.visit.password, verify_ssl=False)
    local = proxmox.nodes("alpha").storage("local")
    digest = hashlib.sha256(disc.read_bytes()).hexdigest()
    for checksum, ended in ((digest, "OK"), ("00" * 32, "checksum mismatch")):
        with disc.open("rb") as file:
            given = {"checksum": checksum, "checksum-algorithm": "sha256"}
            upid = local.upload.post(content="iso", filename=file, **given)
        assert Tasks.blocking_status(proxmox, upid, polling_interval=0.1)["exitstatus"].startswith(ended)
    assert [(row["volid"], row["size"]) for row in local.content.get(content="iso")] == [
        ("local:iso/Debian_12.iso", 4_000_000)
    ]
    Tasks.blocking_status(proxmox, local.content("iso/Debian_12.iso").delete(), polling_interval=0.1)
    assert local.content.get() == []


class Library:
    """A storage of its own, used through proxmoxer."""

    def __init__(self, ansible, folder):
        self.api = ProxmoxAPI(ansible.host, user=ansible.visit.user, password=ansible.visit.password, verify_ssl=False)
        self.folder, self.node = folder, self.api.nodes("alpha")
        self.storage = self.node.storage("library")

    def result(self, upid):
        return Tasks.blocking_status(self.api, upid, polling_interval=0.1)["exitstatus"]

    def upload(self, content, name, data):
        (self.folder / name).write_bytes(data)
        with (self.folder / name).open("rb") as file:
            return self.result(self.storage.upload.post(content=content, filename=file))

    def listed(self, content):
        return {row["volid"].removeprefix(f"library:{content}/") for row in self.storage.content.get(content=content)}


@pytest.fixture(scope="module")
def library(ansible, tmp_path_factory):
    made = Library(ansible, tmp_path_factory.mktemp("library"))
    made.api.storage.post(storage="library", type="dir", path=str(made.folder), content="iso,import,images,snippets")
    eventually("the storage is active", lambda: made.storage.status.get()["active"], SOON_S)
    return made


def test_odd_file_names_are_uploaded_listed_and_attached(library):
    names = {"Установка.iso", "Программы.iso", "k=v.iso"}
    assert [library.upload("iso", name, name.encode()) for name in names] == ["OK"] * 3
    for name in (b"template/iso/B\xfcro.iso", b"template/iso/a:b.iso"):
        (library.folder / os.fsdecode(name)).touch()
    assert library.listed("iso") == {*names, "a:b.iso"}
    assert library.storage.content("iso/a:b.iso").get()["size"] == 0
    for vmid, name in enumerate(names, 100):
        assert library.result(library.node.qemu.post(vmid=vmid, ide2=f"library:iso/{name},media=cdrom")) == "OK"
        volume = library.node.qemu(vmid).config.get()["ide2"].partition(",")[0]
        assert Path(library.storage.content(volume).get()["path"]).read_bytes() == name.encode()


def test_imports_detect_the_format_and_never_read_host_files(library, tmp_path):
    def create(vmid, source):
        return library.result(library.node.qemu.post(vmid=vmid, scsi0=f"library:0,import-from=library:{source}"))

    qcow2 = image(tmp_path / "a", "qcow2").read_bytes()
    assert library.upload("import", "debian.qcow2.xz", lzma.compress(qcow2, preset=0)) == "OK"
    assert library.upload("iso", "cloud.img", qcow2) == "OK"
    for vmid, source in enumerate(("import/debian.qcow2.xz", "iso/cloud.img"), 200):
        assert create(vmid, source) == "OK"
        assert (library.folder / f"images/{vmid}/vm-{vmid}-disk-0.raw").read_bytes() == DISK
    (tmp_path / "secret").write_bytes(SECRET)
    sparse_vmdk_with_flat_extent(library.folder / "import/older.vmdk", tmp_path / "secret")
    assert "refers to another file" in create(202, "import/older.vmdk")
    assert library.storage.content.get(vmid=202) == []
