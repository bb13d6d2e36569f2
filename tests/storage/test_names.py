"""What volumes are called and where they lie: the same on every storage that is a folder."""

from __future__ import annotations

import pytest

from cluster.errors import Conflict, InvalidInput
from cluster.storage.definition import storages
from cluster.storage.names import Place, file_name, folder_of, free_name, name_at, name_of_file, place_of, volume_id


@pytest.mark.parametrize(
    ("name", "place"),
    [
        ("100/vm-100-disk-0.qcow2", Place("images", "100/vm-100-disk-0.qcow2", "qcow2", 100)),
        (
            "9000/base-9000-disk-0.raw/100/vm-100-disk-0.qcow2",
            Place("images", "100/vm-100-disk-0.qcow2", "qcow2", 100, "9000/base-9000-disk-0.raw"),
        ),
        ("101/subvol-101-disk-0.subvol", Place("images", "101/subvol-101-disk-0.subvol", "subvol", 101)),
        ("iso/Debian 12.ISO", Place("iso", "Debian 12.ISO", "iso")),
        ("iso/disk.img", Place("iso", "disk.img", "iso")),
        ("vztmpl/debian-12.tar.zst", Place("vztmpl", "debian-12.tar.zst", "tzst")),
        ("snippets/user.yaml", Place("snippets", "user.yaml", "snippet")),
        ("import/cloud.qcow2", Place("import", "cloud.qcow2", "qcow2")),
        (
            "backup/vzdump-qemu-100-2026_01_31-23_59_59.vma.zst",
            Place("backup", "vzdump-qemu-100-2026_01_31-23_59_59.vma.zst", "vma.zst", 100),
        ),
        ("backup/mine.tar", Place("backup", "mine.tar", "tar")),
    ],
)
def test_a_name_tells_where_a_volume_lies(name: str, place: Place) -> None:
    assert place_of(name) == place


@pytest.mark.parametrize(
    "name",
    ["", "iso", "iso/", "iso/../../etc/shadow.iso", "snippets/..", "snippets/a/b", "iso/a.txt", "100/../../x.raw",
     "0/vm-0-disk-0.raw", "100/vm-100-disk-0", "/100/vm-100-disk-0.raw", "100/a.raw/b.raw", "iso/a\n.iso", "a/b.raw"],
)  # fmt: skip
def test_a_name_that_leads_elsewhere_is_none(name: str) -> None:
    with pytest.raises(InvalidInput):
        place_of(name)


def test_a_storage_may_have_other_folders() -> None:
    data = b"dir: data\n\tpath /srv\n\tcontent-dirs iso=isos,backup=old/dump\n"
    storage = storages(data)[1]
    found = [folder_of(storage, content) for content in ("iso", "backup", "images", "vztmpl", "rootdir")]
    assert found == ["/srv/isos", "/srv/old/dump", "/srv/images", "/srv/template/cache", "/srv/private"]


def test_a_new_image_has_the_lowest_free_number_whatever_the_formats() -> None:
    taken = ["vm-100-disk-0.raw", "base-100-disk-1.qcow2", "vm-100-disk-3.qcow2", "vm-1001-disk-2.raw", "notes"]
    assert free_name(100, "qcow2", taken) == "vm-100-disk-2.qcow2"
    assert free_name(100, "subvol", taken) == "subvol-100-disk-2.subvol"
    with pytest.raises(Conflict):
        free_name(100, "raw", [f"vm-100-disk-{number}.raw" for number in range(1024)])


def test_only_files_of_a_content_s_kind_are_volumes() -> None:
    assert name_of_file("iso", "a.iso") == ("iso/a.iso", "iso")
    assert name_of_file("iso", "a.iso.part") is None
    assert name_of_file("backup", "vzdump-lxc-101-2026_01_31-23_59_59.log") is None


def test_an_uploaded_file_is_called_so_that_nothing_has_to_quote_it() -> None:
    assert file_name("iso", r"C:\isos\Debian 12 (amd64).iso") == "Debian_12__amd64_.iso"
    for content, given in (("iso", "a.exe"), ("iso", ".iso"), ("iso", "x" * 300 + ".iso"), ("vztmpl", "a.iso")):
        with pytest.raises(InvalidInput):
            file_name(content, given)


def test_a_path_belongs_to_the_volume_that_contains_it() -> None:
    storage = storages(b"dir: data\n\tpath /srv\n")[1]
    for path, name in {
        "/srv/dump/a.disks/disk-0": "backup/a.disks",
        "/srv/images/1/a.subvol/etc/b.raw": "1/a.subvol",
        "/srv/template/cache/a.tar.xz": "vztmpl/a.tar.xz",
        "/srv/images2/1/a.raw": "",
    }.items():
        assert name_at(storage, path) == name


def test_a_linked_clone_names_its_base_except_on_lvm() -> None:
    folder, rbd, thin = storages(b"dir: a\n\tpath /a\n\nrbd: b\n\nlvmthin: c\n")[1:]
    assert volume_id(folder, 1, "vm-1-a", "qcow2", "a:9/base-9-a.raw") == "a:9/base-9-a.raw/1/vm-1-a.qcow2"
    assert volume_id(rbd, 1, "vm-1-a", "raw", "b:base-9-a") == "b:base-9-a/vm-1-a"
    assert volume_id(thin, 1, "vm-1-a", "raw", "c:base-9-a") == "c:vm-1-a"
