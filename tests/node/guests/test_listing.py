"""What the list of guests derives from a config."""

import pytest

from cluster.guests.keys import Kind
from cluster.node.guests.status.listing import stopped_row

DISKS = {
    "efidisk0": "local:100/efi.raw,size=528K",
    "ide2": "local:iso/a.iso,media=cdrom,size=1G",
    "sata0": "local:100/a.raw,size=2G",
    "scsi0": "local:100/b.raw,size=8G",
}


@pytest.mark.parametrize(
    ("boot", "gib"), [({"boot": "order=ide2;net0;sata0;scsi0"}, 2), ({"bootdisk": "sata0"}, 2), ({}, 8)]
)
def test_maxdisk_is_the_size_of_the_boot_disk(boot: dict[str, str], gib: int) -> None:
    assert stopped_row(100, "alpha", Kind.MACHINE, DISKS | boot)["maxdisk"] == gib << 30
