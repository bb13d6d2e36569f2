"""A new guest gets what nobody says and it needs; what is asked for its disks is understood as programs write it."""

from __future__ import annotations

import pytest

from cluster.errors import InvalidInput
from cluster.guests import creation
from cluster.guests.creation import checked, completed, with_known_mac, with_mac
from cluster.guests.drives import Wish, read_wish
from cluster.guests.keys import Kind

GIB = 1 << 30


def seven(count: int) -> bytes:
    return b"\x07" * count


def test_a_machine_gets_an_address_an_identity_and_an_order_to_boot_in() -> None:
    values = completed(
        {"net0": "virtio,bridge=vmbr0", "scsi0": "local:100/a.raw", "ide2": "none,media=cdrom"}, seven, 9
    )
    assert values["net0"] == "virtio=BC:24:11:07:07:07,bridge=vmbr0"
    assert values["boot"] == "order=scsi0;ide2;net0"
    assert values["smbios1"].startswith("uuid=07070707-") and values["meta"] == "ci=quire,ctime=9,layout=2"


@pytest.mark.parametrize(
    ("sent", "kept"),
    [
        ("model=virtio,macaddr=aa:bb:cc:dd:ee:ff,bridge=b", "virtio=AA:BB:CC:DD:EE:FF,bridge=b"),
        ("e1000=aa:bb:cc:dd:ee:ff", "e1000=AA:BB:CC:DD:EE:FF"),
        ("virtio", "virtio=BC:24:11:07:07:07"),
        ("bridge=vmbr0,model=virtio,", "virtio=BC:24:11:07:07:07,bridge=vmbr0"),
    ],
)
def test_a_network_card_is_written_as_programs_read_it(sent: str, kept: str) -> None:
    assert with_mac(sent, seven) == kept


def test_wrong_settings_are_refused_together_each_with_its_reason() -> None:
    with pytest.raises(InvalidInput) as refused:
        checked(Kind.MACHINE, {"cores": "two", "novelty": "1", "name": "a b", "tags": "b A"})
    assert set(refused.value.fields) == {"cores", "novelty", "name"}
    assert checked(Kind.MACHINE, {"onboot": "yes", "tags": "b, A;b"}) == {"onboot": "1", "tags": "a;b"}


@pytest.mark.parametrize(
    ("value", "wish", "size"),
    [
        ("local:32", Wish.NEW, 32 * GIB),
        ("file=local:4.5,discard=on", Wish.NEW, 9 * GIB // 2),
        ("local:0,import-from=local:import/debian.qcow2,size=34359738368", Wish.COPY, 32 * GIB),
        ("local:cloudinit", Wish.CLOUD_INIT, 4 << 20),
        ("local:100/vm-100-disk-0.qcow2,size=8G", Wish.THERE, 0),
    ],
)
def test_what_is_asked_for_a_disk_is_understood(value: str, wish: Wish, size: int) -> None:
    found = read_wish("scsi0", value)
    assert (found.wish, found.size, found.storage) == (wish, size, "local")


@pytest.mark.parametrize("value", ["local:0", "", "local:a.qcow2,import-from=x"])
def test_a_disk_that_is_none_is_refused_by_its_key(value: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        read_wish("scsi0", value)
    assert set(refused.value.fields) == {"scsi0"}


@pytest.mark.parametrize(
    "sent",
    [
        "bridge=vmbr0,virtio=BC:24:11:AA:BB:CC",
        "virtio=bc-24-11-aa-bb-cc,bridge=vmbr0",
        "Bridge=vmbr0, VirtIO, macaddr=bc24.11aa.bbcc",
    ],
)
def test_a_nic_is_read_in_any_order_and_notation(sent: str) -> None:
    value = with_known_mac(checked(Kind.MACHINE, {"net0": sent})["net0"], "e1000=02:00:00:00:00:01")
    assert with_mac(value, seven) == "virtio=BC:24:11:AA:BB:CC,bridge=vmbr0"


def test_a_changed_nic_keeps_its_address() -> None:
    value = with_known_mac("bridge=vmbr1,e1000", "bridge=vmbr0,virtio=02:00:00:00:00:01")
    assert with_mac(value, seven) == "e1000=02:00:00:00:00:01,bridge=vmbr1"


@pytest.mark.parametrize(
    ("options", "address"),
    [
        (b"mac_prefix: 02:aa:bb", "02:AA:BB:07:07:07"),
        (b"mac_prefix: 02: # ours", "02:07:07:07:07:07"),
        (b"mac_prefix: 01:00:5E", "BC:24:11:07:07:07"),
        (b"", "BC:24:11:07:07:07"),
    ],
)
def test_generated_addresses_have_the_prefix_of_the_datacenter(options: bytes, address: str) -> None:
    assert (
        completed({"net0": "virtio"}, seven, 0, mac_prefix=creation.mac_prefix(options))["net0"] == f"virtio={address}"
    )


@pytest.mark.parametrize("name", ["a.iso", "k=v.iso", "Win 11 (1).iso"])
def test_cdrom_attaches_an_image_as_ide2_whatever_its_name(name: str) -> None:
    values = checked(Kind.MACHINE, {"cdrom": f"local:iso/{name}"})
    assert values == {"ide2": f"local:iso/{name},media=cdrom"}
    assert read_wish("ide2", values["ide2"]).source == f"local:iso/{name}"


def test_notes_with_windows_line_ends_are_accepted() -> None:
    assert checked(Kind.MACHINE, {"description": "one\r\ntwo\r\n"}) == {"description": "one\ntwo"}


@pytest.mark.parametrize(
    ("key", "value", "reason"),
    [
        ("net0", "virtio,bridge=vmbr0,vlan=20", "did you mean tag?"),
        ("net0", "virtio,brigde=vmbr0", "did you mean bridge?"),
        ("net0", "virtio,vmbr0", "more than one value for model"),
        ("net0", "virtio=BC:24:11:00:00", "unicast MAC address"),
        ("net0", "virtio,rate=fast", "rate must be a number"),
        ("net0", "virtio,tag=5000", "tag must be a whole number from 0 to 4094"),
        ("bios", "uefi", "did you mean ovmf?"),
        ("ipconfig0", "dhcp", "did you mean ip=dhcp?"),
        ("scsi0", "local:8,cache=write-back", "did you mean writeback?"),
        ("scsi0", "local:8,ssd", "write ssd=VALUE"),
        ("scsi0", "local:8,volume=/etc/shadow", "more than one value for file"),
        ("scsi31", "local:8", "the last one is scsi30"),
        ("cores", "100000", "from 1 to 4096"),
        ("memroy", "512", "did you mean memory?"),
        ("cpu", "custom-foo", "not defined in virtual-guest/cpu-models.conf"),
        ("cpu", "x86_64-v3", "did you mean x86-64-v3?"),
        ("boot", "scsi0", "write order=scsi0"),
        ("rng0", "/etc/shadow", "must be /dev/urandom"),
        ("vmstate-efi", "local:100/a.raw", "is not a setting"),
    ],
)
def test_a_mistake_is_refused_with_its_fix(key: str, value: str, reason: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        checked(Kind.MACHINE, {key: value})
    assert reason in refused.value.fields[key]


def test_a_defined_custom_cpu_model_is_accepted() -> None:
    given = {"cpu": "custom-foo,flags=+aes"}
    assert checked(Kind.MACHINE, given, cpu_models=b"cpu-model: foo\n\treported-model qemu64\n") == given


def test_values_are_stored_in_canonical_spelling_and_in_the_order_they_were_sent() -> None:
    given = {"bios": "OVMF", "cpu": "epyc-rome-v2", "agent": "type=virtio, Enabled=yes,", "unused0": "file=a:1/b.raw"}
    values = checked(Kind.MACHINE, given)
    assert values == {"bios": "ovmf", "cpu": "EPYC-Rome-v2", "agent": "type=virtio,enabled=1", "unused0": "a:1/b.raw"}
    assert checked(Kind.MACHINE, values) == values


def test_a_stored_mistake_is_accepted_only_as_long_as_it_is_unchanged() -> None:
    stored = {"bios": "uefi", "novelty": "1", "cdrom": "/etc/shadow"}
    assert checked(Kind.MACHINE, stored | {"cores": "2"}, stored) == stored | {"cores": "2"}
    with pytest.raises(InvalidInput):
        checked(Kind.MACHINE, {"bios": "efi"}, stored)
