"""The forms for guest settings against the config schema, without a daemon."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from django.utils import translation

from cluster.errors import InvalidInput
from cluster.guests import schema
from cluster.guests.keys import Kind
from datacenter.guest_forms import container, vm_devices, vm_drives
from datacenter.guest_forms.sections import ADDITIONS, FORMS
from tests.datacenter.guest_form_checks import check_round_trip, dialogs
from tests.translatable import is_translatable

# The applied settings that have no field of their own, as KEY or as .OPTION of a device.
WITHOUT_FIELD = {
    "lock": "set by operations; the action Unlock removes it",
    "template": "the action Convert to template",
    "unprivileged": "fixed at creation; Options shows it",
    "debug": "for troubleshooting with pct",
    "cdrom": "the API's shorthand for ide2",
    "bootdisk": "the older notation of the boot order",
    "boot.legacy": "the older notation of the boot order",
    "smbios1.base64": "set when a text is edited",
    "serial": "always socket; the Add menu has it",
    ".file": "the storage and size of a new disk",
    ".volume": "the storage and size of a new volume",
    ".format": "chosen for a new disk, and in Move storage",
    ".media": "the Add menu has Hard disk and CD/DVD drive",
    ".import-from": "the image in Create VM",
    ".checksum": "the checksum in Create VM",
}
VM = {
    "memory": "current=4096",
    "balloon": "1024",
    "smp": "2",
    "cpu": "EPYC-Rome-v2,flags=+aes;-pcid,level=30",
    "machine": "pc-q35-9.0,viommu=intel",
    "bios": "OVMF",
    "vga": "qxl2,clipboard=vnc",
    "boot": "cdn",
    "bootdisk": "scsi0",
    "scsi0": "vm:100/vm-100-disk-0.qcow2, cache=writeback,serial=a%20b,bps=5,iops_rd_length=3,snapshot=1,size=8G",
    "ide2": "local:iso/a=b.iso,media=cdrom,size=1G",
    "efidisk0": "vm:100/vm-100-disk-1.raw,efitype=4m,ms-cert=2023",
    "net0": "pcnet=BC:24:11:00:00:01,trunks=10;20-29,warp=9",
    "net1": "bridge=vmbr0",
    "rng0": "max_bytes=5",
    "numa": "yes",
    "numa0": "cpus=0-1;3,memory=1024",
    "agent": "1,fstrim_cloned_disks=1,freeze-fs-on-backup=0",
    "hotplug": "disk,cpu",
    "startup": "3,up=30",
    "tags": "a;b",
    "description": "\nfirst\n\n  second & <third>\n",
    "smbios1": "uuid=7b10d7af-b932-4c66-b2c3-3996152ec465,manufacturer=RGVsbCwgSW5jLg==,base64=1",
    "sshkeys": "ssh-ed25519%20AAAA%20alice%0A",
    "cipassword": "**********",
    "ipconfig0": "ip=192.0.2.10/24,gw=192.0.2.1,ip6=auto",
    "cores": "many",
}
CONTAINER = {
    "rootfs": "vm:100/vm-100-disk-0.raw,mountoptions=noatime;discard,quota=1,size=8G",
    "mp0": "vm:100/vm-100-disk-1.raw,mp=/srv,idmap=u:0:100000:1000,size=1G",
    "mp1": "/mnt/data,mp=/data,ro=1",
    "dev0": "/dev/net/tun,mode=0666",
    "net0": "name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:00:01,ip=dhcp,gw=192.0.2.1,ip6=2001:db8::2/64,rate=5,type=veth",
    "features": "nesting=0,mount=nfs;cifs",
    "env": "A=1\0B=two words",
}


def applied_settings(kind: Kind) -> Iterator[tuple[str, str]]:
    """The key and the option, which is empty for a setting without options."""
    for name, setting in schema.declared(kind):
        if setting.support is schema.Support.APPLIED:
            key = f"{name}0" if setting.count else name
            applied = [each for each, option in setting.options.items() if option.support is schema.Support.APPLIED]
            yield from ((key, option) for option in applied or [""])


def fields(kind: Kind) -> set[tuple[str, str]]:
    forms = [each for form in FORMS[kind] for each in (form, *form.related)] + [each.form for each in ADDITIONS[kind]]
    return {
        (key, each.path.partition(".")[2])
        for form in forms
        for each in form.inputs
        for key in ([each.path.partition(".")[0]] if each.path[0] != "." else [form.first_key])
        + [f"{series}0" for series in form.series]
    }


def excuse(key: str, option: str) -> str | None:
    names = (f"{key}.{option}", f".{option}") if option else (key.rstrip("0"),)
    return next((name for name in names if name in WITHOUT_FIELD), None)


def test_every_applied_setting_has_a_field_or_a_reason_why_not() -> None:
    missing = [each for kind in Kind for each in set(applied_settings(kind)) - fields(kind)]
    assert [each for each in missing if not excuse(*each)] == []
    assert {excuse(*each) for each in missing} == WITHOUT_FIELD.keys()


@pytest.mark.parametrize("kind", Kind)
def test_every_input_names_a_setting_and_offers_only_valid_choices(kind: Kind) -> None:
    for form in FORMS[kind]:
        inputs = [each for series in form.series or [""] for each in form.bind(kind, f"{series}0", {})]
        bound = {each.input for each in (*inputs, *form.bind(kind, form.first_key, {}))}
        assert [each.path for each in form.inputs if each not in bound and not each.legacy] == []
        assert len({each.field_name for each in form.inputs}) == len(form.inputs)
        for each in inputs:
            for value, _label in each.field({}).choices:
                assert list(each.setting.unsupported(each.to_store(value))) == []


@pytest.mark.parametrize(
    ("kind", "config"), [(Kind.MACHINE, VM), (Kind.CONTAINER, CONTAINER), (Kind.MACHINE, {}), (Kind.CONTAINER, {})]
)
def test_an_unchanged_dialog_changes_nothing_and_one_edit_changes_one_option(kind: Kind, config: dict) -> None:
    assert sum(check_round_trip(kind, form, key, config) for form, key in dialogs(kind, config)) > 20


def edited(kind: Kind, name: str, key: str, config: dict[str, str], **typed: str) -> dict[str, str]:
    form = next(each for each in FORMS[kind] if each.name == name)
    shown = {each.name: each.value for each in form.bind(kind, key, config)}
    return form.changes(kind, key, config, shown | typed)


@pytest.mark.parametrize(
    ("name", "key", "typed", "value"),
    [
        ("memory", "memory", {"memory": "8192"}, "8192"),
        ("nic", "net0", {"trunks": "10, 30 40-42"}, "pcnet=BC:24:11:00:00:01,warp=9,trunks=10;30;40-42"),
        ("nic", "net1", {"bridge": ""}, "virtio"),
        ("rng", "rng0", {"max_bytes": ""}, "/dev/urandom"),
        ("cd-drive", "ide2", {"file": ""}, "none,media=cdrom"),
        ("boot", "boot", {"order": "net0,scsi0"}, "order=net0;scsi0"),
        ("hotplug", "hotplug", {"hotplug": ""}, "0"),
        ("startup", "startup", {"order": "1"}, "up=30,order=1"),
    ],
)
def test_an_edit_is_written_in_the_notation_of_the_config(name: str, key: str, typed: dict, value: str) -> None:
    assert edited(Kind.MACHINE, name, key, VM, **typed) == {key: value}


def test_an_smbios_text_may_contain_a_comma_and_the_other_texts_keep_their_meaning() -> None:
    config = {"smbios1": "product=R740"}
    config = edited(Kind.MACHINE, "smbios1", "smbios1", config, manufacturer="Dell, Inc.")
    assert config == {"smbios1": "manufacturer=RGVsbCwgSW5jLg==,product=Ujc0MA==,base64=1"}


def test_switching_to_dhcp_removes_the_static_address_and_its_gateway() -> None:
    form = next(each for each in FORMS[Kind.MACHINE] if each.name == "ipconfig")
    changes = form.changes(Kind.MACHINE, "ipconfig0", VM, {"ipv4": "dhcp", "ipv6": "auto"})
    assert changes == {"ipconfig0": "ip6=auto,ip=dhcp"}


def test_a_comma_cannot_add_another_option() -> None:
    with pytest.raises(InvalidInput) as raised:
        edited(Kind.CONTAINER, "mount", "mp0", CONTAINER, mp="/srv,ro=1")
    assert list(raised.value.fields) == ["mp"]


def test_rows_show_readable_values() -> None:
    def words(form, key: str, config: dict[str, str], kind: Kind = Kind.MACHINE) -> str:
        summary = form.summary(kind, key, config)
        return " | ".join((summary.headline, *summary.details))

    assert words(vm_devices.SCSI_CONTROLLER, "scsihw", {}) == "LSI 53C895A"
    assert words(vm_devices.MEMORY, "memory", VM) == "4 GiB | Minimum memory (MiB): 1024"
    assert words(vm_devices.NIC, "net0", {"net0": "virtio=BC:24:11:00:00:01"}) == "NAT | VirtIO | BC:24:11:00:00:01"
    assert words(vm_drives.CD_DRIVE, "ide2", {"ide2": "none,media=cdrom"}) == "No media"
    nic = {"net0": "name=eth0,bridge=vmbr0,tag=20,ip=192.0.2.10/24,ip6=auto,firewall=1"}
    assert words(container.NIC, "net0", nic, Kind.CONTAINER) == (
        "eth0 | vmbr0 | VLAN 20 | 192.0.2.10/24 | IPv6: SLAAC | Firewall"
    )


def test_every_refusal_of_a_typed_value_has_a_translation() -> None:
    reasons = set()
    for kind, config in ((Kind.MACHINE, VM), (Kind.CONTAINER, CONTAINER)):
        for form, key in dialogs(kind, config):
            for each in form.bind(kind, key, config):
                for rubbish in ('§ " # ' + "x" * 130, "hosst"):
                    if each.kind in ("text", "number", "textarea") and not each.setting.options:
                        reasons |= {problem.reason for problem in each.setting.read(rubbish)[1]}
    assert len(reasons) > 40
    with translation.override("de"):
        assert sorted(reason for reason in reasons if not is_translatable(reason)) == []
