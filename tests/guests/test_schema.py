"""No setting is silently ignored: each key and option in the schema changes a result or causes a warning."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.backup.contents import saved_disks
from cluster.errors import InvalidInput
from cluster.guests import agent, changes, cloud_init, container_files, creation, schema
from cluster.guests.cloud_init_documents import Documents
from cluster.guests.cloud_init_origin import Dns
from cluster.guests.config import GuestConfig, parse, render
from cluster.guests.config_volumes import volumes_of
from cluster.guests.domain import domain_xml
from cluster.guests.drives import read_wish
from cluster.guests.keys import Kind, is_drive
from cluster.guests.lxc_file import Surroundings, lxc_file, nic_table
from cluster.guests.machine import Node, describe
from cluster.guests.passthrough import Assigned
from cluster.guests.schema import Setting, Support, formats
from cluster.guests.source import Source
from cluster.replication.volumes import local_disks
from docgen import guest_settings

ROOT = Path(__file__).resolve().parents[2]
UUID = "0a212e2f-0d9a-4006-971e-17be9fcf3efe"
NODE = Node(
    lambda volume: Source(f"/{volume}", "raw"),
    qemu="10.1.3",
    assigned=Assigned(pci={"hostpci0": ["0000:01:00.0"]}, folders={"virtiofs0": "/srv"}),
)
HOST = Surroundings("/ct", unified=True, counts_swap=True, apparmor=True, sets_addresses=True, devices={})

# A guest in which every setting has something to act on.
BASE = {
    Kind.MACHINE: {
        **{key: f"local:100/{key}.raw" for key in ("ide0", "sata0", "scsi0", "virtio0", "efidisk0", "tpmstate0")},
        "scsihw": "virtio-scsi-single", "bios": "ovmf", "machine": "q35", "cores": "4", "net0": "virtio,bridge=vmbr0",
    },
    Kind.CONTAINER: {
        "hostname": "ct", "unprivileged": "1", "rootfs": "local:100/root.raw", "net0": "name=eth0,bridge=vmbr0",
        "mp0": "local:100/vm-100-disk-1.raw,mp=/srv", "dev0": "/dev/null",
    },
}  # fmt: skip
# What a key or an option needs besides that.
CONTEXT = {
    "agent": {"agent": "1"},
    "boot": {"bootdisk": "scsi0"},
    "bootdisk": {"boot": "c"},
    "cpu.hv-vendor-id": {"ostype": "win11"},
    "efidisk0.efitype": {"efidisk0": "local:100/efi.raw,pre-enrolled-keys=1"},
    "efidisk0.pre-enrolled-keys": {"efidisk0": "local:100/efi.raw,efitype=4m"},
    "ipconfig0": {"net0": "virtio=02:00:00:00:00:01", "ipconfig0": "ip=192.0.2.9/24,ip6=2001:db8::9/64"},
    "machine.aw-bits": {"machine": "q35,viommu=intel"},
    "net0.gw": {"net0": "name=eth0,ip=192.0.2.9/24"},
    "net0.gw6": {"net0": "name=eth0,ip6=2001:db8::9/64"},
    "net0.host-managed": {"net0": "name=eth0,ip=192.0.2.9/24"},
    "numa0": {"numa": "1", "numa0": "cpus=0-3,memory=512,hostnodes=0,policy=bind"},
    "hostpci0": {"hostpci0": "02:00.0"},
    "hostpci0.mapping": {"hostpci0": "mapping=gpu"},
    "usb0.usb3": {"usb0": "1-2"},
    "virtiofs0": {"virtiofs0": "share"},
    "rng0": {"rng0": "/dev/urandom"},
    "smbios1.base64": {"smbios1": "serial=YWJj"},
}
# Valid values for the formats that do not list their own.
EXAMPLES = {
    "affinity": "0-1", "bootdisk": "scsi0", "checksum": "sha256:00", "cpus": "0-1", "cputype": "host",
    "device-id": "0x1234", "entrypoint": "/bin/sh", "env": "A=b", "file": "local:100/other.raw", "flags": "+aes",
    "gw": "192.0.2.1", "gw6": "2001:db8::1", "hookscript": "local:snippets/a.sh", "host": "01:00.0", "hostnodes": "1",
    "hotplug": "0", "hwaddr": "02:00:00:00:00:02", "idmap": "passthrough", "import-from": "local:import/a.raw",
    "ip": "192.0.2.10/24", "ip6": "2001:db8::10/64", "legacy": "n", "macaddr": "02:00:00:00:00:02",
    "meta": "local:snippets/a", "mode": "0600", "mountoptions": "noatime", "mp": "/data", "nameserver": "192.0.2.53",
    "network": "local:snippets/a", "order": "net0", "parallel0": "/dev/parport0", "path": "/dev/zero",
    "phys-bits": "40", "reported-model": "host", "serial0": "socket", "size": "8G", "startdate": "2020-01-01",
    "sub-device-id": "0x1234", "sub-vendor-id": "0x1234", "trunks": "10;20", "user": "local:snippets/a", "uuid": UUID,
    "vendor-id": "0x1234", "vmgenid": UUID, "volume": "local:100/other.raw", "wwn": "0x5000c50015ea71ac",
    "cicustom.vendor": "local:snippets/a", "machine.type": "pc", "usb0.host": "1-2", "cdrom": "local:iso/a.iso",
    "sshkeys": "ssh-ed25519%20AAAAC3NzaC1lZDI1NTE5AAAAIJ5mSnGp0Jt3sQxWc4hQH4Xk4n8m5c7V2l0yZr1bTq9d",
}  # fmt: skip
# Settings that act outside the generated files, with the module that reads them. Its own tests cover the effect.
CONSUMERS = {
    "guests/ballooning.py": "balloon shares",
    "guests/changes.py": "protection",
    "guests/forecast.py": "migrate_downtime",
    "guests/snapshots.py": "lock",
    "firewall/nics.py": "net0.firewall",
    "hypervisor/containers/worker.py": "ostype rootfs.volume rootfs.acl rootfs.ro rootfs.mountoptions mp0.volume "
    "mp0.acl mp0.ro mp0.mountoptions dev0.uid dev0.gid dev0.mode dev0.deny-write timezone debug",
    "guests/host_resources.py": "hostpci0.host hostpci0.mapping",
    "node/devices/assignment.py": "hugepages keephugepages hostpci0.mdev",
    "node/guests/runtime/hooks.py": "hookscript",
    "node/guests/console/consoles.py": "cmode",
    "node/guests/runtime/hibernation.py": "vmstatestorage",
    "node/guests/status/listing.py": "tags template",
    "node/guests/runtime/power.py": "startup.down",
    "node/guests/runtime/bulk_actions.py": "onboot startup.order startup.up",
    "node/migration/planning.py": "migrate_speed",
}
READ_BY = {name: module for module, names in CONSUMERS.items() for name in names.split()}
INFORMATIONAL = {"acl", "description", "size", "ms-cert", "type", "keyctl", "usb3"}


def leaves() -> Iterator:
    """Each key without options, and each option. Of a numbered key, the first."""
    for kind in Kind:
        for name, setting in schema.declared(kind):
            key = f"{name}0" if setting.count else name
            if setting.support is not Support.INTERNAL:
                for option, leaf in setting.options.items() or [("", setting)]:
                    yield pytest.param(kind, key, option, leaf, id=f"{kind.value}-{key}.{option}".rstrip("."))


def examples(key: str, option: str, setting: Setting) -> list[str]:
    match setting.format:
        case formats.Boolean():
            return ["0", "1"]
        case formats.Choice(choices=choices):
            return list(choices)
        case formats.Number(minimum=minimum, maximum=maximum):
            return [str(max(minimum, min(number, maximum or number))) for number in (2, 48)]
    return [EXAMPLES.get(f"{key}.{option}") or EXAMPLES.get(option or key, "other")]


def changed(kind: Kind, base: dict[str, str], key: str, option: str, example: str) -> dict[str, str]:
    setting = schema.find(kind, key)
    if not option:
        return base | creation.checked(kind, {key: example})
    required = {name: examples(key, name, each)[0] for name, each in setting.options.items() if each.required}
    options = required | dict(setting.format.parts(base.get(key, ""))) | {option: example}
    if option == "import-from":
        options["file"] = "local:1"
    given = {key: ",".join(f"{name}={value}" for name, value in options.items())}
    return base | (given if (key, example) == ("virtio0", "cdrom") else creation.checked(kind, given))  # it is refused


def result(kind: Kind, values: dict[str, str]) -> object:
    """Everything that pure code derives from a config."""
    config = GuestConfig(kind, values)
    storage = saved_disks(config), local_disks(config, set()), volumes_of(config)
    if kind is Kind.CONTAINER:
        files = container_files.files(values, {}, "networkd", "")
        return storage, lxc_file(100, config, HOST), nic_table(100, values), files
    try:
        machine = describe(config, 100, NODE)
        xml = domain_xml(machine, Path("/run"))
    except InvalidInput as error:
        return error.message
    wishes = [read_wish(key, value) for key, value in values.items() if is_drive(key)]
    return (
        storage,
        xml,
        machine.freeze,
        agent.may_freeze(values),
        cloud_init.own_documents(values),
        Documents(values, 100, Dns()).drive(),
        [(wish.wish, wish.format, wish.checksum) for wish in wishes],
        changes.change(config.copy(), {"net9": "virtio"}, running=True).pending,
    )


@pytest.mark.parametrize(("kind", "key", "option", "setting"), list(leaves()))
def test_a_setting_has_an_effect_or_a_warning(kind: Kind, key: str, option: str, setting: Setting) -> None:
    name = f"{key}.{option}".rstrip(".")
    context = CONTEXT.get(name) or CONTEXT.get(key, {})
    if option.endswith(("_max", "_length")):
        way = next((each for each in ("_rd", "_wr") if each in option), "")
        context = {key: f"{BASE[kind][key]},iops{way}=1,iops{way}_max=2,mbps{way}=1,mbps{way}_max=2"}
    elif option == "format":
        context = {key: "local:1"}
    base = BASE[kind] | context
    variants = [changed(kind, base, key, option, example) for example in examples(key, option, setting)]
    for values in variants:
        assert parse(render(GuestConfig(kind, values)), kind).main == values
    if setting.support is Support.INFORMATIONAL:
        assert (option or key) in INFORMATIONAL
    elif setting.support is Support.UNSUPPORTED:
        assert any(key in warning for values in variants for warning in schema.warnings(kind, values))
        assert all(result(kind, values) == result(kind, base) for values in variants), "it is applied after all"
    elif all(result(kind, values) == result(kind, base) for values in variants):
        assert name in READ_BY, "nothing reads it: apply it, or mark it as unsupported"
        assert f'"{option or key}"' in (ROOT / "cluster" / READ_BY[name]).read_text(encoding="utf-8")


@pytest.mark.parametrize(("kind", "key", "option", "setting"), [each for each in leaves() if each.values[3].default])
def test_a_default_is_valid(kind: Kind, key: str, option: str, setting: Setting) -> None:
    assert setting.read(setting.default) == (setting.default, [])


def test_defaults_that_api_clients_send_cause_no_warning() -> None:
    values = {"agent": "enabled=1,fstrim_cloned_disks=0,type=virtio", "keephugepages": "0", "args": "", "hotplug": "1"}
    assert schema.warnings(Kind.MACHINE, creation.checked(Kind.MACHINE, values)) == []


def test_warnings_name_the_key_and_the_option() -> None:
    values = {
        "bios": "uefi",
        "hotplug": "disk,memory",
        "agent": "1,type=isa",
        "net0": "virtio,vlan=2",
        "usb0": "spice",
        "vga": "qxl2",
    }
    assert schema.warnings(Kind.MACHINE, values) == [
        "agent: option type is not supported.",
        "Invalid bios: must be seabios or ovmf (did you mean ovmf?).",
        "hotplug: value memory is not supported.",
        "Invalid net0: has no option vlan (did you mean tag?).",
        "usb0: value spice of option host is not supported.",
        "vga: value qxl2 of option type is not supported.",
    ]


def test_the_reference_page_matches_the_schema() -> None:
    for kind in Kind:
        page = "\n".join(guest_settings.reference(kind))
        public = (name for name, setting in schema.declared(kind) if setting.support is not Support.INTERNAL)
        assert [name for name in public if f"| `{name}`" not in page and f"| `{name}0`" not in page] == []
