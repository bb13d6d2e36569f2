"""`content-dirs` can put several content types into one directory."""

import pytest

from cluster.errors import InvalidInput
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes

BACKUP = "vzdump-lxc-100-2026_01_01-00_00_00.tar.zst"


@pytest.mark.parametrize(
    ("content", "folder", "file", "own"),
    [
        ("snippets", "dump", BACKUP, "user.yaml"),
        ("snippets", "/dump/", "renamed.vma.protected", "user.yaml"),
        ("snippets", "dump", "quire-store-alpha-2026_01_01-00_00_00.db.gz", "user.yaml"),
        ("vztmpl", "dump", BACKUP, "debian.tar.zst"),
        ("snippets", "images/100", "vm-100-disk-0.raw", "user.yaml"),
        ("import", "images/100", "vm-100-disk-0.raw", "appliance.ova"),
    ],
)
def test_backups_and_disks_are_not_reachable_as_another_content_type(tmp_path, content, folder, file, own):
    config = f"dir: data\n\tpath {tmp_path}\n\tcontent backup,images,{content}\n\tcontent-dirs {content}={folder}\n"
    volumes, directory = DirectoryVolumes(storages(config.encode())[1]), tmp_path / folder.strip("/")
    directory.mkdir(parents=True)
    for each in (file, own):
        (directory / each).touch()

    assert [each.name for each in volumes.list(content)] == [f"{content}/{own}"]
    for act in (volumes.look, volumes.free):
        with pytest.raises(InvalidInput, match="content-dirs"):
            act(f"{content}/{file}")
    volumes.free(f"{content}/{own}")
    assert [each.name for each in directory.iterdir()] == [file]
