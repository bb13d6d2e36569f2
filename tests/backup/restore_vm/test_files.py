"""The listings of the file restore VM, on a directory of the host."""

import pytest

from cluster.backup.restore_vm.guest import files

HIDING = {"Azure File Sync": 0x8000001E, "SIS": 0x80000007, "WIMBoot": 0x80000008, "HSM": 0xC0000004, "other": 0x10}
LINKS = {"app alias": 0x8000001B, "DFS": 0x8000000A, "container link": 0xA0000027}


@pytest.mark.parametrize("kind", HIDING | LINKS)
def test_an_ntfs_file_with_hidden_data_is_unreadable_instead_of_a_link(tmp_path, kind):
    (tmp_path / "file").symlink_to(f"unsupported reparse tag 0x{(HIDING | LINKS)[kind]:08x}")  # as ntfs-3g shows it
    (row,) = files.page(bytes(tmp_path), bytes(tmp_path), b"")
    assert (row == ["file"]) == (kind in HIDING)
