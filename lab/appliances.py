"""Packs a raw disk as an OVA or as a VMA backup, for the tests and the benchmark."""

from __future__ import annotations

import contextlib
import hashlib
import os
import random
import struct
import subprocess
from collections.abc import Mapping
from pathlib import Path

OVF = """<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1">
  <References><File ovf:id="file1" ovf:href="web disk.vmdk"/></References>
  <DiskSection><Disk ovf:diskId="disk1" ovf:fileRef="file1" ovf:capacity="1048576"/></DiskSection>
  <VirtualSystem ovf:id="vm">
    <Name>Büro Web</Name>
    <OperatingSystemSection ovf:id="96"/>
    <VirtualHardwareSection>
      <Item><ResourceType>3</ResourceType><VirtualQuantity>1</VirtualQuantity></Item>
      <Item>
        <AllocationUnits>byte * 2^20</AllocationUnits>
        <ResourceType>4</ResourceType><VirtualQuantity>512</VirtualQuantity>
      </Item>
      <Item><InstanceID>3</InstanceID><ResourceSubType>lsilogic</ResourceSubType><ResourceType>6</ResourceType></Item>
      <Item><HostResource>ovf:/disk/disk1</HostResource><Parent>3</Parent><ResourceType>17</ResourceType></Item>
      <Item>
        <Address>00:50:56:01:02:03</Address><Connection>VM Network</Connection>
        <ResourceSubType>VmxNet3</ResourceSubType><ResourceType>10</ResourceType>
      </Item>
      <Item><ResourceType>21</ResourceType></Item>
    </VirtualHardwareSection>
  </VirtualSystem>
</Envelope>
"""
VMDK, MAC = "web disk.vmdk", "00:50:56:01:02:03"
BACKUP = "vzdump-qemu-900-2026_01_02-03_04_05.vma"
_BLOCK, _CLUSTER, _ENTRIES, _UUID = 4096, 65536, 59, b"0123456789abcdef"


def pack_ova(disk: Path, target: Path) -> Path:
    """Leaves the description and the VMDK beside it."""
    folder = target.parent
    convert = ["qemu-img", "convert", "-f", "raw", "-O", "vmdk", "-o", "subformat=streamOptimized"]
    subprocess.run([*convert, disk, folder / VMDK], check=True, timeout=1800)
    (folder / "web.ovf").write_text(OVF)
    with (folder / VMDK).open("rb") as file:
        (folder / "web.mf").write_text(f"SHA256({VMDK})= {hashlib.file_digest(file, 'sha256').hexdigest()}\n")
    subprocess.run(["tar", "-cf", target, "-C", folder, "web.ovf", "web.mf", VMDK], check=True, timeout=600)
    return target


def pack_vma(files: Mapping[str, str], disks: Mapping[str, Path], target: Path, *, shuffled: bool = False) -> Path:
    """`disks` is by device name. The target's extension selects the compression."""
    packer = {".zst": "zstd", ".gz": "gzip", ".lzo": "lzop", ".vma": "cat"}[target.suffix]
    sizes = {name: path.stat().st_size for name, path in disks.items()}
    clusters = [(device, at) for device, size in enumerate(sizes.values()) for at in range(-(-size // _CLUSTER))]
    if shuffled:
        random.Random(1).shuffle(clusters)
    with contextlib.ExitStack() as stack:
        opened = [stack.enter_context(each.open("rb")).fileno() for each in disks.values()]
        output = stack.enter_context(target.open("wb"))
        stream = stack.enter_context(subprocess.Popen([packer], stdin=subprocess.PIPE, stdout=output)).stdin
        assert stream is not None
        stream.write(_header(files, sizes))
        for start in range(0, len(clusters), _ENTRIES):
            stream.write(_extent(opened, clusters[start : start + _ENTRIES]))
    return target


def _header(files: Mapping[str, str], sizes: Mapping[str, int]) -> bytes:
    head, blobs = bytearray(12288), bytearray(1)

    def blob(text: str) -> int:
        offset = len(blobs)
        blobs.extend(len(text.encode()).to_bytes(2, "little") + text.encode())
        return offset

    for number, (name, text) in enumerate(files.items()):
        struct.pack_into(">I", head, 2044 + 4 * number, blob(f"{name}\0"))
        struct.pack_into(">I", head, 3068 + 4 * number, blob(text))
    for number, (name, size) in enumerate(sizes.items(), 1):
        struct.pack_into(">I4xQ", head, 4096 + 32 * number, blob(f"{name}\0"), size)
    head += blobs + bytes(-len(blobs) % 512)
    struct.pack_into(">4sI16s24xIII", head, 0, b"VMA\0", 1, _UUID, 12288, len(blobs), len(head))
    head[32:48] = hashlib.md5(head).digest()
    return bytes(head)


def _extent(disks: list[int], clusters: list[tuple[int, int]]) -> bytes:
    head, stored, zeros = bytearray(512), list[bytes](), bytes(_BLOCK)
    for number, (device, cluster) in enumerate(clusters):
        data = os.pread(disks[device], _CLUSTER, cluster * _CLUSTER).ljust(_CLUSTER, b"\0")
        blocks = {1 << n: block for n in range(16) if (block := data[n * _BLOCK : (n + 1) * _BLOCK]) != zeros}
        struct.pack_into(">HxBI", head, 40 + 8 * number, sum(blocks), device + 1, cluster)
        stored += blocks.values()
    struct.pack_into(">4s2xH16s", head, 0, b"VMAE", len(stored), _UUID)
    head[24:40] = hashlib.md5(head).digest()
    return b"".join([head, *stored])
