"""The content of the cloud-init drive, and the instance ID throughout a VM's life."""

from __future__ import annotations

import base64
import hashlib
import io
import json
import re
from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote

import pycdlib
import pytest
import yaml

from cluster.backup import contents
from cluster.errors import Conflict
from cluster.guests.config import parse
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.runtime.password_hash import hashed
from cluster.node.guests.tasks import Account
from cluster.node.host import settings as host
from cluster.process import aio
from tests.guests.cloud_init_drives import LEGACY_CONFIG, LEGACY_ID, PROXMOX_CONFIG, proxmox_files, proxmox_id
from tests.guests.examples import KEY
from tests.node.guests.office import ROOT, Office

DISC = "101/vm-101-cloudinit.qcow2"
DRIVE = f"ide2: local:{DISC},media=cdrom\n"
NEW = {
    "name": "db", "memory": "256", "net0": "virtio,bridge=vmbr0", "ide2": "local:cloudinit", "ciuser": "alice",
    "cipassword": "correct horse", "ipconfig0": "ip=192.0.2.10/24,gw=192.0.2.1",
}  # fmt: skip
META = "openstack/latest/meta_data.json"
SetDns = Callable[[str], object]


@pytest.fixture(autouse=True)
def node_dns(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SetDns:
    monkeypatch.setattr(host, "RESOLVED", tmp_path, raising=False)
    write = (tmp_path / "resolv.conf").write_text
    write("search example.org lab.example.org\nnameserver 192.0.2.53\n")
    return write


class Vm:
    def __init__(self, office: Office, guest_id: int = 101) -> None:
        self.office, self.id = office, guest_id

    async def create(self, **more: str) -> Vm:
        await self.office.provisioning.create(NEW | more, ROOT, self.id)
        return await self.done()

    async def copy_in(self, config: str, drive: bytes | None = None) -> Vm:
        await self.office.files.create(self.id, parse(config.encode()), ROOT)
        if drive is not None:
            await self.office.disks.empty(self.id, f"local:{DISC}", 4 << 20)
            await self.office.disks.act(f"local:{DISC}", "fill", data=base64.b64encode(drive).decode())
        return self

    async def done(self) -> Vm:
        assert await self.office.tasks.outcome() == "OK"
        return self

    async def set(self, *delete: str, **values: str) -> None:
        await self.office.settings.change(Account(""), self.id, Wanted(values, delete))

    async def boot(self) -> str:
        """Starts and stops the VM, and returns the instance ID that it has seen."""
        for action in (self.office.power.start, self.office.power.stop):
            action(self.id, ROOT)
            await self.done()
        return re.search(rb'(?:instance-id|"uuid"): "?(\w{40})|$', self.image())[1].decode()

    def image(self) -> bytes:
        texts = self.office.volumes.storages["local"].texts
        return base64.b64decode(next(text for name, text in texts.items() if f"vm-{self.id}-cloudinit" in name))

    def label(self) -> str:
        return self.image()[32808:32840].decode().strip()

    def file(self, path: str) -> str:
        """Linux and Windows find the same content."""
        iso, texts = pycdlib.PyCdlib(), set()
        iso.open_fp(io.BytesIO(self.image()))
        for extension in ("rr_path", "joliet_path"):
            iso.get_file_from_iso_fp(found := io.BytesIO(), **{extension: f"/{path}"})
            texts.add(found.getvalue().decode())
        (text,) = texts
        return text

    def dns(self) -> dict[str, object]:
        return yaml.safe_load(self.file("network-config"))["config"][-1]

    def warnings(self) -> str:
        return "\n".join(line for line in self.office.tasks.lines if line.startswith("WARN") and "KVM" not in line)

    async def restored(self, guest_id: int) -> Vm:
        saved = parse(contents.saved_text(self.office.files.here(self.id).config).encode())
        plan = contents.restored(saved, {}, {}, str, {}, bytes, unique=False)
        plan.config.main["ide2"] = f"local:{guest_id}/vm-{guest_id}-cloudinit.raw,media=cdrom"
        plan.config.main.pop("smbios1", None)
        await self.office.files.create(guest_id, plan.config, ROOT)
        return Vm(self.office, guest_id)


def proxmox_drive(server: str) -> bytes:
    return "\0".join(proxmox_files(server).values()).encode()


@pytest.fixture(params=["new", "0.4.0", "proxmox"])
async def any_vm(office: Office, request: pytest.FixtureRequest) -> Vm:
    if request.param == "new":
        return await Vm(office).create()
    return await Vm(office).copy_in(DRIVE + (LEGACY_CONFIG if request.param == "0.4.0" else PROXMOX_CONFIG))


# --- the drive --------------------------------------------------------------------------------------------------------


async def test_the_drive_is_regenerated_at_every_start(office: Office) -> None:
    vm = await Vm(office).create()
    await vm.boot()
    await vm.set(ciuser="bob")
    assert vm.label() == "cidata" and "user: alice" in vm.file("user-data") and vm.file("vendor-data") == ""
    await vm.boot()
    assert "user: bob" in vm.file("user-data")


async def test_regenerating_the_drive_applies_no_other_pending_change(office: Office) -> None:
    vm, drives = await Vm(office).create(), office.power.cloud_init
    office.power.start(101, ROOT)
    await vm.done()
    await vm.set(ciuser="bob", cores="4")
    assert {"key": "ciuser", "value": "alice", "pending": "bob"} in drives.changes(101)
    assert "user: bob" in await drives.document(101, "user")
    await drives.renew(101, ROOT)
    assert "user: bob" in vm.file("user-data")
    assert office.files.here(101).config.pending == {"cores": "4"}
    assert office.files.here(101).config.special == {}
    await drives.renew(100, ROOT)  # it has no drive
    await vm.set(lock="backup")
    with pytest.raises(Conflict, match="is locked"):
        await drives.renew(101, ROOT)


async def test_a_running_vm_records_only_what_differs_from_its_drive(office: Office) -> None:
    vm = await Vm(office).create(nameserver="192.0.2.1")
    instance = await vm.boot()
    office.power.start(101, ROOT)
    await vm.done()
    started = office.files.here(101).config
    await vm.set("nameserver", ciuser="bob", searchdomain="a.org", ciupgrade="0")
    await vm.set("ciupgrade", ciuser="carol")
    config = office.files.here(101).config
    assert (config.main["ciuser"], config.pending) == ("carol", {})
    assert config.special == {"cloudinit": {"added": "searchdomain", "ciuser": "alice", "nameserver": "192.0.2.1"}}
    await office.settings.change(Account(""), 101, Wanted({}, revert=("ciuser", "nameserver", "searchdomain")))
    assert office.files.here(101).config == started and not started.special
    await office.power.power_off(101)
    assert await vm.boot() == instance


async def test_a_drive_that_is_added_to_a_running_vm_is_no_sign_of_an_earlier_release(office: Office) -> None:
    await office.provisioning.create({key: NEW[key] for key in NEW.keys() - {"ide2"}}, ROOT, 101)
    vm = await Vm(office).done()
    office.power.start(101, ROOT)
    await vm.done()
    await vm.set(scsi1="local:cloudinit")
    await vm.set(citype="configdrive2")
    await office.power.cloud_init.renew(101, ROOT)
    assert vm.label() == "config-2"


async def test_a_reverted_format_leaves_the_id_of_a_vm_from_an_earlier_release(office: Office) -> None:
    vm = await Vm(office).copy_in(DRIVE + LEGACY_CONFIG)
    office.power.start(101, ROOT)
    await vm.done()
    await vm.set(citype="configdrive2")
    await office.settings.change(Account(""), 101, Wanted({}, revert=("citype",)))
    await office.power.power_off(101)
    assert await vm.boot() == LEGACY_ID


@pytest.mark.parametrize(
    "rest",
    [
        "ciuser: bob\nsearchdomain: a.org\n[special:cloudinit]\n"
        "added: searchdomain\nciuser: al\nnameserver: 192.0.2.1\n",
        "ciuser: al\nnameserver: 192.0.2.1\n[PENDING]\nciuser: bob\ndelete: nameserver\nsearchdomain: a.org\n"
        "[special:cloudinit]\nciuser: al\nname: web\nnameserver: 192.0.2.1\n",
    ],
    ids=["proxmox", "0.4.0"],
)
async def test_the_changes_since_the_drive_was_generated_are_read_from_any_config(office: Office, rest: str) -> None:
    await Vm(office).copy_in(f"{DRIVE}name: web\nnet0: virtio=BC:24:11:00:00:01\n{rest}")
    assert office.power.cloud_init.changes(101) == [
        {"key": "ciuser", "value": "al", "pending": "bob"},
        {"key": "name", "value": "web"},
        {"key": "nameserver", "value": "192.0.2.1", "delete": 1},
        {"key": "searchdomain", "pending": "a.org"},
    ]


async def test_a_password_is_stored_as_a_hash_and_never_shown(office: Office) -> None:
    vm = await Vm(office).create()
    await vm.boot()
    stored = office.files.here(101).config.main["cipassword"]
    assert stored.startswith("$6$") and hashed(stored) == stored
    assert yaml.safe_load(vm.file("user-data"))["password"] == stored
    assert stored not in await office.power.cloud_init.document(101, "user")
    assert stored not in str(office.power.cloud_init.changes(101))


async def test_the_nodes_dns_settings_are_the_default(any_vm: Vm, node_dns: SetDns) -> None:
    await any_vm.boot()
    assert any_vm.dns() == {"type": "nameserver", "address": ["192.0.2.53"], "search": ["example.org"]}
    node_dns("nameserver 127.0.0.1\nnameserver 2001:db8::53\nnameserver ::1\n")
    await any_vm.boot()
    assert any_vm.dns() == {"type": "nameserver", "address": ["2001:db8::53"]}
    await any_vm.set(nameserver="192.0.2.1, 192.0.2.2", searchdomain="a.org b.org")
    await any_vm.boot()
    assert any_vm.dns() == {"type": "nameserver", "address": ["192.0.2.1", "192.0.2.2"], "search": ["a.org", "b.org"]}


async def test_windows_gets_a_config_drive_for_cloudbase_init(office: Office) -> None:
    vm = await Vm(office).create(ostype="win11", sshkeys=quote(KEY))
    instance = await vm.boot()
    assert vm.label() == "config-2"
    assert json.loads(vm.file(META)) == {
        "uuid": instance,
        "network_config": {"content_path": "/content/0000"},
        "admin_pass": "correct horse",
        "public_keys": {"key-0": KEY},
    }
    network, user = vm.file("openstack/content/0000"), vm.file("openstack/latest/user_data")
    assert " ".join(network.split()) == (
        "auto eth0 iface eth0 inet static address 192.0.2.10 netmask 255.255.255.0 gateway 192.0.2.1 "
        "dns-nameservers 192.0.2.53"
    )
    assert instance == hashlib.sha1((user + network).encode()).hexdigest()
    await vm.set(cipassword="battery: staple # 2")
    assert await vm.boot() != instance and json.loads(vm.file(META))["admin_pass"] == "battery: staple # 2"
    assert "staple" not in str([await office.power.cloud_init.document(101, part) for part in ("user", "meta")])
    assert not vm.warnings()


async def test_windows_never_gets_a_hash_as_its_password(office: Office) -> None:
    vm = await Vm(office).create()
    await vm.set(ostype="win11")
    await vm.boot()
    assert "admin_pass" not in json.loads(vm.file(META)) and "Set the password again" in vm.warnings()


async def test_a_linux_config_drive_names_the_nic_and_the_dns_servers(office: Office) -> None:
    vm = await Vm(office).create(citype="configdrive2", net0="virtio=BC:24:11:00:00:0A")
    await vm.boot()
    network = json.loads(vm.file("openstack/latest/network_data.json"))
    assert network["links"][0]["ethernet_mac_address"] == "bc:24:11:00:00:0a"
    assert network["services"] == [{"type": "dns", "address": "192.0.2.53"}]
    assert json.loads(vm.file("openstack/latest/vendor_data.json")) == {}
    assert "correct horse" not in str(office.files.here(101).config) and not vm.warnings()


async def test_opennebula_gets_a_context_script_in_which_text_stays_text(office: Office) -> None:
    vm = await Vm(office).create(citype="opennebula", sshkeys=quote(key := f'{KEY} $(echo "it\'s")'))
    await office.power.cloud_init.renew(101, ROOT)
    script = vm.file("context.sh") + 'echo "$USERNAME|$ETH0_IP|$ETH0_MASK|$DNS|$SSH_PUBLIC_KEY"'
    shown = (await aio.run("sh", "-c", script, timeout_s=30)).text
    assert (vm.label(), shown) == ("CONTEXT", f"alice|192.0.2.10|255.255.255.0|192.0.2.53|{key}\n")


# --- the instance ID --------------------------------------------------------------------------------------------------


async def test_a_new_vm_gets_the_files_that_proxmox_ve_would_write(office: Office) -> None:
    values = parse(PROXMOX_CONFIG.encode()).main
    del values["meta"]
    await office.provisioning.create(values | {"ide2": "local:cloudinit"}, ROOT)
    vm = await Vm(office).done()
    expected = proxmox_files("192.0.2.53")
    assert await office.power.cloud_init.document(101, "meta") == expected["meta-data"]
    await vm.boot()
    assert {name: vm.file(name) for name in expected} == expected


@pytest.mark.parametrize("more", ["", "ostype: win11\n", "citype: configdrive2\n", "citype: opennebula\n"])
@pytest.mark.parametrize("meta", ["ctime=1,layout=2", "ctime=1", "creation-qemu=9.2.0,ctime=1,layout=2"])
async def test_a_vm_from_an_earlier_release_keeps_its_id_and_format(office: Office, meta: str, more: str) -> None:
    vm = await Vm(office).copy_in(f"{DRIVE}{LEGACY_CONFIG}meta: {meta}\n{more}")
    assert [await vm.boot(), await vm.boot(), vm.label()] == [LEGACY_ID, LEGACY_ID, "cidata"]
    assert ("citype" in vm.warnings()) == ("citype" in more)


@pytest.mark.parametrize("is_running", [False, True])
async def test_a_vm_from_an_earlier_release_changes_its_format_on_request(office: Office, is_running: bool) -> None:
    vm = await Vm(office).copy_in(f"{DRIVE}{LEGACY_CONFIG}ostype: win11\n")
    await vm.boot()
    if is_running:
        office.power.start(101, ROOT)
        await vm.done()
    await vm.set(citype="configdrive2", cipassword="secret")
    if is_running:
        await office.power.power_off(101)
    assert await vm.boot() == await vm.boot() and json.loads(vm.file(META))["admin_pass"] == "secret"


async def test_a_new_vm_keeps_the_id_of_a_first_start_on_an_older_node(office: Office) -> None:
    config = f"{DRIVE}{LEGACY_CONFIG}meta: ci=quire,ctime=1,layout=2\n\n[special:cloudinit]\nname: web\n"
    vm = await Vm(office).copy_in(config)
    assert [await vm.boot(), await vm.boot()] == [LEGACY_ID, LEGACY_ID]


@pytest.mark.parametrize("meta", ["meta: creation-qemu=9.2.0,ctime=1\n", ""], ids=["recent", "old"])
async def test_a_vm_with_its_drive_from_proxmox_ve_keeps_its_id_despite_other_dns(office: Office, meta: str) -> None:
    config = DRIVE + re.sub("meta: .*\n", meta, PROXMOX_CONFIG)
    vm = await Vm(office).copy_in(f"{config}\n[before]\n{config}snaptime: 1\n", proxmox_drive("203.0.113.53"))
    expected = proxmox_id("203.0.113.53")
    assert expected in await office.power.cloud_init.document(101, "meta")
    assert [await vm.boot(), await vm.boot()] == [expected, expected]
    assert vm.dns()["address"] == ["192.0.2.53"]
    office.snapshots.roll_back(101, "before", ROOT)
    await vm.done()
    assert await vm.boot() == expected


async def test_empty_settings_from_proxmox_ve_count_as_they_did_there(office: Office) -> None:
    """Terraform stores a space for a setting that it does not use."""
    empty = "".join(f"{key}:  \n" for key in ("cipassword", "ciuser", "ipconfig0", "nameserver", "searchdomain"))
    vm = await Vm(office).copy_in(DRIVE + PROXMOX_CONFIG + empty)
    user = proxmox_files("")["user-data"].replace("web\nuser: ada", "web. \nuser:  \npassword:  ")
    instance, network = await vm.boot(), vm.file("network-config")
    nic, dns = yaml.safe_load(network)["config"]
    assert (nic["subnets"], dns) == ([{"type": "dhcp4"}, {"type": "dhcp6"}], {"type": "nameserver"})
    assert instance == hashlib.sha1((user + network).encode()).hexdigest()
    assert not yaml.safe_load(vm.file("user-data")).keys() & {"user", "password"}


async def test_starts_without_quorum_keep_the_id_from_proxmox_ve(office: Office) -> None:
    vm = await Vm(office).copy_in(DRIVE + PROXMOX_CONFIG, proxmox_drive("203.0.113.53"))
    for _ in range(2):  # such a start cannot change the config
        await office.power.cloud_init.write(office.files.here(101).config.main, 101, print)
    assert await vm.boot() == proxmox_id("203.0.113.53")


@pytest.mark.parametrize(
    ("pin", "server"), [("", "192.0.2.53"), (",ci-dns=203.0.113.53;example.org", "203.0.113.53")], ids=["same", "named"]
)
async def test_a_vm_restored_from_proxmox_ve_keeps_its_id(office: Office, pin: str, server: str) -> None:
    vm = await (await Vm(office).copy_in(DRIVE + PROXMOX_CONFIG)).restored(102)
    await vm.set(meta=office.files.settings(102)["meta"] + pin)
    assert [await vm.boot(), await vm.boot()] == [proxmox_id(server)] * 2


async def test_the_id_from_proxmox_ve_covers_the_bytes_of_a_snippet(office: Office) -> None:
    vm = await Vm(office).copy_in(f"{DRIVE}{PROXMOX_CONFIG}cicustom: user=local:snippets/user.yaml\n", b"")
    local, snippet = office.volumes.storages["local"], "#cloud-config\r\nfqdn: mine # für\r\n".encode()
    local.kept["snippets/user.yaml"] = local.kept[DISC]
    local.texts["snippets/user.yaml"] = snippet.decode("latin-1")
    assert await vm.boot() == hashlib.sha1(snippet + proxmox_files("192.0.2.53")["network-config"].encode()).hexdigest()
    assert vm.file("user-data") == "#cloud-config\nfqdn: mine # für\n"


async def test_only_a_change_of_settings_changes_the_id(any_vm: Vm, node_dns: SetDns) -> None:
    office, first = any_vm.office, await any_vm.boot()
    office.snapshots.take(101, "first", ROOT)
    await any_vm.done()
    node_dns("search example.net\nnameserver 198.51.100.53\n")  # as after a migration
    await any_vm.set(cores="2")
    assert await any_vm.boot() == first
    assert await (await any_vm.restored(102)).boot() == first

    await office.provisioning.clone(101, ROOT, 103, name="other")
    await any_vm.done()
    assert await Vm(office, 103).boot() != first
    await any_vm.set(nameserver="198.51.100.53")
    assert await any_vm.boot() != first

    office.snapshots.roll_back(101, "first", ROOT)
    await any_vm.done()
    assert await any_vm.boot() == first


async def test_a_clone_of_a_vm_from_proxmox_ve_is_a_new_vm_with_dhcp(office: Office) -> None:
    source = await Vm(office).copy_in(DRIVE + re.sub("ipconfig0: .*\n", "", PROXMOX_CONFIG))
    first = await source.boot()
    assert "dhcp4" not in source.file("network-config")
    await office.provisioning.clone(101, ROOT, 102, name="web")
    clone = await Vm(office, 102).done()
    assert await clone.boot() != first and "dhcp4" in clone.file("network-config")
