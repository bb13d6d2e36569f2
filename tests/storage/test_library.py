"""Files that arrive in a storage keep their names and their neighbours."""

import gzip
import lzma
import os
from pathlib import Path

import msgspec
import pytest

from cluster.errors import Conflict, InvalidInput
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.kinds import CONTENT
from cluster.storage.names import place_of
from cluster.storage.volumes import act
from tests.storage.images import DISK, image, imported, qemu_img


@pytest.fixture
def volumes(tmp_path):
    return DirectoryVolumes(storages(f"dir: data\n\tpath {tmp_path}\n\tcontent {','.join(CONTENT)}\n".encode())[1])


@pytest.fixture
def upload(volumes, tmp_path):
    def take(file, data, content="iso", **options):
        (tmp_path / "sent").write_bytes(data)
        return volumes.take(str(tmp_path / "sent"), content, file, **options)

    return take


def contents(volumes):
    return {volume.name: Path(volumes.look(volume.name)[1]).read_bytes() for volume in volumes.list()}


def test_names_in_any_script_stay_distinct(volumes, upload):
    files = ["Установка.iso", "Программы.iso", "安装.iso", "हिन्दी.iso", "Büro.iso", "Bäro.iso", "k=v.iso"]
    for file in files:
        upload(file, file.encode())
    assert contents(volumes) == {f"iso/{file}": file.encode() for file in files}
    assert upload("Bu\N{COMBINING DIAERESIS}ro.iso", "Büro.iso".encode()) == "iso/Büro.iso"


def test_a_name_that_had_to_be_changed_never_replaces_a_different_file(volumes, upload):
    assert upload("a b.iso", b"first") == upload("a b.iso", b"first") == "iso/a_b.iso"
    with pytest.raises(Conflict, match="'data:iso/a_b.iso' already exists"):
        upload("a,b.iso", b"second", existing="replace")
    assert contents(volumes) == {"iso/a_b.iso": b"first"}


def test_a_different_file_of_the_same_name_is_replaced_only_on_request(volumes, upload, tmp_path):
    upload("a.iso", b"first")
    with pytest.raises(Conflict, match="already exists with different content"):
        upload("a.iso", b"other")
    assert upload("a.iso", b"other", existing="rename") == upload("a.iso", b"other", existing="rename") == "iso/a-2.iso"
    upload("a.iso", b"third", existing="replace")
    assert contents(volumes) == {"iso/a.iso": b"third", "iso/a-2.iso": b"other"}
    assert len(os.listdir(tmp_path / "template/iso")) == 2


def test_a_compressed_upload_is_stored_as_its_name_says(volumes, upload, tmp_path):
    qcow2 = image(tmp_path / "a", "qcow2").read_bytes()
    packed = lzma.compress(qcow2, preset=0)
    kept = upload("debian.qcow2.xz", packed, "import")
    upload("debian.qcow2", packed, "import")
    upload("installer.iso.gz", gzip.compress(b"disc"))
    assert contents(volumes) == {kept: packed, "import/debian.qcow2": qcow2, "iso/installer.iso": b"disc"}
    assert imported(volumes, volumes.look(kept)[1]).read_bytes() == DISK
    with pytest.raises(InvalidInput, match="a web page"):
        upload("error.img.gz", gzip.compress(b"<html>"), "import")


def test_an_odd_file_does_not_hide_the_others(volumes, upload, tmp_path):
    file = "snippets/vzdump-qemu-100-2026_01_31-23_59_59.sh"
    assert place_of(file).guest is None  # only a backup belongs to the guest in its name
    good = [volumes.allocate(100, 1 << 20, "raw"), "backup/a.tar", upload("a.iso", b"disc")]
    for folder in ("dump/a.tar.notes", "images/007", "images/0", "images/101"):
        (tmp_path / folder).mkdir(parents=True)
    odd = (
        b"template/iso/B\xfcro.iso",
        b"dump/\xff.tar",
        b"images/100/\xff.raw",
        b"images/007/a.raw",
        b"images/0/a.raw",
    )
    for path in (*odd, b"dump/a.tar"):
        (tmp_path / os.fsdecode(path)).touch()
    (tmp_path / "images/100/loop.raw").symlink_to("loop.raw")
    qemu_img("create", "-f", "qcow2", "-u", "-b", "../x/y.raw", "-F", "raw", tmp_path / "images/101/a.qcow2", "1M")
    listed = [row["name"] for row in msgspec.json.decode(msgspec.json.encode(act(volumes, "list", {})))]
    assert listed == sorted([*good, "101/a.qcow2"]) and all(map(place_of, listed))
