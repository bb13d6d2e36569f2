"""What is mounted where, as the kernel tells it, and whether that is the storage."""

from __future__ import annotations

import pytest

from cluster.storage.definition import storages
from cluster.storage.mount_table import Mount, mounts, why_not_mounted
from cluster.storage.nfs import on_nfs3

INFO = """22 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw
61 22 0:50 / /mnt/pve/nas rw,relatime shared:30 - nfs4 10.0.0.9:/srv/vm rw,vers=4.2,addr=10.0.0.9
62 22 0:51 / /mnt/my\\040disk rw - tmpfs none rw
"""


def test_the_kernel_s_list_of_mounts_is_read() -> None:
    assert mounts(INFO) == [
        Mount("/", "/dev/vda", "ext4", frozenset({"rw"})),
        Mount("/mnt/pve/nas", "10.0.0.9:/srv/vm", "nfs4", frozenset({"rw", "vers=4.2", "addr=10.0.0.9"})),
        Mount("/mnt/my disk", "none", "tmpfs", frozenset({"rw"})),
    ]


@pytest.mark.parametrize(
    ("definition", "mount", "warns"),
    [
        ("nfs: nas\n\tserver nas\n\texport /vm", "nfs nas:/vm rw,vers=3,hard,local_lock=none", True),
        ("nfs: nas\n\tserver nas\n\texport /vm", "nfs4 nas:/vm rw,vers=4.2,hard,local_lock=none", False),
        ("nfs: nas\n\tserver nas\n\texport /vm", "nfs nas:/vm rw,vers=3,nolock,local_lock=all", False),
        ("nfs: nas\n\tserver nas\n\texport /vm\n\tcontent backup", "nfs nas:/vm rw,vers=3", False),
        ("nfs: nas\n\tserver nas\n\texport /vm\n\tdisable", "nfs nas:/vm rw,vers=3", False),
        ("dir: nas\n\tpath /mnt/pve/nas/ct\n\tcontent rootdir\n\tshared 1", "nfs nas:/vm rw,vers=3", True),
        ("dir: nas\n\tpath /mnt/pve/nas2\n\tcontent images\n\tshared 1", "nfs nas:/vm rw,vers=3", False),
    ],
)
def test_shared_guest_storage_on_nfs3_is_found(definition: str, mount: str, warns: bool) -> None:
    mounted = mounts(f"{INFO}70 61 0:60 / /mnt/pve/nas rw,relatime - {mount}\n")
    assert [each.name for each in on_nfs3(storages(f"{definition}\n".encode()), mounted)] == ["nas"] * warns


@pytest.mark.parametrize(
    ("lines", "trouble"),
    [
        ("export /srv/vm", ""),
        ("export /srv/vm/", ""),
        ("export /srv/other", "A different share is mounted at /mnt/pve/nas: 10.0.0.9:/srv/vm."),
        ("export /srv/vm\n\tpath /mnt/elsewhere", "Nothing is mounted at /mnt/elsewhere."),
    ],
)
def test_a_share_is_there_when_what_the_server_exports_is_mounted_at_its_place(lines: str, trouble: str) -> None:
    nas = storages(f"nfs: nas\n\tserver nas.example.org\n\t{lines}\n".encode())[1]
    assert why_not_mounted(nas, mounts(INFO)) == trouble
