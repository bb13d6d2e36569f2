"""Adds storages of each type to test hosts, as an administrator would."""

import tempfile
from pathlib import Path

from cluster.errors import Unavailable
from cluster.storage import definition, secrets
from lab import containers, guest
from lab.debian_hosts import image
from tests.ceph import cephfs_settings, rbd_settings
from tests.hosts.lab import EXPORT
from tests.hosts.node import wait_for
from tests.places import on_the_machines_network
from tests.storage.driver import Driver

APP = "/usr/lib/quire/app"
TEMPLATE, IMAGE = "local:vztmpl/busybox.tar.zst", "local:import/notes.raw"
CONTENT = "images,rootdir,backup,snippets"
SMALL_VM = {"memory": 32, "serial0": "socket", "vga": "none", "tablet": 0, "boot": "order=virtio0"}
SMB_USER, SMB_PASSWORD = "alice", "p,a ss=wörd"
SMB_CONF = """
[global]
server role = standalone server
load printers = no
[vm disks]
path = /srv/smb
comment = Guest disks
read only = no
"""
ASK_GUEST = """
import socket, sys
from guest import ask
with socket.socket(socket.AF_UNIX) as serial:
    serial.connect(sys.argv[1])
    print(ask(serial, sys.argv[2], 300)[0])
"""
WRITE_NOTE = """
import socket, sys
with socket.socket(socket.AF_UNIX) as serial:
    serial.settimeout(300)
    serial.connect(sys.argv[1])
    serial.sendall(f"{sys.argv[2]}\\r".encode())
    next(line for line in serial.makefile() if f"disk={sys.argv[2]}" in line)
"""


def add_guest_files(node):
    """A busybox template and the guest of `lab/guest.s`, which both start within seconds on an emulated host."""
    with tempfile.TemporaryDirectory() as folder:
        containers.build_template(template := Path(folder, "template"))
        node.write("/var/lib/vz/template/cache/busybox.tar.zst", template.read_bytes())
        node.write("/var/lib/vz/import/notes.raw", guest.build(Path(folder, "image")).read_bytes())
    node.write(
        "/root/guest.py",
        Path(guest.__file__).read_text().replace("from lab.kernel import LabError", "LabError = OSError"),
    )


def ask(node, vmid, note=""):
    """The note on the running VM's disk, after `note` was written."""
    return node.run("python3", "-c", ASK_GUEST, f"/run/quire/guests/{vmid}/serial0", note).strip()


def write_note(node, vmid, note):
    """For a booted VM that may pause meanwhile. `ask` would keep typing until the socket is full."""
    node.run("python3", "-c", WRITE_NOTE, f"/run/quire/guests/{vmid}/serial0", note)


def install_zfs(node):
    node.run("tar", "x", "-C", "/", stdin=image.zfs(node.image, on_the_machines_network()).read_bytes())
    node.shell("modprobe zfs; dpkg -i /root/zfs/*.deb; udevadm control --reload")


def add_zfs(node, name="tank"):
    install_zfs(node)
    disks = ",".join(node.add_disk(f"{name}{number}") for number in range(2))
    node.task("/disks/zfs", name=name, devices=disks, raidlevel="mirror", add_storage=1)
    await_active(node, name)


def add_thin_pool(node, name="thin"):
    node.task("/disks/lvmthin", name=name, device=node.add_disk(name), add_storage=1)
    await_active(node, name)


def add_directory(node, name="data"):
    node.task("/disks/directory", name=name, device=node.add_disk(name), add_storage=1)
    await_active(node, name)


def add_shares(node, nas):
    nas.write("/etc/samba/smb.conf", SMB_CONF)
    nas.shell(f"useradd {SMB_USER}; install -d -o {SMB_USER} /srv/smb")
    nas.run("smbpasswd", "-s", "-a", SMB_USER, stdin=f"{SMB_PASSWORD}\n{SMB_PASSWORD}\n".encode())
    nas.run("systemctl", "start", "smbd")
    add(node, "nfs", type="nfs", server=nas.address, export=EXPORT, content=CONTENT)
    login = {"username": SMB_USER, "password": SMB_PASSWORD}
    add(node, "smb", type="cifs", server=nas.address, share="vm disks", content=CONTENT, **login)


def add_ceph(node, ceph):
    ceph.add_file_system()
    ceph.add_pool("mapped")
    add(node, "ceph", **rbd_settings(ceph))
    add(node, "krbd", **rbd_settings(ceph, pool="mapped", krbd=1))
    add(node, "cephfs", **cephfs_settings(ceph))


def add(node, name, **settings):
    node.api.post("/storage", storage=name, **settings)
    await_active(node, name)


def status(node, name):
    return node.api.get(f"/nodes/{node.name}/storage/{name}/status")


def await_active(node, name):
    def is_active():
        if not (found := status(node, name))["active"]:
            raise Unavailable(found.get("reason", ""))  # `wait_for` retries, and reports the last reason
        return True

    wait_for(f"{name} is active on {node.name}", is_active, 300)


def driver_of(node, name):
    def read(path):
        return node.run("cat", f"/etc/pve/{path}", check=False).encode()

    (storage,) = (each for each in definition.storages(read(definition.PATH)) if each.name == name)
    worker = ("env", f"PYTHONPATH={APP}", "python3", "-S", "-P", "-m", "cluster.storage.worker")
    return Driver(secrets.with_secrets(storage, read, "/run/contract"), "/var/tmp", node.command, worker)
