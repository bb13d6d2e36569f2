"""Volumes in a folder: real files and real images, held against what qemu-img says of them."""

from __future__ import annotations

import base64
import hashlib
import json
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest

from cluster.errors import Conflict, InvalidInput, NotFound, Unavailable
from cluster.guests.cloud_init_documents import Documents
from cluster.guests.cloud_init_origin import Dns
from cluster.storage.definition import Storage, storages
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.simulated import SimulatedVolumes
from cluster.storage.volumes import Volumes
from tests.storage.examples import file
from tests.storage.examples import storage as storage

GIB = 1 << 30


@pytest.fixture
def volumes(storage: Storage) -> DirectoryVolumes:
    return DirectoryVolumes(storage)


@pytest.fixture(params=[DirectoryVolumes, SimulatedVolumes])
def either(request: pytest.FixtureRequest, storage: Storage) -> Volumes:
    """The real one and the one that is only remembered."""
    made: Volumes = request.param(storage)
    return made


def qemu_img(*words: object) -> Any:
    ran = subprocess.run(["qemu-img", *map(str, words)], check=True, capture_output=True, timeout=30)
    return json.loads(ran.stdout) if "--output=json" in words else None


# --- the interface ----------------------------------------------------------------------------------------------------


def test_only_snippets_are_read_and_only_images_filled(storage: Storage, volumes: DirectoryVolumes) -> None:
    file(storage, "snippets/user.yaml", b"#cloud-config\n")
    assert volumes.read("snippets/user.yaml") == "#cloud-config\n"
    name = volumes.allocate(100, 1 << 20, "raw")
    volumes.fill(name, base64.b64encode(b"disc").decode())
    found, path = volumes.look(name)
    assert found.size == 1 << 20 and Path(path).read_bytes()[:5] == b"disc\0"
    with pytest.raises(InvalidInput):
        volumes.read(name)
    with pytest.raises(InvalidInput):
        volumes.fill("snippets/user.yaml", "")


@pytest.mark.parametrize("encoding", ["utf-16", "utf-8-sig", "cp1252"])
def test_a_snippet_is_decoded_as_it_was_saved(encoding, storage, volumes):
    file(storage, "snippets/user.yaml", "#cloud-config\r\n# Büro\r\n".encode(encoding))
    snippets = {"user": volumes.read("snippets/user.yaml").encode("latin-1")}
    assert snippets["user"].decode(encoding).endswith("\r\n")
    assert Documents({}, 100, Dns(), snippets).drive().files["user-data"] == "#cloud-config\n# Büro\n"


def test_a_small_qcow2_image_is_filled_and_dumped_and_keeps_its_snapshots(either):
    name, data = either.allocate(100, 1 << 20, "qcow2", "a,b.qcow2"), base64.b64encode(b"variables").decode()
    either.snapshot(name, "create", "before")
    assert either.dump(name) == ""
    either.fill(name, data)
    assert (either.dump(name), either.snapshot_names(name)) == (data, ["before"])


def test_a_volume_is_reassigned_under_a_given_name_only_if_that_is_free(either):
    name, taken = either.allocate(100, GIB, "raw"), either.allocate(101, 2 * GIB, "raw", "a.raw")
    with pytest.raises(Conflict, match="already exists"):
        either.hand_over(name, 101, "a.raw")
    assert either.hand_over(name, 101, "b.raw") == "101/b.raw"
    assert [(one.name, one.size) for one in either.list()] == [(taken, 2 * GIB), ("101/b.raw", GIB)]


def test_an_image_is_allocated_found_and_freed(either: Volumes) -> None:
    assert [either.allocate(100, GIB, "raw") for _ in range(2)] == ["100/vm-100-disk-0.raw", "100/vm-100-disk-1.raw"]
    either.free("100/vm-100-disk-0.raw")
    assert either.allocate(100, GIB, "raw") == "100/vm-100-disk-0.raw"
    assert either.allocate(101, GIB, "raw", "vm-101-data.raw") == "101/vm-101-data.raw"
    found = {one.name: (one.format, one.size, one.guest) for one in either.list("images")}
    assert found["101/vm-101-data.raw"] == ("raw", GIB, 101)
    assert [one.name for one in either.list(guest=101)] == ["101/vm-101-data.raw"]
    assert either.look("101/vm-101-data.raw")[1].endswith("/images/101/vm-101-data.raw")


def test_what_is_there_is_not_made_again_and_what_is_gone_is_said_so(either: Volumes) -> None:
    either.allocate(100, GIB, "raw", "a.raw")
    with pytest.raises(Conflict, match="'data:100/a.raw' already exists"):
        either.allocate(100, GIB, "raw", "a.raw")
    with pytest.raises(NotFound, match="'data:iso/a.iso' does not exist"):
        either.look("iso/a.iso")
    with pytest.raises(NotFound, match="'data:100/b.raw' does not exist"):
        either.free("100/b.raw")
    for name, format in (("a.qcow2", "raw"), ("../a.raw", "raw"), ("a", "raw")):
        with pytest.raises(InvalidInput):
            either.allocate(100, GIB, format, name)


def test_a_file_is_taken_in_under_a_plain_name(either: Volumes, tmp_path: Path) -> None:
    (tmp_path / "sent").write_bytes(b"an image" * 1000)
    assert either.take(str(tmp_path / "sent"), "iso", "my disc.iso") == "iso/my_disc.iso"
    assert either.take(str(tmp_path / "sent"), "iso", "part.iso", start=3, size=5) == "iso/part.iso"
    found = [(one.name, one.size, one.format) for one in either.list("iso")]
    assert found == [("iso/my_disc.iso", 8000, "iso"), ("iso/part.iso", 5, "iso")]


# --- images -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("format", ["raw", "qcow2", "vmdk"])
def test_an_image_s_size_is_what_qemu_img_says(format: str, storage: Storage, volumes: DirectoryVolumes) -> None:
    name = volumes.allocate(100, 3 * GIB, format)
    found, path = volumes.look(name)
    said = qemu_img("info", "--output=json", path)
    assert (found.size, found.used, found.format) == (said["virtual-size"], said["actual-size"], said["format"])
    assert volumes.list() == [found]


def test_a_linked_clone_is_named_with_its_base_which_then_stays(storage: Storage, volumes: DirectoryVolumes) -> None:
    base = volumes.allocate(9000, GIB, "qcow2", "base-9000-disk-0.qcow2")
    clone = Path(storage.path, "images/100/vm-100-disk-0.qcow2")
    clone.parent.mkdir()
    qemu_img("create", "-q", "-f", "qcow2", "-b", f"../{base}", "-F", "qcow2", clone)
    name = f"{base}/100/vm-100-disk-0.qcow2"
    assert [(one.name, one.parent, one.size) for one in volumes.list(guest=100)] == [(name, f"../{base}", GIB)]
    assert volumes.look(name)[1] == str(clone)
    with pytest.raises(Conflict, match="is the base of"):
        volumes.free(base)
    volumes.free(name)
    volumes.free(base)
    assert volumes.list() == []


def test_a_file_that_is_not_what_its_name_says_is_listed_as_invalid(
    storage: Storage, volumes: DirectoryVolumes
) -> None:
    file(storage, "images/100/vm-100-disk-0.qcow2", b"no image")
    file(storage, "images/100/notes.txt")
    file(storage, "images/lost/vm-100-disk-0.raw")
    assert [(one.name, one.format, one.size) for one in volumes.list()] == [("100/vm-100-disk-0.qcow2", "invalid", 8)]


# --- files ------------------------------------------------------------------------------------------------------------


def test_backups_are_told_with_guest_time_notes_and_protection(storage: Storage, volumes: DirectoryVolumes) -> None:
    name = "vzdump-qemu-100-2026_01_31-23_59_59"
    for end in (".vma.zst", ".log", ".vma.zst.notes", ".vma.zst.protected"):
        file(storage, f"dump/{name}{end}", b"before the update\nand more")
    (found,) = volumes.list("backup")
    assert (found.name, found.format, found.guest, found.kind) == (f"backup/{name}.vma.zst", "vma.zst", 100, "qemu")
    assert (found.notes, found.protected) == ("before the update", True)
    assert time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(found.made_s)) == "2026-01-31 23:59:59"
    assert volumes.look(found.name)[0].notes == "before the update\nand more"
    with pytest.raises(Conflict, match="protected"):
        volumes.free(found.name)
    volumes.describe(found.name, "", False)
    assert (volumes.list()[0].notes, volumes.list()[0].protected) == ("", False)
    volumes.describe(found.name, "again", None)
    volumes.free(found.name)
    assert list(Path(storage.path, "dump").iterdir()) == []


def test_only_what_the_storage_is_for_is_listed(tmp_path: Path) -> None:
    narrow = storages(f"dir: data\n\tpath {tmp_path}\n\tcontent iso\n".encode())[1]
    for path in ("template/iso/a.iso", "template/iso/b.txt", "template/cache/a.tar.gz", "snippets/a"):
        file(narrow, path)
    (tmp_path / "template/iso/folder.iso").mkdir()
    assert [one.name for one in DirectoryVolumes(narrow).list()] == ["iso/a.iso"]


def test_a_file_that_arrives_broken_never_shows(storage: Storage, volumes: DirectoryVolumes, tmp_path: Path) -> None:
    (tmp_path / "sent").write_bytes(b"disc")
    right = hashlib.sha256(b"disc").hexdigest()
    with pytest.raises(InvalidInput, match="checksum mismatch"):
        volumes.take(str(tmp_path / "sent"), "iso", "a.iso", checksum="00" * 32, algorithm="sha256")
    assert list(Path(storage.path, "template/iso").iterdir()) == []
    assert (
        volumes.take(str(tmp_path / "sent"), "iso", "a.iso", checksum=right.upper(), algorithm="sha256") == "iso/a.iso"
    )


def test_an_image_from_outside_that_leans_on_a_file_of_this_host_is_not_taken(
    volumes: DirectoryVolumes, tmp_path: Path
) -> None:
    secret, whole, leaning = (tmp_path / name for name in ("secret.raw", "whole.qcow2", "leaning.qcow2"))
    secret.write_bytes(bytes(1 << 20))
    qemu_img("create", "-q", "-f", "qcow2", whole, "1G")
    qemu_img("create", "-q", "-f", "qcow2", "-b", secret, "-F", "raw", leaning)
    assert volumes.take(str(whole), "import", "whole.qcow2") == "import/whole.qcow2"
    for source in (leaning, secret):
        with pytest.raises(InvalidInput, match=r"refers to another file|not a valid qcow2"):
            volumes.take(str(source), "import", "other.qcow2")


# --- images that machines are made of ---------------------------------------------------------------------------------


def test_an_image_is_copied_grown_and_linked_to(volumes: DirectoryVolumes, storage: Storage) -> None:
    source = file(storage, "import/debian.raw", b"boot" * 1024)
    made = volumes.copy(100, str(source), "raw", "qcow2", size=1 << 20)
    assert (made, volumes.look(made)[0].size) == ("100/vm-100-disk-0.qcow2", 1 << 20)
    volumes.resize(made, 2 << 20)
    assert volumes.look(made)[0].size == 2 << 20
    base = volumes.become_base(made)
    linked = volumes.link(101, base)
    assert linked == "100/base-100-disk-0.qcow2/101/vm-101-disk-0.qcow2"
    assert volumes.look(linked)[0].parent == "../100/base-100-disk-0.qcow2"
    with pytest.raises(Conflict, match="is the base of"):
        volumes.free(base)


def test_a_disk_goes_back_to_what_it_was(volumes: DirectoryVolumes, storage: Storage) -> None:
    made = volumes.copy(100, str(file(storage, "import/a.raw", b"a" * 4096)), "raw", "qcow2")
    path = volumes.look(made)[1]
    volumes.snapshot(made, "create", "before")
    subprocess.run(
        ["qemu-io", "-f", "qcow2", "-c", "write -P 98 0 4096", path], check=True, capture_output=True, timeout=30
    )
    volumes.snapshot(made, "apply", "before")
    content = storage.path + "/content"
    qemu_img("convert", "-f", "qcow2", "-O", "raw", path, content)
    assert Path(content).read_bytes() == b"a" * 4096
    with pytest.raises(InvalidInput, match="format is not qcow2"):
        volumes.snapshot(volumes.allocate(100, GIB, "raw"), "create", "before")


def test_what_cannot_be_copied_leaves_nothing_behind(volumes: DirectoryVolumes) -> None:
    with pytest.raises(Unavailable, match="nowhere"):
        volumes.copy(100, "/nowhere/at/all", "raw", "qcow2")
    assert volumes.list("images") == []
