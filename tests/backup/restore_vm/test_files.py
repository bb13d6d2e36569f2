"""The listings of the file restore VM, on a directory of the host."""

import os

import pytest

from cluster.backup.restore_vm.guest import files

HIDING = {"Azure File Sync": 0x8000001E, "SIS": 0x80000007, "WIMBoot": 0x80000008, "HSM": 0xC0000004, "other": 0x10}
LINKS = {"app alias": 0x8000001B, "DFS": 0x8000000A, "container link": 0xA0000027}


@pytest.mark.parametrize("kind", HIDING | LINKS)
def test_an_ntfs_file_with_hidden_data_is_unreadable_instead_of_a_link(tmp_path, kind):
    (tmp_path / "file").symlink_to(f"unsupported reparse tag 0x{(HIDING | LINKS)[kind]:08x}")  # as ntfs-3g shows it
    (row,), _ = files.page(bytes(tmp_path), bytes(tmp_path), 0, 10)
    assert (row == ["file"]) == (kind in HIDING)


@pytest.mark.parametrize(
    ("link", "target", "expected"),
    [
        ("@/etc/localtime", "/usr/zone", "@/usr/zone"),
        ("@/etc/up", "../../../usr/zone", "@/usr/zone"),
        ("@/var/zone", "/usr/zone", "@/usr/zone"),
        ("@/var/up", "../usr/zone", "@/usr/zone"),
        ("@/snapshot/etc/localtime", "/usr/zone", "@/snapshot/usr/zone"),
        ("@data/link", "/usr/zone", "@data/usr/zone"),
        ("link", "/usr/zone", "usr/zone"),
    ],
)
def test_a_link_is_followed_within_its_system_s_subvolume(tmp_path, monkeypatch, link, target, expected):
    subvolumes = {bytes(tmp_path / each) for each in ("", "@", "@/var", "@/snapshot", "@data")}
    monkeypatch.setattr(files, "_is_top", subvolumes.__contains__, raising=False)
    for folder in ("@/etc", "@/snapshot/etc", *(os.fsdecode(each) + "/usr/zone" for each in subvolumes)):
        (tmp_path / folder).mkdir(parents=True, exist_ok=True)
    (tmp_path / link).symlink_to(target)
    assert files.resolve(bytes(tmp_path), link.encode()) == bytes(tmp_path / expected)


def test_a_directory_continues_after_it_was_closed(tmp_path):
    for name in "abcde":
        (tmp_path / name).touch()
    first, has_more = files.page(bytes(tmp_path), bytes(tmp_path), 0, 2)
    files.close_directories()
    rest, has_even_more = files.page(bytes(tmp_path), bytes(tmp_path), 2, 10)
    assert (sorted(row[0] for row in first + rest), has_more, has_even_more) == ([*"abcde"], True, False)
