"""A Debian cloud image on real corosync, libvirt, OVMF and swtpm. Every boot is emulated, so there are few."""

from __future__ import annotations

import base64
import json
import shutil
import struct
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

import pytest

from cluster.control.guest_requests import ChangeGuest
from cluster.guests import tpm_volume
from cluster.guests.cloud_init_documents import Drive
from cluster.guests.config import parse
from cluster.node.guests.runtime.cloud_init import iso_image
from demo.backups import back_up, path_of, restore
from demo.machines import LOCAL, Machine, lab_of
from demo.visitor import eventually
from lab import guest
from lab.appliances import pack_ova
from lab.cloud_image import ROOT_MOUNTED, cloud_image
from tests.guests.cloud_init_drives import LEGACY_CONFIG, PROXMOX_CONFIG, proxmox_files
from tests.places import on_the_machines_network
from tests.releases.before import release_before
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.evidence import ask
from tests.scenarios.steps import BOOT_S, start_until

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(3000)]

IMAGE = "local:import/debian.qcow2.xz"
BRIDGE, HOST_ADDRESS, ADDRESS = "vmbr9", "198.51.100.1", "198.51.100.7"
EFIVARS = "/sys/firmware/efi/efivars"
VENDOR = "6f1d4a52-7c1e-4b7e-9a53-0d2c8e5b3f10"
SECURE_BOOT = f"{EFIVARS}/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
# TPM 2.0 Library, part 3: the commands on an NV index that the owner reads and writes with an empty password.
NV_DEFINE, NV_WRITE, NV_READ = 0x12A, 0x137, 0x14E
OWNER, NV_INDEX, OWNER_READ_WRITE, SHA256, NOTE_BYTES = 0x40000001, 0x1500016, 0x20002, 0xB, 8
PASSWORD_SESSION = struct.pack(">IIHBH", 9, 0x40000009, 0, 0, 0)


@pytest.fixture(scope="module")
def hosts():
    image = cloud_image(on_the_machines_network())
    with hosts_with_libvirt(2) as here:
        shutil.copy(image, lab_of(here).path("alpha", f"{LOCAL}/import/debian.qcow2.xz"))
        for node in here.nodes.values():
            bridge = f"ip link add {BRIDGE} up type bridge && ip address add {HOST_ADDRESS}/24 dev {BRIDGE}"
            assert node.command("sh", "-c", bridge).returncode == 0
        yield here


@pytest.fixture(scope="module")
def unpacked(hosts):
    """A stopped VM with the imported image."""
    return Machine(hosts.first, 100).create(storage="shared", image=IMAGE, memory=512, start=0)


@dataclass
class Shell:
    """SSH from the VM's node."""

    machine: Machine
    key: Path

    def attempt(self, command):
        options = ("StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "BatchMode=yes", "ConnectTimeout=60")
        options += ("KexAlgorithms=curve25519-sha256",)  # the default is post-quantum, and slow under emulation
        ssh = ("ssh", "-F", "none", "-i", str(self.key), *(f"-o{each}" for each in options), f"ada@{ADDRESS}")
        return self.machine.node.command(*ssh, command, timeout_s=180)

    def run(self, script):
        ran = self.attempt(f"echo {base64.b64encode(script.encode()).decode()} | base64 -d | sudo sh -e")
        assert ran.returncode == 0, ran.stderr
        return ran.stdout.split()

    def wait(self):
        eventually("SSH login works", lambda: self.attempt("true").returncode == 0, BOOT_S, pause_s=1)

    def write_note(self, note):
        """To a file, a new UEFI variable and the TPM."""
        written = self.run(
            f"echo {note} >/root/note; sync\n"
            f"printf '\\7\\0\\0\\0{note}' >{EFIVARS}/{note}-{VENDOR}\n"
            + tpm_command(NV_WRITE, [OWNER, NV_INDEX], struct.pack(">H8sH", NOTE_BYTES, note.encode(), 0))
        )
        tpm_result(written[0])

    def notes(self):
        read = tpm_command(NV_READ, [OWNER, NV_INDEX], struct.pack(">HH", NOTE_BYTES, 0))
        file, variable, response = self.run(f"cat /root/note; cut -b5- {EFIVARS}/note-* | tail -n 1\n{read}")
        return {"file": file, "variable": variable, "tpm": tpm_result(response)[6 : 6 + NOTE_BYTES].decode()}


def tpm_command(code, handles, parameters):
    """A shell script that prints the response in base64."""
    body = struct.pack(f">I{len(handles)}I", code, *handles) + PASSWORD_SESSION + parameters
    command = base64.b64encode(struct.pack(">HI", 0x8002, len(body) + 6) + body).decode()
    return f"exec 3<>/dev/tpmrm0; echo {command} | base64 -d >&3; dd bs=4096 count=1 status=none <&3 | base64 -w0\n"


def tpm_result(response):
    data = base64.b64decode(response)
    assert data[6:10] == bytes(4), f"TPM error {data[6:10].hex()}"
    return data[10:]


def everywhere(note):
    return dict.fromkeys(("file", "variable", "tpm"), note)


def newest_note(machine, disk):
    script = 'qemu-img convert -O raw "$0" /run/flat && grep -ao "note-00[0-9]" /run/flat; rm /run/flat'
    found = machine.node.command("sh", "-c", script, path_of(machine.node, machine.config()[disk]), timeout_s=120)
    return max(found.stdout.split())


def check_agent(machine):
    node, agent = machine.node, f"{machine.path}/agent"
    node.post(f"{agent}/file-write", file="/root/grüße", content="Grüße, world")
    assert node.get(f"{agent}/file-read", file="/root/grüße")["content"] == "Grüße, world"
    assert node.get(f"{agent}/file-read", file="/root/grüße", offset=9, count=3) == {
        "content": "wor",
        "bytes-read": 3,
        "truncated": 1,
    }
    node.post(f"{agent}/set-user-password", username="ada", password="$6$salt$hash", crypted=1)
    script = "udevadm test-builtin net_id /sys/class/net/eth0; ls /dev/disk/by-id; grep ^ada /etc/shadow >&2; exit 3"
    result = json.loads(node.tool("qm", "guest", "exec", machine.vmid, "--timeout", 120, "--", "sh", "-c", script))
    assert result["exitcode"] == 3 and "ada:$6$salt$hash:" in result["err-data"]
    # The names that the same config has on Proxmox VE
    assert {"ID_NET_NAME_PATH=enp6s18", "scsi-0QEMU_QEMU_HARDDISK_drive-scsi0"} <= set(result["out-data"].split())
    assert "OVMF_CODE" in node.tool("qm", "showcmd", machine.vmid)


def test_the_image_boots_with_bios(unpacked):
    start_until(unpacked, ROOT_MOUNTED)
    unpacked.do("status/stop")


@pytest.mark.parametrize(
    ("vmid", "machine_type", "options"),
    [
        (110, "pc", "efitype=4m,pre-enrolled-keys=1"),
        pytest.param(111, "q35", "efitype=2m", marks=pytest.mark.exhaustive),
    ],
)
def test_the_firmware_runs_and_writes_its_boot_entries_to_a_blank_efi_disk(hosts, vmid, machine_type, options):
    node, machine = hosts.first, Machine(hosts.first, vmid)
    settings = {"bios": "ovmf", "machine": machine_type, "efidisk0": f"local:1,{options}", "serial0": "socket"}
    machine.done(node.post("/nodes/alpha/qemu", vmid=vmid, memory=128, **settings))
    disk = lab_of(hosts).path("alpha", path_of(node, machine.config()["efidisk0"]))
    assert not disk.read_bytes().strip(b"\0")
    start_until(machine, b"BdsDxe")
    machine.do("status/stop")
    eventually("the disk has the entries", lambda: "BootOrder".encode("utf-16-le") in disk.read_bytes(), 60)


@pytest.mark.parametrize(
    ("vmid", "hardware", "key"),
    [(120, "compatible", "sata0"), pytest.param(121, "original", "scsi0", marks=pytest.mark.exhaustive)],
)
def test_an_imported_vm_boots_and_writes_without_virtio(hosts, tmp_path, vmid, hardware, key):
    """The cloud image's kernel lacks these drivers, so this is the guest that uses the BIOS."""
    path, machine = f"{LOCAL}/import/{vmid}.ova", Machine(hosts.first, vmid)
    shutil.copy(pack_ova(guest.build(tmp_path / "disk.raw"), tmp_path / "web.ova"), lab_of(hosts).path("alpha", path))
    machine.node.tool("qm", "importovf", vmid, path, "local", "--hardware", hardware, "--bridge", BRIDGE)
    machine.do("status/start")
    assert machine.config()["boot"] == f"order={key}" and machine.ask("one") == ("one", 1)
    machine.do("status/stop")


@pytest.mark.exhaustive
def test_a_vm_with_a_tpm_resumes_from_saved_memory_and_its_clone_has_the_same_tpm(hosts):
    machine = Machine(hosts.first, 112).create(tpmstate0="local:1,version=v2.0")
    machine.ask("one")
    machine.do("snapshot", snapname="memory", vmstate=1)
    machine.ask("two")
    machine.do("snapshot/memory/rollback")
    machine.do("status/suspend", todisk=1)
    machine.do("status/resume")
    assert machine.ask() == ("one", 1)
    machine.do("clone", newid=113)
    machine.do("status/stop")
    paths = (path_of(machine.node, Machine(machine.node, vmid).config()["tpmstate0"]) for vmid in (112, 113))
    original, cloned = (tpm_volume.unpack(lab_of(hosts).path("alpha", path).read_bytes()) for path in paths)
    assert original and cloned == original


@pytest.fixture(scope="module")
def ssh_key(hosts):
    path = hosts.state / "guest-key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", path], check=True, timeout=30)
    return path


@pytest.fixture(scope="module")
def shell(ssh_key, unpacked):
    """The imported VM, booted with Secure Boot and a TPM."""
    machine, shell = unpacked, Shell(unpacked, ssh_key)
    machine.do(
        "config",
        machine="q35",
        bios="ovmf",
        efidisk0="local:1,efitype=4m,pre-enrolled-keys=1,format=qcow2",
        tpmstate0="local:1,version=v2.0",
        balloon=192,
        agent=1,
        net0=f"virtio,bridge={BRIDGE}",
        scsi1="shared:cloudinit",
        ciuser="ada",
        sshkeys=quote(ssh_key.with_suffix(".pub").read_text(), safe=""),
        ipconfig0=f"ip={ADDRESS}/24",
    )
    machine.do("status/start")
    shell.wait()
    return shell


@pytest.mark.exhaustive
def test_a_secure_boot_guest_is_set_up_by_cloud_init_and_runs_agent_commands(shell):
    machine = shell.machine
    secure_boot, memory_kib = shell.run(
        f"od -An -j4 -tu1 {SECURE_BOOT}; grep MemTotal /proc/meminfo | tr -dc 0-9\n"
        "touch /etc/cloud/cloud-init.disabled"  # it would take most of every later boot
    )
    assert secure_boot == "1"
    assert int(memory_kib) > 400 << 10  # 512 MiB, less what the firmware and the kernel reserve
    interfaces = machine.node.get(f"{machine.path}/agent/network-get-interfaces")["result"]
    assert ADDRESS in [each["ip-address"] for card in interfaces for each in card.get("ip-addresses", ())]
    check_agent(machine)


@pytest.mark.exhaustive
def test_a_snapshot_freezes_the_guest_and_leaves_an_administrators_freeze_alone(shell):
    machine = shell.machine

    def fsfreeze(action):
        return machine.node.post(f"{machine.path}/agent/fsfreeze-{action}")["result"]

    shell.run("echo 0 >/proc/sys/vm/dirty_writeback_centisecs; echo only-in-the-page-cache | rev >/root/unsynced")
    machine.do("snapshot", snapname="frozen")
    assert fsfreeze("status") == "thawed"
    script = 'qemu-img convert -U -l frozen -O raw "$0" /run/flat && grep -acF -m1 "$1" /run/flat; rm /run/flat'
    disk = path_of(machine.node, machine.config()["scsi0"])
    found = machine.node.command("sh", "-c", script, disk, "only-in-the-page-cache"[::-1], timeout_s=120)
    assert found.stdout.strip() == "1", found.stderr

    fsfreeze("freeze")
    machine.do("snapshot", snapname="manual")
    assert fsfreeze("thaw") > 0
    assert machine.node.post(f"{machine.path}/agent/fstrim")["result"]["paths"]
    for name in ("frozen", "manual"):
        machine.done(machine.node.delete(f"{machine.path}/snapshot/{name}"))


@pytest.mark.exhaustive
def test_a_secure_boot_guest_keeps_its_data_through_migration_snapshot_and_backup(hosts, shell):
    machine = shell.machine
    index = struct.pack(">HHIHIHH", 0, 14, NV_INDEX, SHA256, OWNER_READ_WRITE, 0, NOTE_BYTES)
    tpm_result(*shell.run(tpm_command(NV_DEFINE, [OWNER], index)))
    shell.write_note("note-001")

    machine = shell.machine = machine.migrate(hosts["beta"], **{"with-local-disks": 1})
    assert shell.notes() == everywhere("note-001")

    shell.write_note("note-002")
    machine.do("snapshot", snapname="running")
    shell.write_note("note-003")
    machine.do("status/stop")
    machine.do("snapshot", snapname="stopped")
    machine = machine.migrate(hosts["alpha"])
    machine.do("snapshot/running/rollback")
    for disk in ("scsi0", "efidisk0", "tpmstate0"):  # read from outside, which saves a boot
        assert newest_note(machine, disk) == "note-002", disk

    machine.do("snapshot/stopped/rollback")
    restored = shell.machine = Machine(machine.node, 101)
    restore(restored, back_up(machine)["volid"], unique=1)
    for disk in ("scsi0", "efidisk0", "tpmstate0"):
        assert newest_note(restored, disk) == "note-003", disk
    restored.do("status/start")
    shell.wait()
    assert shell.notes() == everywhere("note-003")
    restored.do("status/stop")


@pytest.mark.exhaustive
def test_the_guest_reads_and_writes_a_shared_directory(hosts):
    node, path = hosts.first, f"{LOCAL}/my media"
    (folder := lab_of(hosts).path("alpha", path)).mkdir()
    (folder / "original").write_text("from the host")
    node.post("/cluster/mapping/dir", id="media", map=f"node=alpha,path={path}")
    machine = Machine(node, 130).create(image=IMAGE, memory=512, agent=1, virtiofs0="media")
    eventually("the agent responds", lambda: node.post(f"{machine.path}/agent/ping"), BOOT_S, pause_s=1)
    script = "mount -t virtiofs media /mnt && cp /mnt/original /mnt/copy && sync"
    result = json.loads(node.tool("qm", "guest", "exec", machine.vmid, "--timeout", 120, "--", "sh", "-c", script))
    assert result["exitcode"] == 0, result
    assert (folder / "copy").read_text() == "from the host"
    machine.do("status/stop")


def drive_of_the_previous_release(values):
    script = (
        "import json, sys; from cluster.guests.cloud_init import documents\n"
        "from cluster.node.guests.runtime.cloud_init import disc\n"
        "sys.stdout.buffer.write(disc(documents(json.loads(sys.argv[1]), 140)))"
    )
    with release_before("0.4.0") as folder:
        command = [sys.executable, "-c", script, json.dumps(values)]
        return subprocess.run(command, cwd=folder, capture_output=True, check=True, timeout=120).stdout


@pytest.mark.exhaustive
def test_cloud_init_sets_a_guest_up_again_only_when_its_settings_change(hosts, ssh_key):
    """One guest plays a VM from Proxmox VE, then one from 0.4.0, and then one with a config drive."""
    machine = Machine(hosts.first, 140).create(image=IMAGE, memory=512, start=0)
    shell, lab, public_key = Shell(machine, ssh_key), lab_of(hosts), ssh_key.with_suffix(".pub").read_text().strip()

    def boot(script=""):
        """Returns the instance ID, the SSH host key, and the words of the network configuration."""
        machine.do("status/start")
        shell.wait()
        instance, host_key, *network = shell.run(
            "cat /var/lib/cloud/data/instance-id; cut -d' ' -f2 /etc/ssh/ssh_host_ed25519_key.pub\n"
            f"cat /etc/network/interfaces.d/*\n{script}\nsync"
        )
        machine.do("status/stop")
        return instance, host_key, network

    def move_in(values, image, script=""):
        """Boots with the other system's drive as a plain CD, and then with the drive that Quire writes over it."""
        lab.path("alpha", f"{LOCAL}/template/iso").mkdir(parents=True, exist_ok=True)
        (seed := lab.path("alpha", f"{LOCAL}/template/iso/seed.iso")).write_bytes(image)
        meta = values.pop("meta")
        machine.do("config", **values, scsi1="local:iso/seed.iso,media=cdrom")
        before = boot(script)
        machine.do("config", scsi1="local:cloudinit")
        ask(machine.node, ChangeGuest(machine.vmid, set={"meta": meta}))
        drive = lab.path("alpha", path_of(machine.node, machine.config()["scsi1"]))
        subprocess.run(["qemu-img", "convert", "-n", "-f", "raw", "-O", "qcow2", seed, drive], check=True)
        assert boot() == before
        compared = subprocess.run(["qemu-img", "compare", "-f", "raw", "-F", "qcow2", seed, drive], check=False)
        assert compared.returncode == 1  # they differ
        return before

    def settings(config):
        values = parse(config.encode()).main
        return values | {"net0": f"{values['net0']},bridge={BRIDGE}", "sshkeys": quote(public_key, safe="")}

    former_server = "198.51.100.53"
    moved = move_in(settings(PROXMOX_CONFIG), iso_image(Drive("cidata", proxmox_files(former_server, public_key))))
    assert former_server in moved[2]

    with_config_drive = "sed -i s/NoCloud,/NoCloud,ConfigDrive,/ /etc/cloud/cloud.cfg.d/90-lab.cfg"
    values = settings(LEGACY_CONFIG)
    upgraded = move_in(values, drive_of_the_previous_release(values), with_config_drive)
    assert upgraded[1] != moved[1] and "dns-nameservers" not in upgraded[2]

    machine.do("config", citype="configdrive2", nameserver=HOST_ADDRESS)
    instance, host_key, network = boot()
    assert instance in machine.node.get(f"{machine.path}/cloudinit/dump", type="meta")
    assert host_key != upgraded[1] and HOST_ADDRESS in network
