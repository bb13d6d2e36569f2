"""The general and cloud-init settings of a VM."""

from __future__ import annotations

from cluster.formats.bounds import MIB_MAX
from cluster.guests import ssh_keys
from cluster.guests.schema.common import (
    DOMAINS,
    NO_COMMENT,
    STORAGE_ID,
    WORD,
    flag,
    host_name,
    internal,
    unsupported,
)
from cluster.guests.schema.formats import Address, Choice, Integer, ListOf, Number, Text
from cluster.guests.schema.setting import Options, Problem, Setting
from cluster.message import Message

_UUID = r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"
_VERSION = r"-[0-9]+(\.[0-9]+)+"
_MACHINE_TYPE = rf"(pc|q35|virt({_VERSION})?|pc(-i440fx|-q35)?{_VERSION})(\+pve[0-9]+)?(\.pxe)?"
_KEYBOARDS = "da de de-ch en-gb en-us es fi fr fr-be fr-ca fr-ch hu is it ja lt mk nl no pl pt pt-br sl sv tr"
_OS_TYPES = "other l24 l26 solaris wxp w2k w2k3 w2k8 wvista win7 win8 win10 win11"


class IpConfig(Options):
    def read(self, text: str) -> tuple[str, list[Problem]]:
        value, problems = super().read(text)
        given = dict(self.parts(text))
        for address, gateway in (("ip", "gw"), ("ip6", "gw6")):
            if not problems and gateway in given and "/" not in given.get(address, ""):
                problems.append(
                    Problem(
                        Message("has {gateway} without a static address in {address}", gateway=gateway, address=address)
                    )
                )
        return value, problems


_MACHINE = {
    "type": Setting(
        Text(Message("pc, q35 or a version of one, like pc-q35-9.0"), _MACHINE_TYPE), "Machine type.", "pc"
    ),
    "viommu": Setting(Choice("intel virtio"), "Virtual IOMMU. Needs q35."),
    "aw-bits": Setting(Integer(32, 64), "Address width with viommu=intel: 39 or 48."),
    "enable-s3": flag("Offer suspend to RAM to the guest.", ""),
    "enable-s4": flag("Offer suspend to disk to the guest.", ""),
}
_BOOT_DEVICE = Text(Message("a device like scsi0 or net0"), "(ide|sata|scsi|virtio|net|hostpci|usb)[0-9]+")
_BOOT = {
    "order": Setting(ListOf(_BOOT_DEVICE), "Devices to boot from."),
    "legacy": Setting(
        Text(Message("up to four of the letters a, c, d and n; for devices, write order=scsi0;net0"), "[acdn]{1,4}"),
        "Older notation: c is bootdisk, d the CD/DVD drives, n the network.",
        "cdn",
    ),
}
_SMBIOS_TEXT = Text(pattern=rf"{NO_COMMENT}.+")
_SMBIOS = {
    "uuid": Setting(Text(Message("a UUID"), _UUID), "System UUID; generated at creation."),
    "base64": flag("The text fields are Base64-encoded."),
    **{
        name: Setting(_SMBIOS_TEXT, f"System {name}.")
        for name in ("manufacturer", "product", "version", "serial", "sku", "family")
    },
}
_IP_CONFIG = {
    "ip": Setting(Address(4, prefix=True, words=("dhcp",)), "IPv4 address."),
    "gw": Setting(Address(4), "IPv4 gateway."),
    "ip6": Setting(Address(6, prefix=True, words=("dhcp", "auto")), "IPv6 address."),
    "gw6": Setting(Address(6), "IPv6 gateway."),
}
_SNIPPET = Text(Message("a snippet, like local:snippets/user.yaml"), rf"{NO_COMMENT}{STORAGE_ID}:snippets/.+")
_SNIPPETS = {part: Setting(_SNIPPET, f"Replaces the {part} data.") for part in ("user", "network", "meta", "vendor")}
_DAY = "[0-9]{4}-(0?[1-9]|1[0-2])-(0?[1-9]|[12][0-9]|3[01])"
_TIME = "([01]?[0-9]|2[0-3])(:[0-5]?[0-9]){2}"

CLOUD_INIT = {
    "cicustom": Setting(Options(_SNIPPETS), "Snippets that replace the generated files."),
    "cipassword": Setting(
        Text(Message("a password or a crypt(3) hash"), r"(?!\$\w+\$\S+\s+#).*"),
        "Password of the user. Stored as a hash, except for Windows with configdrive2.",
    ),
    "citype": Setting(
        Choice("nocloud configdrive2 opennebula"),
        "Format of the cloud-init drive; by default configdrive2 for Windows, and otherwise nocloud.",
    ),
    "ciupgrade": flag("Upgrade packages at the first boot.", "1"),
    "ciuser": Setting(Text(Message("a user name"), r"(?!.*\s#).*"), "Name of the user; by default the image's."),
    "ipconfig": Setting(
        IpConfig(_IP_CONFIG, hints={"gateway": "gw", "address": "ip"}),
        "Addresses of the NIC with the same number.",
        count=32,
    ),
    "nameserver": Setting(
        Text(Message("addresses separated by spaces"), r"[\w.:%,; -]*"), "DNS servers; by default the node's."
    ),
    "searchdomain": Setting(DOMAINS, "DNS search domains; by default the node's first one."),
    "sshkeys": Setting(Text(Message("public SSH keys, one per line"), check=ssh_keys.check), "Keys that may log in."),
}

SETTINGS = {
    "name": Setting(host_name(253), "Name of the VM, and its host name with cloud-init."),
    "acpi": flag("Enable ACPI.", "1"),
    "arch": Setting(
        Choice("x86_64 aarch64", amd64="x86_64"), "Architecture.", "x86_64", unsupported_values=("aarch64",)
    ),
    "args": unsupported(Setting(Text(), "Additional QEMU arguments.")),
    "autostart": unsupported(flag("Restart after a crash. To start at boot, use onboot.")),
    "bios": Setting(Choice("seabios ovmf", uefi="ovmf", efi="ovmf", legacy="seabios"), "Firmware.", "seabios"),
    "boot": Setting(Options(_BOOT, "legacy"), "Boot order."),
    "bootdisk": Setting(
        Text(Message("a disk like scsi0"), "((ide|sata|scsi|virtio)[0-9]+)?"), "The disk of the legacy order."
    ),
    "freeze": flag("Pause the VM at start."),
    "hotplug": Setting(
        ListOf(Choice("network disk usb cpu memory cloudinit 0 1"), ",; "),
        "Devices that can change while the VM runs; 0 is none and 1 the default.",
        "network,disk,usb",
        unsupported_values=("cpu", "memory", "cloudinit"),
    ),
    "keyboard": Setting(Choice(_KEYBOARDS, us="en-us", uk="en-gb"), "Keyboard layout of the VNC server."),
    "kvm": flag("Use KVM acceleration.", "1"),
    "localtime": flag("Set the real-time clock to local time; by default for Windows.", ""),
    "machine": Setting(Options(_MACHINE, "type"), "Machine type.", "pc"),
    "migrate_downtime": Setting(Number(), "Longest downtime of a live migration, in seconds.", "0.1"),
    "migrate_speed": Setting(Integer(0, MIB_MAX), "Migration rate limit in MiB/s; 0 is unlimited.", "0"),
    "ostype": Setting(Choice(_OS_TYPES, linux="l26", windows="win11"), "Operating system.", "other"),
    "reboot": flag("Allow reboots. With 0, a reboot stops the VM.", "1"),
    "smbios1": Setting(Options(_SMBIOS), "SMBIOS system information."),
    "startdate": Setting(
        Text(Message("now, or a date like 2026-06-17 or 2026-06-17T16:01:21"), f"now|{_DAY}(T{_TIME})?"),
        "Initial time of the real-time clock.",
        "now",
    ),
    "tdf": flag("Compensate for clock drift; by default for Windows.", ""),
    "vmgenid": Setting(Text(Message("a UUID, 1 to generate one, or 0 for none"), f"{_UUID}|[01]"), "VM generation ID."),
    "vmstatestorage": Setting(Text(Message("a storage ID"), f"({STORAGE_ID})?"), "Storage for saved RAM."),
    **internal("meta runningmachine runningcpu running-nets-host-mtu", WORD),
    **internal("vmstate vmstate-efi vmstate-tpm fleecing-images libvirt-uuid libvirt-xml"),
}
