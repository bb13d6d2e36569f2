"""Hosts for Ceph: its packages, and disks that survive a power loss."""

import contextlib
import json

from lab.debian_hosts import image
from tests.hosts import package
from tests.places import on_the_machines_network

DISK_SIZE = 12 << 30
HANG = "echo $$ >/run/hung; exec sleep infinity"


def add_repository(host):
    """The hosts have no mirror."""
    folder = image.ceph(host.image, on_the_machines_network())
    host.run("mkdir", "-p", "/srv/ceph")
    host.run("tar", "x", "-C", "/srv/ceph", stdin=package.run("tar", "c", "-C", folder, "."))
    host.write("/etc/apt/sources.list.d/ceph.list", "deb [trusted=yes] file:/srv/ceph ./\n")


def install(host):
    """Without apt, which test_ceph_host.py covers."""
    folder = image.ceph_installed(host.image, on_the_machines_network())
    host.run("tar", "x", "-C", "/", stdin=(folder / "ceph.tar").read_bytes())
    host.run("sh", "-c", "cat >>/var/lib/dpkg/status", stdin=(folder / "status").read_bytes())


def add_disk(host, serial):
    path = host.add_disk(serial, DISK_SIZE)
    drive = f"file={host.folder}/{serial}.raw,format=raw,if=none,id={serial},cache=unsafe"
    host.devices += ["-drive", drive, "-device", f"virtio-blk-pci,drive={serial},serial={serial},id=disk-{serial}"]
    return path


def pull_disk(host, serial):
    host.qemu.execute("device_del", {"id": f"disk-{serial}"})
    host.shell(f"while [ -e /dev/disk/by-id/virtio-{serial} ]; do sleep 0.5; done; udevadm settle")


def command(host, *words):
    return json.loads(host.run("ceph", "--format=json", *words))


def poll(host, *words):
    """Pauses by the host's own clock, or the command would take half of its CPU time."""
    host.run("sleep", "3")
    return command(host, *words)


@contextlib.contextmanager
def replaced(host, program, script):
    """The host runs a shell script instead of the program."""
    path = host.shell(f"command -v {program}").strip()
    replace = 'mv "$0" "$0.real"; cat >"$0"; chmod 755 "$0"'
    host.run("sh", "-ec", replace, path, stdin=f"#!/bin/sh\n{script}\n".encode())
    try:
        yield
    finally:
        host.run("mv", f"{path}.real", path)


def wait_until_hung(host):
    """Returns the PID of `HANG`."""
    return host.shell("until [ -s /run/hung ]; do sleep 1; done; cat /run/hung; rm /run/hung").strip()
