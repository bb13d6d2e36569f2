"""The model, size, health and use that are listed for a disk."""

from cluster.host_disks import facts, inventory, smart
from cluster.host_disks.inventory import Device, Facts

ATA = """SMART overall-health self-assessment test result: FAILED!
ID# ATTRIBUTE_NAME          FLAGS    VALUE WORST THRESH FAIL RAW_VALUE
  5 Reallocated_Sector_Ct   PO--CK   009   008   010    NOW  3 (0 1)
177 Wear_Leveling_Count     PO--C-   093   ---   ---    -    70
"""
UDEV = """S:disk/by-id/nvme-eui.01\nS:disk/by-id/nvme-fast_1\nS:disk/by-path/nvme-1
E:ID_SERIAL=fast_1\nE:ID_SERIAL_SHORT=1\nE:ID_WWN=eui.01\nE:ID_PART_TABLE_TYPE=gpt\n"""
EFI = "c12a7328-f81f-11d2-ba4b-00a0c93ec93b"


def test_smart_reports_of_ata_nvme_and_sas():
    report = smart.read(ATA)
    assert (report["health"], report["type"], smart.remaining_life(report)) == ("FAILED!", "ata", 93)
    assert report["attributes"][0] == {
        "id": "  5",
        "name": "Reallocated_Sector_Ct",
        "flags": "PO--CK",
        "value": 9,
        "normalized": 9,
        "worst": 8,
        "threshold": 10,
        "fail": "NOW",
        "raw": "3 (0 1)",
    }
    for line, life in (("Used: 7%", 93), ("Used: 120%", 0), ("used endurance indicator: 2%", 98), ("free: 1%", None)):
        report = smart.read(f"SMART Health Status: OK\nPercentage {line}\n")
        assert (report["health"], report["type"], smart.remaining_life(report)) == ("OK", "text", life)
    assert smart.remaining_life(smart.read(ATA.replace("093", "200"))) == 100
    assert smart.read("Device is in STANDBY mode") == {"health": "UNKNOWN"}


def test_the_standard_wear_indicator_outranks_a_vendors_attribute():
    for used, life in ((60, 40), (130, 0), (255, 93), ("-", 93)):
        report = smart.read(f"{ATA}\n0x07  0x008  1  {used:>14}  N--  Percentage Used Endurance Indicator\n")
        assert (report["type"], smart.remaining_life(report)) == ("ata", life)


def test_an_attribute_with_vendor_specific_flags_is_listed():
    assert [each["flags"] for each in smart.read(ATA.replace("PO--CK ", "PO--CK+"))["attributes"]] == [
        "PO--CK+",
        "PO--C-",
    ]


def test_a_disk_and_its_partitions_are_read_from_sysfs_and_udev(tmp_path, monkeypatch):
    files = {
        "size": "4096",
        "dev": "259:0",
        "queue/rotational": "0",
        "device/model": "Fast  ",
        "nvme0n1p2/holders/dm-0": "",
    }
    files |= {"nvme0n1p10/partition": "10", "nvme0n1p2/partition": "2", "nvme0n1p2/size": "8", "../b259:0": UDEV}
    for name, text in files.items():
        (file := tmp_path / "nvme0n1" / name).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    monkeypatch.setattr(facts, "UDEV", tmp_path)
    volumes = [("osd-db-1", 4), ("osd-block-1", 3)]
    report = [
        {"devices": "/dev/nvme0n1p2(0)", "lv_name": name, "lv_tags": f"ceph.osd_id={osd}"} for name, osd in volumes
    ]
    mounts, osds = {"/dev/nvme0n1p10": "/var/lib/ceph/osd/ceph-7"}, inventory.osds_by_device(report)
    known = Facts([facts.read_device(tmp_path / "nvme0n1")], mounts=mounts, osds=osds)
    disk, first, last = inventory.rows(known, {"/dev/nvme0n1": smart.read(ATA)}, with_partitions=True)
    assert "dm-0" in disk.pop("in_use") and disk == {
        "devpath": "/dev/nvme0n1",
        "size": 2 << 20,
        "type": "nvme",
        "gpt": 1,
        "vendor": "unknown",
        "model": "Fast",
        "serial": "1",
        "wwn": "eui.01",
        "rpm": 0,
        "health": "FAILED!",
        "wearout": 93,
        "osdid": 3,
        "osdid-list": [3, 7],
        "used": "Device Mapper",
        "by_id_link": "/dev/disk/by-id/nvme-fast_1",
    }
    assert (first["parent"], first["size"], first["osdid"], first.get("mounted")) == ("/dev/nvme0n1", 4096, 3, None)
    assert (last["used"], last["osdid"], last["mounted"]) == ("mounted", 7, 1)


def test_the_type_of_a_disk_and_whether_it_wears_out():
    for rotational, udev, expected in (
        ("0", {}, ("ssd", 0, 93)),
        ("1", {"ID_ATA_ROTATION_RATE_RPM": "7200", "ID_BUS": "usb"}, ("hdd", 7200, "N/A")),
        ("1", {"ID_BUS": "usb"}, ("usb", -1, 93)),
        ("1", {}, ("unknown", -1, 93)),
    ):
        disk = Device("sda", {"queue/rotational": rotational}, udev)
        (row,) = inventory.rows(Facts([disk]), {"/dev/sda": smart.read(ATA)})
        assert (row["type"], row["rpm"], row["wearout"], row["osdid"]) == (*expected, -1)


def test_the_use_of_a_disk_is_not_that_of_its_boot_partition():
    disk, data = Device("sda", {}, partitions=[Device("sda1", {}), Device("sda2", {})]), "/dev/sda2"
    uses = {"groups": "LVM", "pools": "ZFS", "guests": "guest", "users": "in use", "osds": "partitions"}
    for field, use in uses.items():
        known = Facts([disk], types={"/dev/sda1": (EFI, "vfat")}, **{field: {data: "x"}})
        assert (inventory.use_of(disk, known), bool(inventory.obstacle(disk, known))) == (use, field != "osds")
    for signature, use in (("zfs_member", "ZFS"), ("LVM2_member", "LVM")):
        assert inventory.use_of(disk, Facts([disk], types={data: ("", signature)})) == use
    listing = "tank\t9G\n\tmirror-0\t9G\n\t/dev/sda1\t-\ncache\t-\n\t/dev/sdb1\t1G\nrpool\t5G\n\t/dev/sdc3\t5G\n"
    assert inventory.zfs_members(listing) == {"/dev/sda1": "tank", "/dev/sdb1": "tank", "/dev/sdc3": "rpool"}
    names = ["sda", "sdab", "vdb", "xvda", "hda", "nvme10n1", "mmcblk0", "sr0", "loop0", "zd0", "rbd0", "nvme0c0n1"]
    assert list(filter(inventory.DISK_NAME.fullmatch, names)) == names[:7]
