"""Which backup belongs to a guest that has lost its disks."""

from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.node.backup.missing_disk_handlers import _has_lost_disk, _is_same_guest


def test_a_backup_of_an_earlier_guest_with_the_same_id_is_not_offered():
    mac, other = "net0: name=eth0,hwaddr=02:00:00:00:00:aa\n", "net0: name=eth0,hwaddr=02:00:00:00:00:bb\n"
    for kind, current, saved, expected in (
        (Kind.MACHINE, "smbios1: uuid=AB\nname: a\n", "smbios1: uuid=ab\nname: b\n", True),
        (Kind.MACHINE, "smbios1: uuid=ab\nname: a\n", "smbios1: uuid=cd\nname: a\n", False),
        (Kind.MACHINE, "smbios1: uuid=ab\nname: a\n", "name: a\n", True),
        (Kind.MACHINE, "cores: 1\n", "cores: 1\n", False),
        (Kind.CONTAINER, mac + other.replace("net0", "net1"), other, True),
        (Kind.CONTAINER, f"{mac}hostname: a\n", f"{other}hostname: a\n", False),
        (Kind.CONTAINER, "hostname: a\n", "hostname: b\n", False),
        (Kind.CONTAINER, "hostname: CT100\n", "hostname: CT100\n", False),
    ):
        assert _is_same_guest(parse(current.encode(), kind), parse(saved.encode(), kind), 100) == expected, current


def test_a_lost_disk_is_found_in_a_backup_after_it_has_moved():
    lost, kept = "a:100/vm-100-disk-0.raw", "a:100/vm-100-disk-1.raw"
    current, moved = parse(f"scsi0: {lost}\nscsi1: {kept}\n".encode()), "b:100/vm-100-disk-0.raw"
    cases = {f"sata0: {lost}": True, f"scsi0: {moved}": True, f"scsi0: {kept}": False, f"scsi1: {moved}": False}
    assert {text: _has_lost_disk(current, parse(f"{text}\n".encode()), {lost}) for text in cases} == cases
