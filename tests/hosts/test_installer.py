"""The installer image on empty servers. LAB_INSTALLER_IMAGE names an image to test instead of building one."""

import json
import os
import re
from pathlib import Path

import pytest

from cluster import compiled
from demo.visitor import ROOT
from installer.actions import MEDIUM
from lab import guest
from lab.debian_hosts import dhcp, qemu, switch
from lab.debian_hosts.cache import HOSTS
from lab.debian_hosts.host import PASSWORD
from tests.hosts import image_files, package
from tests.hosts.health import assert_only_warnings
from tests.hosts.lab import NUMBERS, wait_until_online
from tests.hosts.node import wait_for
from tests.hosts.server import Server
from tests.installer.answer_server import answer_server
from tests.places import on_the_machines_network

FOR_EMULATION = (
    "mitigations=off cryptomgr.notests init_on_alloc=0 no_timer_check nosoftlockup norandmaps"
    " systemd.default_timeout_start_sec=900 systemd.default_device_timeout_sec=900 udev.event_timeout=900"
)
IDENTITIES = "/etc/machine-id /etc/ssh/ssh_host_*_key.pub /etc/iscsi/initiatorname.iscsi /etc/nvme/host*"
UNSYNCHRONIZED = {"time-source": "although systemd-timesyncd is running"}  # the lab has no time server
FIRMWARE = "usr/lib/firmware"
E810_FIRMWARE = f"{FIRMWARE}/intel/ice/ddp/ice.pkg"
MIRROR = """
[network]
source = "from-dhcp"
interface-name-pinning.enabled = true
[disk-setup]
filesystem = "ext4"
filter.ID_SERIAL = "system*"
mdadm.raid = "raid1"
overwrite = true
[first-boot]
source = "from-iso"
"""


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    if given := os.environ.get("LAB_INSTALLER_IMAGE"):
        return Path(given).absolute()
    output = tmp_path_factory.mktemp("image") / "quire.iso"
    options = ["--packages", package.current(), "--cache", HOSTS / "installer", "--kernel-options", FOR_EMULATION]
    package.run(*on_the_machines_network(ROOT / "script/build-installer", *options, "--output", output))
    return output


@pytest.fixture
def new_server(tmp_path):
    servers = []

    def create(name, secure_boot):
        servers.append(Server(tmp_path / name, name, NUMBERS[name], secure_boot))
        return servers[-1]

    switch.create()
    yield create
    for each in servers:
        each.power_off()
    switch.delete()


def written_answers(server):
    return server.answer_file(
        f'[network]\nsource = "from-answer"\ncidr = "{server.address}/24"\ngateway = "{dhcp.GATEWAY}"\n'
        f'dns = "{dhcp.GATEWAY}"\ninterface-name-pinning.enabled = true\n'
        '[disk-setup]\nfilesystem = "ext4"\ndisk-list = ["vda"]\n[cluster]\ncreate = "office"\n'
    )


def generated_answers(member, server, **settings):
    """The test's key for the new server reaches it from the member."""
    member.run("tee", "--append", "/root/.ssh/authorized_keys", stdin=(server.folder / "key.pub").read_bytes())
    settings |= {"copy-ssh-keys": 1, "copy-keyboard": 1}
    created = member.api.post("/cluster/config/answer-file", name=server.name, password=PASSWORD, **settings)
    (file := server.folder / "answer.toml").write_text(created["content"])
    return file


def install(server, image, disks, answers):
    """With Secure Boot the answer file is in the image; with BIOS it is on a USB drive."""
    if server.secure_boot:
        server.boot(disks, cdrom=server.prepared(image, "--fetch-from", "iso", "--answer-file", answers))
    else:
        package.run("mkfs.vfat", "-C", "-n", "PROXMOX-AIS", drive := server.folder / "answers.img", 2048)
        package.run("mcopy", "-i", drive, answers, "::")
        server.boot(disks, cdrom=image, usb=drive)
    assert PASSWORD not in server.expect("The installation is complete")
    server.wait_until_off()


def first_boot(server, disks, member=None, **options):
    def has_ended():
        for each in (server, member):
            each.set_clock()  # instruction clocks drift apart, and the join compares them
        return re.search("First boot: (completed|failed)", server.console())

    server.boot(disks, **options)
    if member:
        wait_for("the first boot starts", lambda: "First boot: " in server.console())
        wait_for("the first boot ends", has_ended)
    banner = server.expect("First boot: completed")
    assert f"https://{server.address}:8006/" in banner
    server.wait_for_api()
    certificates = server.api.get(f"/nodes/{server.name}/certificates/info")
    assert any(each["fingerprint"] in re.sub(r"\s", "", banner) for each in certificates)
    for storage in ("local", "local-lvm"):
        wait_for_storage(server, storage)


def wait_for_storage(server, name):
    """On a busy emulated host, a storage may miss its status deadline."""
    wait_for(f"{name} is active", lambda: server.api.get(f"/nodes/{server.name}/storage/{name}/status")["active"])


def host_checks(server):
    """libvirt probes QEMU for a long time after a boot, and a busy node may miss the deadline of the checks."""

    def response():
        checks = server.api.get(f"/nodes/{server.name}/checks")
        return any((each["code"], each["severity"]) == ("libvirt", "ok") for each in checks) and checks

    return wait_for("libvirt responds to the host checks", response)


def assert_healthy(server, **warnings):
    assert server.wait_until_booted() == "running", server.failed_units()
    assert ("SecureBoot enabled" in server.run("mokutil", "--sb-state", check=False)) == server.secure_boot
    assert_only_warnings(host_checks(server), UNSYNCHRONIZED | warnings)
    daemon = server.run("systemctl", "show", "--property=MainPID", "--value", "quire-node.service").strip()
    assert compiled.LIBRARY in server.run("cat", f"/proc/{daemon}/maps")
    assert 'XKBLAYOUT="de"' in server.run("cat", "/etc/default/keyboard")
    server.run("test", "!", "-e", "/etc/quire/first-boot.json")
    assert "lxcbr0" not in server.run("ls", "/sys/class/net")
    assert server.shell("find /var/lib/quire -path '*/not-restored/*' -type f") == ""


def run_vm(server, vmid):
    settings = {"memory": 32, "serial0": "socket", "vga": "none", "net0": "virtio,bridge=vmbr0"}
    kvm = int(qemu.accelerator() == "kvm")
    server.task("/qemu", vmid=vmid, virtio0="local-lvm:1", boot="order=virtio0", kvm=kvm, **settings)
    program = guest.build(server.folder / "guest.raw", "counter.s", guest.SECTOR).read_bytes()
    server.run("lvchange", "--activate=y", "--ignoreactivationskip", f"pve/vm-{vmid}-disk-0")
    server.run("dd", f"of=/dev/pve/vm-{vmid}-disk-0", "conv=nocreat,fsync", stdin=program)
    server.task(f"/qemu/{vmid}/status/start")
    first = server.counter(vmid)
    wait_for("the VM counts", lambda: server.counter(vmid) > first)
    server.task(f"/qemu/{vmid}/status/stop")


def identities(server):
    keys = "$(grep -rl 'PRIVATE KEY' /var/lib/quire/tls)"
    return set(server.shell(f"sha256sum {IDENTITIES} {keys} | cut -c-64; blkid -o value -s UUID").split())


def recorded(member, name):
    return json.loads(member.run("cat", f"/etc/pve/nodes/{name}/host-settings.json"))


def test_the_image_has_the_firmware_and_the_modules_that_servers_need(image):
    system, initramfs = image_files.listed(image)
    assert {E810_FIRMWARE, f"{FIRMWARE}/amdgpu", f"{FIRMWARE}/i915", f"{FIRMWARE}/netronome"} - system == set()
    assert {E810_FIRMWARE} - initramfs == set()  # the driver is loaded there, and would stay in its safe mode
    assert "efivarfs.ko" in {Path(each).name.removesuffix(".xz") for each in initramfs}


def test_two_empty_servers_form_a_cluster_and_one_is_reinstalled(image, new_server):
    alpha, beta = servers = new_server("alpha", secure_boot=False), new_server("beta", secure_boot=True)
    install(alpha, image, disks := [alpha.new_disk("system")], written_answers(alpha))
    first_boot(alpha, disks)
    system, data = disks = [beta.new_disk("system"), beta.new_disk("data")]
    install(beta, image, disks, generated_answers(alpha, beta, cidr=beta.address, disks="system"))
    first_boot(beta, disks, alpha)
    wait_until_online(servers)
    for vmid, server in enumerate(servers, 100):
        run_vm(server, vmid)
        assert_healthy(server)
    assert identities(alpha) & identities(beta) == set()

    add_bridge_and_data(alpha, beta)
    change_uuid(alpha, beta)
    reinstall(alpha, beta, image, system, data)
    assert beta.shell("mountpoint -q /mnt/pve/data; cat /mnt/pve/data/kept") == "guest data"
    wait_for_storage(beta, "data")
    assert "203.0.113.2/24" in beta.run("ip", "address", "show", "vmbr1")
    assert beta.run("ls", "/sys/class/net/vmbr0/brif").split() == ["nic0"]
    assert_healthy(beta)


def add_bridge_and_data(member, server):
    path = f"/nodes/{server.name}/network"
    server.api.post(path, iface="vmbr1", type="bridge", cidr="203.0.113.2/24", autostart=1)
    server.finish(server.api.put(path))
    server.task("/disks/directory", name="data", device="/dev/vdb", add_storage=1)
    server.shell("printf 'guest data' >/mnt/pve/data/kept; sync")
    wait_for("the mount is recorded", lambda: recorded(member, server.name)["disks"].get("mounts"))


def change_uuid(member, server):
    """As after a repair: the node finds that a Reinstall file was created while it was offline."""
    old = recorded(member, server.name)["disks"]["system_uuid"]
    member.run("tee", f"/etc/pve/nodes/{server.name}/reinstall-uuid", stdin=old.encode())
    wait_for("the new UUID is recorded", lambda: recorded(member, server.name)["disks"]["system_uuid"] != old)


def reinstall(member, server, image, system, data):
    server.power_off()
    before = package.run("cksum", data)
    wait_for(f"{server.name} is offline", lambda: len(member.api.online()) == 1)
    answers = generated_answers(member, server, reinstall=1, gone=1)
    install(server, image, [data, system], answers)  # the data disk now has the system disk's former name
    assert package.run("cksum", data) == before
    first_boot(server, [system, data], member)
    wait_until_online([member, server])


def test_the_dialog_installs_a_mirror_that_boots_from_either_disk(image, new_server):
    server = new_server("alpha", secure_boot=False)
    disks = [server.new_disk("first"), server.new_disk("second")]
    server.boot(disks, usb=image)
    server.expect("executed automatically")
    server.screenshot("menu")
    server.reply("Press Enter to begin", "")
    server.reply("Keyboard layout.*: ", "cancel")
    server.reply("No disk was changed.\nPress Enter for options", "")
    server.screenshot("start")
    for prompt, text in [
        ("or shell: ", "shell"),
        ("root@.*# ", "exit"),
        ("or shell: ", "dialog"),
        ("Press Enter to begin", ""),
        ("Keyboard layout.*: ", ""),
        ("Time zone, .*: ", "Europe/Vienna"),
        ("for a mirror: ", "sda"),
        ("sda cannot be used: it is the installation medium.\n.*for a mirror: ", "vda vdb"),
        ("File system.*: ", "xfs"),
        ("Interface.*: ", ""),
        ("Address.*: ", f"{server.address}/24"),
        ("Gateway.*: ", dhcp.GATEWAY),
        ("DNS server.*: ", "none"),
        ("Host name, .*: ", "alpha.example.com"),
        ("Root password: ", PASSWORD),
        ("Repeat the password: ", PASSWORD),
        ('Type "erase".*: ', "erase"),
        ("Press Enter to reboot.*: ", ""),
    ]:
        assert PASSWORD not in server.reply(prompt, text)
    server.wait_until_off()
    for disk in disks:
        first_boot(server, [disk], discard_writes=True)
    server.screenshot("login")


def test_an_interrupted_installation_is_repeated_but_a_complete_one_is_kept(image, new_server, tmp_path):
    server = new_server("beta", secure_boot=True)
    *mirror, data = disks = [server.new_disk(serial) for serial in ("system1", "system2", "data")]
    untouched = data.read_bytes()
    (hook := tmp_path / "hook").write_text("#!/bin/sh\necho ran >>/root/hook\n")
    with (
        dhcp.serving(tmp_path / "dhcp") as leases,
        answer_server(tmp_path, dhcp.GATEWAY, server.answer_file(MIRROR).read_bytes()) as web,
    ):
        leases.assign(server.mac, server.address)
        options = ["--url", web.url, "--cert-fingerprint", web.fingerprint, "--on-first-boot", hook]
        web.authorization = "Bearer site:secret"
        prepared = server.prepared(image, "--fetch-from", "http", "--answer-auth-token", "site:secret", *options)
        server.boot(disks, cdrom=prepared)
        assert "becomes static" in server.expect("Copying the system")
        assert web.requests[0]["network_interfaces"][0]["mac"] == server.mac

        server.boot(disks, cdrom=prepared)
        assert "an incomplete installation" in server.expect("The installation is complete")
        server.wait_until_off()

        before = package.run("cksum", *disks)
        server.boot(disks, usb=prepared)
        assert "Quire is already installed on vda" in (refusal := server.expect("No disk was changed"))
        server.power_off()
        assert package.run("cksum", *disks) == before and data.read_bytes() == untouched
    for disk in reversed(mirror):
        first_boot(server, [disk], discard_writes=True)
        assert_healthy(server, raid="is degraded, with 1 of 2 disks")
        assert server.shell("ls /sys/class/net/vmbr0/brif; cat /root/hook").split() == ["nic0", "ran"]
        assert recorded(server, "beta")["disks"]["system_uuid"] in refusal
        assert server.api.get("/access/users/root@pam")["email"] == "admin@example.com"


def unsquashfs_s(server, image):
    """The baseline: the same system from the same kind of drive to an empty disk, in a boot of its own."""
    server.boot([server.new_disk("baseline")], cdrom=image)
    for prompt, text in [
        ("Press Enter to begin", ""),
        ("Keyboard layout.*: ", "cancel"),
        ("Press Enter for options", ""),
        ("or shell: ", "shell"),
        ("root@.*# ", "mkfs.ext4 -q /dev/vda && mount /dev/vda /mnt && echo ready=$?"),
        ("(?s)ready=0.*# ", f"time -p unsquashfs -force -no-progress -dest /mnt {MEDIUM}/system.squashfs; echo end=$?"),
    ]:
        server.reply(prompt, text)
    assert (shown := server.expect(r"end=\d")).endswith("0"), shown
    return float(re.search(r"real (\S+)", shown)[1])


def test_figures(image, new_server):
    """The benchmark; -s shows its result. Under emulation the clock counts instructions, so load does not matter."""
    server = new_server("alpha", secure_boot=False)
    server.realtime = False
    install(server, image, [server.new_disk("system")], written_answers(server))
    steps_s = {title: float(seconds) for title, seconds in re.findall(r"(.*)\n +done in (\S+) s", server.console())}
    ratio = sum(steps_s.values()) / (baseline_s := unsquashfs_s(server, image))
    print(f"\n{steps_s}\n{ratio:.2f} times unsquashfs ({baseline_s} s); image of {image.stat().st_size / 1e6:.0f} MB")
    assert image.stat().st_size <= 1.5e9
    assert ratio <= 2
