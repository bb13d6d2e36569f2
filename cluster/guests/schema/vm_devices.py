"""The device settings of a VM, other than drives."""

from __future__ import annotations

from cluster.guests.schema.common import INTERFACE, VLAN_TAG, VLAN_TRUNKS, WORD, flag, informational, unsupported
from cluster.guests.schema.formats import Choice, Integer, ListOf, MacAddress, Number, Text
from cluster.guests.schema.setting import Options, Problem, Setting, Support
from cluster.message import Message

_NIC_MODELS = (
    "virtio e1000 e1000e rtl8139 vmxnet3 e1000-82540em e1000-82544gc e1000-82545em i82551 i82557b i82559er ne2k_isa "
    "ne2k_pci pcnet"
)
_NIC = {
    "model": Setting(Choice(_NIC_MODELS), "NIC model. MODEL=MAC sets the model and the address.", "virtio"),
    "macaddr": Setting(MacAddress(), "MAC address; generated if omitted."),
    "bridge": Setting(INTERFACE, "Bridge to connect to. Without one, the VM is behind NAT."),
    "firewall": flag("Filter traffic with the guest's firewall rules."),
    "host-tunnel": unsupported(flag("Offload the segmentation of UDP tunnels to the host.")),
    "link_down": flag("Disconnect the virtual cable."),
    "mtu": Setting(Integer(0, 65520), "MTU; the bridge's if omitted or 1."),
    "queues": Setting(Integer(0, 64), "Number of packet queues (VirtIO)."),
    "rate": Setting(Number(), "Rate limit in MiB/s."),
    "tag": VLAN_TAG,
    "trunks": VLAN_TRUNKS,
}
_NIC_HINTS = {"vlan": "tag", "vlanid": "tag", "vid": "tag", "mac": "macaddr", "hwaddr": "macaddr", "type": "model"}
NIC = Options(_NIC, "model", named_by_choice="macaddr", hints=_NIC_HINTS)

_DISPLAY = {
    "type": Setting(
        Choice("std cirrus vmware qxl qxl2 qxl3 qxl4 virtio virtio-gl serial0 serial1 serial2 serial3 none", vga="std"),
        "Display adapter. qxl2 to qxl4 run as qxl, and virtio-gl as virtio.",
        "std",
        unsupported_values=("qxl2", "qxl3", "qxl4", "virtio-gl"),
    ),
    "memory": Setting(Integer(0, 512), "Video memory in MiB."),
    "clipboard": unsupported(Setting(Choice("vnc"), "Share the clipboard.")),
}
_RNG = {
    "source": Setting(Choice("/dev/urandom /dev/random /dev/hwrng"), "Entropy source on the host.", "/dev/urandom"),
    "max_bytes": Setting(Integer(), "Bytes per period; 0 is unlimited.", "1024"),
    "period": Setting(Integer(), "Length of a period in milliseconds.", "1000"),
}
_AGENT = {
    "enabled": flag("Communicate with the QEMU guest agent."),
    "freeze-fs": flag("Freeze file systems for backups, snapshots, clones and replication.", "1"),
    "freeze-fs-on-backup": flag("Older name of freeze-fs.", "1"),
    "guest-fsfreeze": flag("Older name of freeze-fs.", "1"),
    "fstrim_cloned_disks": unsupported(flag("Run fstrim after a disk has moved.")),
    "type": unsupported(Setting(Choice("virtio isa"), "Channel type.", "virtio")),
}


def _unsupported_device(description: str, count: int = 0, default: str = "", **options: Setting) -> Setting:
    """The options are checked, so that the config stays valid for other tools."""
    named = {name.replace("_", "-"): unsupported(option) for name, option in options.items()}
    return Setting(Options(named, default), description, support=Support.UNSUPPORTED, count=count)


class HostDevice(Options):
    def read(self, text: str) -> tuple[str, list[Problem]]:
        value, problems = super().read(text)
        if not problems and len({"host", "mapping"} & dict(self.parts(text)).keys()) != 1:
            problems.append(Problem(Message("needs either a device of the host or a mapping")))
        return value, problems


PCI_ADDRESS = r"([0-9a-fA-F]{4,8}:)?[0-9a-fA-F]{2}:[0-9a-fA-F]{2}(\.[0-7])?"
DEVICE_ID, USB_PORT = r"(0x)?[0-9a-fA-F]{4}:(0x)?[0-9a-fA-F]{4}", r"[0-9]{1,3}-[0-9]{1,3}(\.[0-9]{1,3})*"
ROM_FILE = r"(\w[\w.+-]*/)*\w[\w.+-]*"
_PCI_ID = Setting(Text(Message("a hexadecimal ID, like 0x8086"), "0x[0-9a-fA-F]{4}"), "ID to present to the guest.")
_MAPPING = Setting(WORD, "Name of a resource mapping.")
_PCI = {
    "host": Setting(
        ListOf(Text(Message("a PCI address, like 01:00.0"), PCI_ADDRESS)),
        "Devices of the host. An address without a function means all functions.",
    ),
    "mapping": _MAPPING,
    "mdev": Setting(WORD, "Type of mediated device."),
    "driver": Setting(Choice("vfio keep"), "With keep, the device stays bound to its host driver.", "vfio"),
    "pcie": flag("Attach as PCI Express. Needs q35."),
    "rombar": flag("Expose the device's ROM.", "1"),
    "romfile": Setting(Text(Message("a file name in /usr/share/kvm"), ROM_FILE), "ROM file."),
    "x-vga": flag("Use as the primary GPU."),
    "legacy-igd": unsupported(flag("Use Intel graphics in legacy mode.")),
    **dict.fromkeys(("device-id", "vendor-id", "sub-device-id", "sub-vendor-id"), _PCI_ID),
}
_USB = {
    "host": Setting(
        Text(Message("an ID like 1a86:55d4, or a port like 1-2.3"), f"{DEVICE_ID}|{USB_PORT}|spice"),
        "Device of the host.",
        unsupported_values=("spice",),
    ),
    "mapping": _MAPPING,
    "usb3": informational(flag("Every device is attached to a USB 3 controller.")),
}
_VIRTIOFS = {
    "dirid": Setting(WORD, "Name of a directory mapping, which is also the mount tag.", required=True),
    "cache": Setting(Choice("auto always metadata never"), "Cache policy.", "auto", unsupported_values=("metadata",)),
    "direct-io": unsupported(flag("Honor O_DIRECT.")),
    "expose-acl": unsupported(flag("Expose POSIX ACLs.")),
    "expose-xattr": flag("Expose extended attributes."),
}
_WATCHDOG = {
    "model": Setting(Choice("i6300esb ib700"), "Model.", "i6300esb"),
    "action": Setting(Choice("reset shutdown poweroff pause debug none"), "Action when it expires.", "reset"),
}

SETTINGS = {
    "net": Setting(NIC, "A network interface.", count=32),
    "agent": Setting(Options(_AGENT, "enabled"), "QEMU guest agent.", "0"),
    "rng": Setting(Options(_RNG, "source"), "VirtIO random number generator.", count=1),
    "scsihw": Setting(
        Choice("lsi lsi53c810 virtio-scsi-pci virtio-scsi-single megasas pvscsi", virtio="virtio-scsi-pci"),
        "SCSI controller. lsi53c810 runs as lsi.",
        "lsi",
        unsupported_values=("lsi53c810",),
    ),
    "serial": Setting(
        Text(Message("socket or a path in /dev"), r"socket|/dev/\S+"),
        "A serial port.",
        unsupported_values=("/dev/",),
        count=4,
    ),
    "tablet": flag("Use a USB tablet as the pointer.", "1"),
    "vga": Setting(Options(_DISPLAY, "type"), "Display.", "std"),
    "audio": _unsupported_device(
        "A sound card.",
        1,
        device=Setting(Choice("ich9-intel-hda intel-hda AC97"), "Model.", required=True),
        driver=Setting(Choice("spice none"), "Audio backend.", "spice"),
    ),
    "hostpci": Setting(HostDevice(_PCI, "host"), "PCI passthrough.", count=16),
    "usb": Setting(HostDevice(_USB, "host"), "USB passthrough.", count=14),
    "virtiofs": Setting(Options(_VIRTIOFS, "dirid"), "A directory shared with the host.", count=10),
    "watchdog": Setting(Options(_WATCHDOG, "model"), "A watchdog device."),
    "ivshmem": _unsupported_device(
        "Memory shared with the host or other VMs.",
        size=Setting(Integer(1), "Size in MiB.", required=True),
        name=Setting(WORD, "File name."),
    ),
    "spice_enhancements": _unsupported_device(
        "SPICE features.",
        foldersharing=flag("Share a folder."),
        videostreaming=Setting(Choice("off all filter"), "Compress video streams.", "off"),
    ),
    "amd-sev": _unsupported_device(
        "AMD memory encryption.",
        default="type",
        type=Setting(Choice("std es snp"), "SEV variant.", required=True),
        allow_smt=flag("Allow simultaneous multithreading.", "1"),
        kernel_hashes=flag("Measure the kernel."),
        no_debug=flag("Forbid debugging."),
        no_key_sharing=flag("Forbid sharing keys with other guests."),
    ),
    "intel-tdx": _unsupported_device(
        "Intel memory encryption.",
        default="type",
        type=Setting(WORD, "TDX variant.", required=True),
        attestation=flag("Enable attestation.", "1"),
        vsock_cid=Setting(Integer(), "Address of the quote generation service."),
        vsock_port=Setting(Integer(), "Port of the quote generation service."),
    ),
    "parallel": unsupported(
        Setting(Text(Message("a path like /dev/parport0"), r"/dev/(parport|usb/lp)[0-9]+"), "A parallel port.", count=3)
    ),
}
