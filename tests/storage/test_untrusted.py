"""Importing images that Quire did not create, with real qemu-img and real compressors."""

import gzip
import os
import struct
import tarfile
import zipfile
from pathlib import Path

import pytest

from cluster.errors import InvalidInput, NotFound, QuireError, Unavailable
from cluster.storage import untrusted
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.kinds import CONTENT
from tests.storage.images import (
    COMPRESSORS,
    DISK,
    MIB,
    SECRET,
    compressed,
    descriptor,
    image,
    imported,
    qcow2_with_data_file,
    qemu_img,
    sparse_vmdk_with_flat_extent,
)


@pytest.fixture
def volumes(tmp_path):
    return DirectoryVolumes(storages(f"dir: data\n\tpath {tmp_path}/data\n\tcontent {','.join(CONTENT)}\n".encode())[1])


@pytest.fixture
def secret(tmp_path):
    """Readable by everyone, so only the sandbox protects it."""
    path = tmp_path / "secret-flat.vmdk"
    path.write_bytes(SECRET)
    return path


def leftovers(tmp_path):
    return [path for path in (tmp_path / "data").rglob("*") if path.is_file()]


def vmdk_descriptor(path, secret):
    path.write_bytes(descriptor(f'RW 2048 VMFS "{secret}"'))
    return "vmdk"


def qcow2_with_backing_file(path, secret):
    qemu_img("create", "-f", "qcow2", "-b", secret, "-F", "raw", path)
    return "qcow2"


TRICKS = [sparse_vmdk_with_flat_extent, vmdk_descriptor, qcow2_with_backing_file, qcow2_with_data_file]


@pytest.mark.parametrize("trick", TRICKS)
def test_an_image_that_names_a_host_file_is_refused_at_upload_and_at_import(trick, volumes, secret, tmp_path):
    source = tmp_path / "sent"
    format = trick(source, secret)
    with pytest.raises(InvalidInput, match="refers to another file"):
        volumes.take(str(source), "import", f"disk.{format}")
    with pytest.raises(InvalidInput, match="refers to another file"):
        imported(volumes, source)
    with pytest.raises(InvalidInput, match="refers to another file"):
        imported(volumes, compressed(source, "gz"))
    assert leftovers(tmp_path) == []


@pytest.mark.parametrize("trick", TRICKS)
def test_the_sandbox_alone_keeps_a_host_file_out_of_the_disk(trick, secret, tmp_path):
    source, control, target = tmp_path / "disk", tmp_path / "control", tmp_path / "target"
    format = trick(source, secret)
    qemu_img("convert", "-f", format, "-O", "raw", source, control)
    assert control.read_bytes().startswith(SECRET)
    target.touch()
    with source.open("rb") as file, pytest.raises(Unavailable, match=r"secret-flat.vmdk': Permission denied"):
        untrusted.convert(untrusted.Image("disk", format, [file]), target, "raw")
    assert target.read_bytes() == b""


@pytest.mark.parametrize(
    ("format", "options"),
    [
        ("raw", ()),
        ("qcow2", ()),
        ("qcow2", ("compat=0.10",)),
        ("vmdk", ()),
        ("vmdk", ("subformat=streamOptimized",)),
        ("vdi", ()),
        ("vhdx", ()),
        ("vpc", ("force_size=on",)),
        ("vpc", ("subformat=fixed", "force_size=on")),
    ],
)
def test_the_format_is_detected_from_the_content(format, options, volumes, tmp_path):
    assert imported(volumes, image(tmp_path / "cloud, 1:2.img", format, *options)).read_bytes() == DISK


@pytest.mark.parametrize("format", ["qcow2", "vmdk"])
def test_an_import_can_be_stored_in_any_format_and_grown(format, volumes, tmp_path):
    name = volumes.copy(100, str(image(tmp_path / "a.img", "qcow2")), "", format)
    qemu_img("compare", "-F", format, tmp_path / "a.img", volumes.look(name)[1])
    assert volumes.look(volumes.copy(100, str(tmp_path / "a.img"), "", "qcow2", 8 * MIB))[0].size == 8 * MIB


@pytest.mark.parametrize(("format", "ending"), [("qcow2", "xz"), ("raw", "gz"), ("raw", "zst"), ("vmdk", "bz2")])
def test_a_compressed_image_is_unpacked_into_a_sparse_disk(format, ending, volumes, tmp_path):
    disk = imported(volumes, compressed(image(tmp_path / "a.img", format), ending))
    assert disk.read_bytes() == DISK and disk.stat().st_blocks * 512 < MIB
    assert leftovers(tmp_path) == [disk]


def test_a_signature_after_the_gzip_stream_is_ignored(volumes, tmp_path):
    (tmp_path / "openwrt.img.gz").write_bytes(gzip.compress(DISK) + b"# fake certificate")
    assert imported(volumes, tmp_path / "openwrt.img.gz").read_bytes() == DISK


@pytest.mark.parametrize("ending", ["", *COMPRESSORS])
def test_a_truncated_image_is_refused(ending, volumes, tmp_path):
    source = image(tmp_path / "a.qcow2", "qcow2")
    source = compressed(source, ending) if ending else source
    os.truncate(source, source.stat().st_size * 2 // 3)
    with pytest.raises(InvalidInput, match="Cannot decompress" if ending else "truncated or corrupt"):
        imported(volumes, source)
    assert leftovers(tmp_path) == []


def test_decompression_stops_at_the_size_limit_and_before_the_storage_is_full(volumes, tmp_path, monkeypatch):
    source = compressed(image(tmp_path / "a.img", "raw"), "zst")
    with monkeypatch.context() as patch, pytest.raises(InvalidInput, match="decompresses to more than"):
        patch.setattr("cluster.storage.compression.UNPACKED_BYTES_MAX", MIB)
        imported(volumes, source)
    nearly_full = os.statvfs_result((4096, 4096, 1 << 20, 100, 100, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "fstatvfs", lambda _: nearly_full)
    with pytest.raises(Unavailable, match="too little free space"):
        imported(volumes, source)
    assert leftovers(tmp_path) == []


def test_files_that_are_not_disk_images_are_refused_by_name(volumes, tmp_path):
    (tmp_path / "vm.ovf").write_text('<?xml version="1.0"?><Envelope/>')
    (tmp_path / "page.img").write_text("\n<!DOCTYPE html><title>Not found</title>")
    (tmp_path / "noise.qcow2").write_bytes(DISK)
    (tmp_path / "twice.img.gz").write_bytes(gzip.compress(gzip.compress(DISK)))
    (tmp_path / "empty.img").touch()
    os.mkfifo(tmp_path / "pipe")
    for name, mode, member in (("vm.ova", "w", "vm.ovf"), ("disk.tar.gz", "w:gz", "noise.qcow2")):
        with tarfile.open(tmp_path / name, mode, format=tarfile.USTAR_FORMAT) as archive:
            archive.add(tmp_path / member, member)
    with zipfile.ZipFile(tmp_path / "disk.zip", "w") as archive:
        archive.writestr("disk.img", "x")
    kinds = {
        "vm.ova": "an OVA archive",
        "vm.ovf": "an OVF or XML file",
        "disk.tar.gz": "a tar archive",
        "disk.zip": "a ZIP archive",
        "page.img": "a web page",
        "noise.qcow2": "not a valid qcow2 image",
        "twice.img.gz": "compressed more than once",
        "empty.img": "an empty file",
        "pipe": "neither a file nor a block device",
    }
    for name, kind in kinds.items():
        with pytest.raises(InvalidInput, match=f"{name} is {kind}"):
            imported(volumes, tmp_path / name)
    assert leftovers(tmp_path) == []


@pytest.mark.parametrize("subformat", ["monolithicFlat", "twoGbMaxExtentFlat", "twoGbMaxExtentSparse"])
def test_a_vmdk_with_separate_extents_is_imported(subformat, volumes, tmp_path):
    assert imported(volumes, image(tmp_path / "a.vmdk", "vmdk", f"subformat={subformat}")).read_bytes() == DISK


@pytest.mark.parametrize("encode", [bytes, lambda text: b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n")])
def test_an_uploaded_esxi_pair_is_imported(encode, volumes, tmp_path):
    (tmp_path / "descriptor").write_bytes(encode(descriptor('RW 8192 VMFS "web server-flat.vmdk"')))
    (tmp_path / "flat").write_bytes(DISK)
    source = volumes.look(volumes.take(str(tmp_path / "descriptor"), "import", "web server.vmdk"))[1]
    with pytest.raises(NotFound, match="needs the file web server-flat.vmdk"):
        imported(volumes, source)
    flat = volumes.look(volumes.take(str(tmp_path / "flat"), "import", "web server-flat.vmdk"))[1]
    assert imported(volumes, source).read_bytes() == imported(volumes, flat).read_bytes() == DISK
    os.truncate(flat, MIB)
    with pytest.raises(InvalidInput, match="is shorter than"):
        imported(volumes, source)


@pytest.mark.parametrize("extent", ["../secret-flat.vmdk", "link-flat.vmdk", "notes.txt"])
def test_an_extent_cannot_be_any_other_file(extent, volumes, secret, tmp_path):
    folder = tmp_path / "export"
    folder.mkdir()
    (folder / "link-flat.vmdk").symlink_to(secret)
    (folder / "notes.txt").write_bytes(SECRET)
    (folder / "a.vmdk").write_bytes(descriptor(f'RW 2048 VMFS "{extent}"'))
    with pytest.raises(QuireError, match=r"refers to another file|needs the file"):
        imported(volumes, folder / "a.vmdk")
    assert leftovers(tmp_path) == []


def test_a_guests_raw_disk_is_copied_byte_for_byte_whatever_it_contains(volumes, secret):
    disk = Path(volumes.look(volumes.allocate(100, MIB, "raw"))[1])
    qcow2_with_backing_file(disk, secret)
    os.truncate(disk, MIB)
    assert Path(volumes.look(volumes.copy(101, str(disk), "raw", "raw"))[1]).read_bytes() == disk.read_bytes()


@pytest.mark.parametrize("subformat", ["dynamic", "fixed"])
@pytest.mark.slow
def test_a_vhd_keeps_the_sectors_beyond_its_geometry(volumes, tmp_path, subformat):
    """XenCenter, VirtualBox and Azure round the geometry down. A GPT's backup and the last partition end there."""
    path = image(tmp_path / "disk.vhd", "vpc", f"subformat={subformat}", "force_size=on")
    data = bytearray(path.read_bytes())
    footer = data[-512:]
    footer[28:32], footer[56:60], footer[64:68] = b"dutl", struct.pack(">HBB", 120, 4, 17), bytes(4)
    footer[64:68] = struct.pack(">I", ~sum(footer) & 0xFFFFFFFF)
    path.write_bytes(data.replace(data[-512:], footer))
    with tarfile.open(tmp_path / "vm.ova", "w") as archive:
        archive.add(path, path.name)
    for source in (path, tmp_path / "vm.ova" / path.name):
        assert imported(volumes, source).read_bytes() == DISK
        with untrusted.served_file(source) as served:
            qemu_img("convert", "-f", "raw", served, tmp_path / "pool")
        assert (tmp_path / "pool").read_bytes() == DISK


@pytest.mark.parametrize(
    ("format", "option", "damaged"),
    [
        ("qcow2", "compat=1.1", "a.qcow2"),
        ("qcow2", "compat=0.10", "a.qcow2"),
        ("vmdk", "subformat=monolithicSparse", "a.vmdk"),
        ("vmdk", "subformat=twoGbMaxExtentSparse", "a-s001.vmdk"),
    ],
)
def test_an_image_that_ends_inside_its_last_cluster_is_refused(format, option, damaged, volumes, tmp_path):
    source = image(tmp_path / f"a.{format}", format, option)
    os.truncate(tmp_path / damaged, (tmp_path / damaged).stat().st_size - 512)
    with tarfile.open(tmp_path / "vm.ova", "w") as archive:
        archive.add(source, source.name)
    for each in (source, tmp_path / "vm.ova" / damaged) if damaged == source.name else (source,):
        with pytest.raises(InvalidInput, match="truncated or corrupt"):
            imported(volumes, each)


@pytest.mark.parametrize("format", ["qcow2", "vmdk"])
def test_the_part_of_a_cluster_beyond_the_end_of_the_disk_may_be_missing(format, volumes, tmp_path):
    (tmp_path / "raw").write_bytes(data := b"x" * (MIB + 4096))
    qemu_img("convert", "-f", "raw", "-O", format, tmp_path / "raw", source := tmp_path / "a.img")
    os.truncate(source, source.stat().st_size - (60 << 10))
    assert imported(volumes, source).read_bytes() == data
