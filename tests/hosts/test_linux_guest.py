"""Linux boots on KVM with the settings that the Create VM dialog chooses."""

from datacenter.guest_forms import create_vm
from lab import minimal_linux
from lab.cloud_image import cloud_image
from tests.hosts import storages
from tests.hosts.node import wait_for
from tests.places import on_the_machines_network

IMAGE, DRIVERS = "local:import/linux.qcow2", "local:iso/virtio-win.iso"
MEMORY_MIB = 384  # the dialog's default exceeds the host's memory


def boot(node, kernel_options="", **entered):
    disk = minimal_linux.build(cloud_image(on_the_machines_network()), kernel_options)
    node.write("/var/lib/vz/import/linux.qcow2", disk)
    node.shell("ip link add vmbr1 up type bridge; ip address add 203.0.113.1/24 dev vmbr1")
    fields = {field.name: field for field in create_vm.CREATE.fields}
    defaults = {name: fields[name].value or fields[name].choices[0][0] for name in ("ostype", "cores", "cpu")}
    values = {"storage": "local", "net0": "vmbr1", "size": "1", "memory": MEMORY_MIB, "start": 1}
    storages.await_active(node, "local")  # its check can time out while the host receives the image
    node.task("/qemu", vmid=100, **create_vm.settings(defaults | values | entered))
    assert node.uses_kvm(100)
    wait_for("Linux has booted", lambda: inside(node, "uname") == "Linux")


def inside(node, script):
    connect = ("busybox", "nc", "-w", "60", minimal_linux.ADDRESS, str(minimal_linux.PORT))
    return node.run(*connect, stdin=f"{script}\nexit\n".encode(), check=False).strip()


def test_linux_boots_with_the_default_settings(lab):
    boot(node := lab.realtime_node(), system=IMAGE)
    log = inside(node, "dmesg")
    assert "Hypervisor detected: KVM" in log and "PV spinlocks enabled" in log
    assert inside(node, "nproc") == "2"
    assert node.apparmor_denials() == []


def test_linux_boots_with_the_windows_11_preset(lab):
    """docs/decisions/testing.md explains the choice of host and `nopv`."""
    node = lab.node()
    node.write("/var/lib/vz/template/iso/virtio-win.iso", bytes(1 << 16))
    boot(node, "nopv", ostype="win11", cores=1, installer=IMAGE, drivers=DRIVERS)
    assert "Secure boot enabled" in inside(node, "dmesg")
    assert inside(node, "cat /sys/class/tpm/tpm0/tpm_version_major") == "2"
    assert node.apparmor_denials() == []
