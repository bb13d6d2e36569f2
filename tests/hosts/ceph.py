"""Hosts for Ceph: its packages, and disks that survive a power loss."""

from lab.debian_hosts import image
from tests.hosts import package
from tests.hosts.lab import in_parallel
from tests.places import on_the_machines_network

DISK_SIZE = 8 << 30


def add_repository(host):
    """The hosts have no mirror."""
    folder = image.ceph(host.image, on_the_machines_network())
    host.run("mkdir", "-p", "/srv/ceph")
    host.run("tar", "x", "-C", "/srv/ceph", stdin=package.run("tar", "c", "-C", folder, "."))
    host.write("/etc/apt/sources.list.d/ceph.list", "deb [trusted=yes] file:/srv/ceph ./\n")


def cluster_with_packages(lab):
    """Three nodes on which Ceph is installed, but not configured."""

    def install(node):
        add_repository(node)
        node.shell("""
            apt-get -qq update
            DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install \
                ceph-mon ceph-mgr ceph-osd ceph-mds
        """)

    nodes = list(lab.hosts.values())[:3]
    return lab.restore_nodes("cluster-3-ceph", nodes, lambda: in_parallel(install, lab.cluster(3)))


def add_disk(host, serial):
    path = host.add_disk(serial, DISK_SIZE)
    drive = f"file={host.folder}/{serial}.raw,format=raw,if=none,id={serial},cache=unsafe"
    host.devices += ["-drive", drive, "-device", f"virtio-blk-pci,drive={serial},serial={serial},id=disk-{serial}"]
    return path
