"""Images that Proxmox VE created: in a folder that only root can enter, and immutable if they are base images."""

import subprocess
import tempfile
from pathlib import Path

import pytest

from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes

pytestmark = pytest.mark.root

BASE, CLONE = "100/base-100-disk-0.qcow2", "101/vm-101-disk-0.qcow2"


@pytest.fixture
def images():
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        for name, more in ((BASE, ["1M"]), (CLONE, ["-b", f"../{BASE}", "-F", "qcow2"])):
            (path := Path(folder, "images", name)).parent.mkdir(parents=True)
            subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", path, *more], check=True)
            path.chmod(0o444 if name == BASE else 0o640)
            path.parent.chmod(0o740)
        subprocess.run(["chattr", "+i", Path(folder, "images", BASE)], check=True)
        yield Path(folder, "images")
        subprocess.run(["chattr", "-R", "-f", "-i", folder], check=False)


def volumes(images):
    return DirectoryVolumes(storages(f"dir: data\n\tpath {images.parent}\n\tcontent images\n".encode())[1])


def can_read(path):
    return subprocess.run(["head", "-c0", path], user="nobody", group="nogroup", capture_output=True).returncode == 0


def test_only_the_account_that_libvirt_assigns_them_to_can_open_a_clone_and_its_base(images):
    volumes(images).attach(CLONE)
    for name in (BASE, CLONE):
        assert not can_read(images / name)
        subprocess.run(["chown", "nobody", images / name], check=True)
        assert can_read(images / name)


def test_a_base_image_can_be_renamed_and_deleted(images):
    volumes(images).rename(BASE, "base-100-disk-1.qcow2")
    subprocess.run(["chattr", "+i", images / "100/base-100-disk-1.qcow2"], check=True)
    for name in (CLONE, "100/base-100-disk-1.qcow2"):
        volumes(images).free(name)
    assert list(images.iterdir()) == []
