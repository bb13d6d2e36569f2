"""Create VM's options, templates and saved keys, over a real daemon with a simulated hypervisor."""

from __future__ import annotations

import re
from urllib.parse import quote, unquote

import pytest

from cluster.control.guest_requests import CloudInitDocument
from cluster.errors import Forbidden, InvalidInput
from cluster.guests.ssh_keys import describe
from cluster.message import Message
from datacenter.guest_forms.create_series import expand
from datacenter.guest_forms.create_vm import URL, choices
from datacenter.templatetags.quire import sentence
from tests.datacenter.dialog_form import errors, save, submit
from tests.datacenter.guest_list import wait_for_statuses
from tests.datacenter.guest_pages import CREATE, KEY, KEYS, checked, created, shows
from tests.datacenter.guest_pages import admin as admin
from tests.datacenter.reader import Reader
from tests.datacenter.self_service import POOL_ADMIN, bob_with, node, post
from tests.node.alone import Alone

__all__ = ["node"]
ROBOT = f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'B' * 43} robot"


async def make_template(node: Alone, user: Reader, **settings: object) -> None:
    assert await post(user, "qemu", vmid=900, name="gold", scsi0="vm:0.25,format=qcow2", **settings) == 200
    await created(node, 900)
    assert await post(user, "qemu/900/template") == 200
    await wait_for_statuses(user, {900: "template"})
    await created(node, 900)


@pytest.mark.parametrize(
    ("field", "first", "expected"),
    [
        ("name", "web", ["web-1", "web-2"]),
        ("name", "web09.lan", ["web09.lan", "web10.lan"]),
        ("vmid", "199", ["199", "200"]),
        ("address", "10.0.0.255/16", ["10.0.0.255/16", "10.0.1.0/16"]),
        ("address", "2001:db8::f/64", ["2001:db8::f/64", "2001:db8::10/64"]),
    ],
)
def test_a_series_counts_up(field: str, first: str, expected: list[str]) -> None:
    assert [each[field] for each in expand({"count": "2", field: first})] == expected


@pytest.mark.parametrize("first", ["192.0.2.254/24", "192.0.2.9/24", "255.255.255.255/0", "soon"])
def test_a_series_stays_in_its_subnet_and_off_the_gateway(first: str) -> None:
    with pytest.raises(InvalidInput):
        expand({"count": "2", "address": first, "gateway": "192.0.2.10"})


def test_a_name_at_the_start_of_an_error_keeps_its_case() -> None:
    assert sentence(Message("{node} is offline", node="beta")) == "beta is offline."


def test_a_fingerprint_is_opensshs() -> None:
    fingerprint = "SHA256:kmYcvdi2GkPeWxB6XLjrZB8JHsy2Hm8luHMFp9GMvqk"  # from ssh-keygen -l
    assert describe(KEY) == ("ssh-ed25519", fingerprint, "alice@example.org")


async def test_options_are_applied_or_refused_at_their_field(node: Alone, admin: Reader) -> None:
    plain = {"system": "", "size": "0.01", "net0": "vmbr0", "start": []}
    await save(admin, CREATE, **plain, vmid="101", tag="20", tags="db", onboot="1", firmware="ovmf")
    found = await created(node, 101)
    assert found.items() >= {"tags": "db", "onboot": "1", "bios": "ovmf"}.items()
    assert "tag=20" in found["net0"] and "efidisk0" in found
    for field, wrong in (
        ("tag", {"tag": "5000"}),
        ("tag", {"tag": "5,rate=1"}),
        ("tag", {"tag": "5", "net0": "nat"}),
        ("address", {"address": "192.0.2.5/24"}),
        ("gateway", {"gateway": "192.0.2.1"}),
        ("count", {"count": "21"}),
        ("vmid", {"count": "2", "vmid": "100"}),
        ("firmware", {"ostype": "win11", "installer": "", "drivers": "", "firmware": "seabios"}),
    ):
        assert list(errors(await submit(admin, CREATE, **plain | wrong))) == [field]
    assert set(node.daemon.local_store.tree.guests) == {101}


async def test_a_static_address_comes_with_the_entered_or_the_nodes_dns_servers(node: Alone, admin: Reader) -> None:
    node.daemon.system.set_dns({"search": "example.org", "dns1": "192.0.2.53"})
    await make_template(node, admin, scsi1="vm:cloudinit", net0="virtio,bridge=vmbr0")
    typed = {"net0": "vmbr0", "storage": "vm", "size": "0.25", "address": "192.0.2.10/24", "start": []}
    template, image = {"system": "template/900"}, {"system": URL, "url": "vm:900/base-900-disk-0.qcow2"}
    for vmid, source, entered in ((101, template, ""), (102, template, "192.0.2.1"), (103, image, "192.0.2.2")):
        await save(admin, CREATE, **typed, **source, vmid=str(vmid), nameserver=entered)
        await created(node, vmid)
        assert f"'{entered or '192.0.2.53'}'" in await node.ask(CloudInitDocument(vmid, "network"))
    assert list(errors(await submit(admin, CREATE, **typed, **template, nameserver="a/b"))) == ["nameserver"]


async def test_an_auditor_gets_no_hash_of_a_windows_password(node: Alone, admin: Reader) -> None:
    for vmid, ostype in ((100, "l26"), (101, "win11")):
        assert await post(admin, "qemu", vmid=vmid, ostype=ostype, cipassword="secret") == 200
        await created(node, vmid)
    await bob_with(node, "/vms:bob@pve:PVEAuditor")
    assert "instance-id" in await node.ask(CloudInitDocument(100, "meta", "bob@pve"))
    assert "secret" not in await node.ask(CloudInitDocument(101, "user", "bob@pve"))
    with pytest.raises(Forbidden, match="Cloudinit"):
        await node.ask(CloudInitDocument(101, "meta", "bob@pve"))


async def test_vms_from_a_template_get_their_own_settings(node: Alone, admin: Reader) -> None:
    nic = "e1000=BC:24:11:00:00:09,bridge=vmbr0,rate=5"
    await make_template(node, admin, scsi1="vm:cloudinit", net0=nic, tags="gold", sockets=2, sshkeys=quote(ROBOT))
    await save(admin, KEYS, keys=KEY)
    typed = {"system": "template/900", "name": "web", "net0": "vmbr0", "tag": "7", "cores": "3", "memory": "64"}
    assert "cannot shrink" in errors(await submit(admin, CREATE, **typed, size="0.1"))["size"]
    await save(
        admin,
        CREATE,
        **typed,
        storage="vm",
        size="1",
        count="2",
        vmid="100",
        address="192.0.2.10/24",
        cipassword="secret",
    )
    await wait_for_statuses(admin, {100: "running", 101: "running", 900: "template"})
    found = await created(node, 101)
    assert found.items() >= {"name": "web-2", "ipconfig0": "ip=192.0.2.11/24", "cores": "3", "sockets": "1"}.items()
    assert found["scsi0"] == "vm:101/vm-101-disk-0.qcow2,size=1G" and "tags" not in found
    assert found["net0"].startswith("e1000=") and found["net0"].endswith("rate=5,tag=7")
    assert "00:00:09" not in found["net0"] and found["cipassword"].startswith("$")
    assert unquote(found["sshkeys"]).splitlines() == [KEY, ROBOT]


async def test_a_templates_snippets_do_not_silently_replace_the_input(node: Alone, admin: Reader) -> None:
    snippets = "user=vm:snippets/user.yaml,network=vm:snippets/network.yaml"
    await make_template(node, admin, scsi1="vm:cloudinit", cicustom=snippets)
    for field, text in (("cipassword", "secret"), ("sshkeys", KEY), ("address", "192.0.2.10/24")):
        assert list(errors(await submit(admin, CREATE, system="template/900", size="1", **{field: text}))) == [field]
    await save(admin, KEYS, keys=KEY)
    for image in ("template/900", "vm:iso/debian.iso"):
        assert "SSH keys have no effect" in await checked(admin, CREATE, system=image)
    assert "no effect" not in await checked(admin, CREATE, system="vm:import/debian.qcow2")


async def test_a_static_address_keeps_the_templates_other_address_family(node: Alone, admin: Reader) -> None:
    await make_template(node, admin, scsi1="vm:cloudinit", ipconfig0="ip=192.0.2.5/24,gw=192.0.2.1,ip6=auto")
    for vmid, address in ((100, "10.0.0.7/8"), (101, "")):
        await save(admin, CREATE, system="template/900", size="1", vmid=str(vmid), address=address, start=[])
        assert (await created(node, vmid))["ipconfig0"] == f"ip={address or 'dhcp'},ip6=auto"


async def test_a_pools_administrator_uses_a_template_within_their_permissions(node: Alone, admin: Reader) -> None:
    await make_template(node, admin, memory=64)
    bob = await bob_with(node, POOL_ADMIN)
    assert "gold" not in await bob.page(CREATE) and await post(bob, "qemu/900/deploy", pool="lab") == 403
    bob = await bob_with(node, POOL_ADMIN, "/vms/900:bob@pve:PVETemplateUser")
    assert await post(bob, "qemu/900/deploy") == 403
    assert await post(bob, "qemu/900/deploy", pool="lab", **{"ha-managed": 1}) == 403
    assert list(errors(await submit(bob, CREATE, ciuser="bob"))) == ["ciuser"]  # it has no Cloud-Init drive
    await save(bob, CREATE, vmid="100", start=[])
    assert (await created(node, 100))["memory"] == "64"


async def test_saved_keys_are_private_and_deleted_with_their_user(node: Alone, admin: Reader) -> None:
    assert list(errors(await submit(admin, KEYS, keys="-----BEGIN OPENSSH PRIVATE KEY-----"))) == ["keys"]
    await save(admin, CREATE, system="", size="0.01", vmid="100", start=[], sshkeys=KEY, **{"save-keys": "1"})
    await created(node, 100)
    assert "alice@example.org" in await admin.page("/create/container")
    assert "alice@example.org" not in await Reader(node, "root@pam").page(CREATE)
    await node.daemon.access.directory.change(lambda draft: draft.users.users.pop("bob@pve"), user="root@pam")
    assert "alice@example.org" not in await (await bob_with(node, POOL_ADMIN)).page(CREATE)


async def test_backup_coverage_is_shown_before_a_change(node: Alone, admin: Reader) -> None:
    await node.write("jobs.cfg", "vzdump: nightly\n\tschedule 2099-01-01\n\ttag db\n\tstorage vm\n")
    await node.write("nodes/alpha/qemu-server/100.conf", "tags: db\n")
    assert "No backup job covers" in await checked(admin, CREATE)
    assert "Backup job nightly covers" in await checked(admin, CREATE, tags="db")
    assert "no backup job covers" in await checked(admin, "/machines/100/options/edit-tags?key=tags", tags="web")
    assert "will not include scsi0" in await checked(admin, "/machines/100/hardware/add-disk", backup=[])
    container = {"ostemplate": "vm:vztmpl/a.tar.zst", "storage": "vm", "tags": "db"}
    assert "nightly" in await checked(admin, "/create/container", **container)
    assert "A backup job covers" in await checked(await bob_with(node, POOL_ADMIN), CREATE, tags="db")
    assert set(node.daemon.local_store.tree.guests) == {100}


async def test_a_partly_refused_series_continues_with_the_remaining_vms(node: Alone, admin: Reader) -> None:
    await make_template(node, admin, scsi1="vm:cloudinit")
    await node.write("datacenter.cfg", "next-id: lower=100,upper=101\n")
    typed = {"system": "template/900", "size": "1", "start": [], "name": "web", "address": "192.0.2.10/24"}
    response = await submit(admin, CREATE, **typed, count="3")
    assert "Only 1 of 3" in errors(response)[""]
    remaining = dict(re.findall(r'data-next="(\w+)" value="([^"]*)"', response.content.decode()))
    assert remaining == {"count": "2", "name": "web-2", "address": "192.0.2.11/24"}
    await created(node, 100)


def test_a_disk_image_is_never_the_default_installation_media() -> None:
    image = ("vm:import/debian.qcow2", "debian.qcow2")
    default, *others = choices((), (), (), (image,))["installers"]
    assert default[0] == URL and image in others


async def test_the_latest_of_two_snapshots_in_one_second_is_the_child(node: Alone, admin: Reader) -> None:
    config = "parent: after\n\n[before]\nsnaptime: 5\n\n[after]\nparent: before\nsnaptime: 5\n"
    await node.write("nodes/alpha/qemu-server/100.conf", config)
    await shows(admin, "/machines/100", "2, latest:")
    assert ">after</a>" in await admin.page("/machines/100")
