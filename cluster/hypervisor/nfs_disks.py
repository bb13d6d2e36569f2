"""Keeps libvirt from changing the owner of a VM's disks on NFS. Reasons: docs/decisions/storage.md.

libvirt returns a disk to root when its VM ends. A node that was cut off does so only once it is back, while the VM
already runs elsewhere, and NFS then refuses that VM's writes. Disks on a full file system are exempt too,
because libvirt could not record their owner in an extended attribute.
"""

from __future__ import annotations

import contextlib
import itertools
import logging
import os
from collections.abc import Callable, Collection
from xml.etree import ElementTree as ET

from cluster.disk_space import is_full
from cluster.storage import fstab
from cluster.storage.headers import HEAD_BYTES, read_head
from cluster.storage.memory_folder import FULL_BYTES

CHAIN_MAX = 200  # as in libvirt
EXEMPTION = "seclabel[@model='dac'][@relabel='no']"

log = logging.getLogger(__name__)


def take_ownership(xml: str, qemu_uid: Callable[[], int]) -> str:
    """Give these disks of a domain or device to QEMU's user, and return XML that exempts them from libvirt's
    relabelling. Blocks while the file server does not answer."""
    devices, root, is_changed = fstab.nfs_devices(), ET.fromstring(xml), False
    if root.find("seclabel") is not None:  # an adopted VM may run as another user
        return xml
    for disk in root.iter("disk"):
        source = disk.find("source[@file]")
        if source is None or disk.get("device", "disk") != "disk" or disk.find("readonly") is not None:
            continue
        path, driver = source.attrib["file"], disk.find("driver")
        try:
            is_affected = os.stat(path).st_dev in devices or is_full(os.path.dirname(path), FULL_BYTES)
            if not is_affected or source.find("seclabel") is not None:
                continue
            chain = _backing_chain(path, "raw" if driver is None else driver.get("type", "raw"))
            for each in chain:
                os.chown(each, qemu_uid(), -1)
        except OSError as error:  # with root_squash, libvirt cannot change the owner either
            log.info("The owner of %s is left to libvirt: %s", path, error)
            continue
        if chain:
            ET.SubElement(source, "seclabel", model="dac", relabel="no")
            is_changed = True
    return ET.tostring(root, encoding="unicode") if is_changed else xml


def regain_ownership(saved_xml: str, qemu_uid: Callable[[], int]) -> None:
    """A saved VM keeps its exemptions, although its disks may have been returned to root since."""
    root = ET.fromstring(saved_xml)
    if not root.findtext("name", "").startswith("quire-"):  # an adopted VM may have exemptions of its own
        return
    exempted = (root.iterfind(f"{each}/source/{EXEMPTION}/../..") for each in ("devices/disk", "os/nvram"))
    for disk in itertools.chain(*exempted):
        for source in disk.iterfind(".//source[@file]"):
            with contextlib.suppress(OSError):  # QEMU then reports which file it cannot open
                os.chown(source.attrib["file"], qemu_uid(), -1)


def drop_exemptions(machine: ET.Element, paths: Collection[str]) -> None:
    """For disks that a migration copies: the copies belong to root until the target's libvirt labels them."""
    for source in machine.iterfind("devices/disk/source"):
        if source.get("file") in paths and (exemption := source.find(EXEMPTION)) is not None:
            source.remove(exemption)


def _backing_chain(path: str, format_: str) -> list[str]:
    """The exemption covers backing files too. Empty if QEMU needs files that cannot be listed here.

    Formats are never probed: a guest can write a qcow2 header into its raw disk."""
    chain = [path]
    while format_ != "raw":
        with open(chain[-1], "rb") as file:
            head = read_head(format_, file.read(HEAD_BYTES))
        if head is None or head.has_data_file or len(chain) > CHAIN_MAX or (head.leans and not head.parent_format):
            return []
        if not head.leans:
            break
        chain.append(os.path.join(os.path.dirname(chain[-1]), head.parent))
        format_ = head.parent_format
    return chain
