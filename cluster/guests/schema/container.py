"""The settings of a container."""

from __future__ import annotations

import ipaddress
import re
from dataclasses import replace

from cluster.formats.bounds import MIB_MAX
from cluster.guests.schema.common import (
    DOMAINS,
    INTERFACE,
    NO_COMMENT,
    SIZE,
    VLAN_TAG,
    VLAN_TRUNKS,
    flag,
    host_name,
    informational,
    internal,
    unsupported,
    unused,
)
from cluster.guests.schema.formats import Address, Choice, Integer, ListOf, MacAddress, Number, Text
from cluster.guests.schema.setting import Options, Setting
from cluster.message import Message

_SEGMENTS = r"(?!(?s:.*)/\.\.?(?:/|$))/+[^/\\][^\\]*"  # none is . or ..
_PATH = NO_COMMENT + _SEGMENTS
_OS_TYPES = "debian devuan ubuntu centos redhat fedora opensuse archlinux alpine gentoo nixos unmanaged"
# What `shlex.split` accepts, which itself takes quadratic time
_COMMAND = re.compile(r"""(?:[^'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")*""", re.DOTALL)
_ID_RANGE = "[ug]:[0-9]+:[0-9]+:[1-9][0-9]*"


class _MountPoint(Text):
    """A relative path starts at the container's root. A trailing slash stays, because API clients compare values."""

    def normal(self, text: str) -> str:
        return super().normal(re.sub("//+", "/", f"/{text.removeprefix('./')}"))


def _guarded(settings: dict[str, Setting]) -> dict[str, Setting]:
    """These values become paths, mount options, or lines of LXC's and the container's files."""
    return {name: replace(setting, guarded=True) for name, setting in settings.items()}


def _check_command(text: str) -> None:
    if not _COMMAND.fullmatch(text):
        raise ValueError(Message("has an unclosed quotation mark or a trailing backslash"))


def _check_name_servers(text: str) -> None:
    try:
        for word in filter(None, re.split(r"[,;\s]+", text)):
            ipaddress.ip_address(word)
    except ValueError:
        raise ValueError(Message("must be IP addresses separated by spaces")) from None


_VOLUME = Text(
    Message("a volume ID, STORAGE:SIZE for a new volume of SIZE GiB, or a path"), rf"{_PATH}|[\w.-]+:[\w./-]+"
)
_MOUNT = {
    **_guarded(
        {
            "volume": Setting(_VOLUME, "The volume, or a directory of the host.", required=True),
            "mp": Setting(
                _MountPoint(Message('a path below / without ".", "..", " # " or backslashes'), _PATH),
                "Path in the container.",
                required=True,
            ),
            "mountoptions": Setting(ListOf(Choice("discard lazytime noatime nodev noexec nosuid")), "Mount options."),
        }
    ),
    "size": informational(Setting(SIZE, "Size of the volume. Use resize to change it.")),
    "acl": informational(flag("POSIX ACLs are always enabled. Linux cannot disable them on ext4.", "1")),
    "backup": flag("Include the volume in backups."),
    "idmap": Setting(
        Text(Message("passthrough, or ranges like u:0:100000:1000"), f"passthrough|{_ID_RANGE}(;{_ID_RANGE})*"),
        "With passthrough, files have the same owner IDs inside the container as on the host.",
        unsupported_values=("u:", "g:"),
    ),
    "keepattrs": unsupported(flag("Take the owner and mode from the existing directory.")),
    "quota": unsupported(flag("Enable user quotas.")),
    "replicate": flag("Include the volume in replication.", "1"),
    "ro": flag("Read-only."),
    "shared": flag("The volume is available on every node."),
}
_ROOT = _MOUNT | {
    "mp": unsupported(replace(_MOUNT["mp"], required=False)),
    "backup": unsupported(flag("The root volume is always included in backups.", "1")),
    "idmap": unsupported(_MOUNT["idmap"]),
}
_NIC = {
    **_guarded(
        {
            "name": Setting(INTERFACE, "Name of the interface in the container.", required=True),
            "bridge": Setting(INTERFACE, "Bridge to connect to."),
            "hwaddr": Setting(MacAddress(), "MAC address; generated if omitted."),
            "ip": Setting(Address(4, prefix=True, words=("dhcp", "manual")), "IPv4 address."),
            "gw": Setting(Address(4), "IPv4 gateway."),
            "ip6": Setting(Address(6, prefix=True, words=("auto", "dhcp", "manual")), "IPv6 address."),
            "gw6": Setting(Address(6), "IPv6 gateway."),
        }
    ),
    "firewall": flag("Filter traffic with the guest's firewall rules."),
    "host-managed": flag("The host sets the addresses, not the container's system."),
    "link_down": flag("Disconnect the interface from the bridge."),
    "mtu": Setting(Integer(0, 65535), "MTU; the bridge's if omitted."),
    "rate": Setting(Number(), "Rate limit in MiB/s.", "0"),
    "tag": VLAN_TAG,
    "trunks": VLAN_TRUNKS,
    "type": informational(Setting(Choice("veth"), "Interface type.", "veth")),
}
_NIC_HINTS = {"vlan": "tag", "vlanid": "tag", "mac": "hwaddr", "macaddr": "hwaddr", "gateway": "gw"}
_DEVICE = _guarded(
    {
        "path": Setting(Text(Message("a path in /dev"), f"{NO_COMMENT}/dev{_SEGMENTS}"), "The device.", required=True),
        "uid": Setting(Integer(), "Owner in the container.", "0"),
        "gid": Setting(Integer(), "Group in the container.", "0"),
        "mode": Setting(Text(Message("an octal mode, like 0660"), "0?[0-7]{3}"), "Access mode.", "0660"),
        "deny-write": flag("Read-only."),
    }
)
_FEATURES = {
    "nesting": flag("Allow nested containers. An explicit 0 also denies the mounts that systemd needs."),
    "keyctl": informational(flag("Quire never blocks the keyctl system call.")),
    "fuse": flag("Provide /dev/fuse."),
    "force_rw_sys": flag("Mount /sys read-write in an unprivileged container."),
    "mknod": unsupported(flag("Allow creating device nodes.")),
    "mount": unsupported(
        Setting(Text(Message("file system types, like nfs;cifs"), r"[\w; ]+"), "Allowed file systems.")
    ),
}

SETTINGS = {
    **_guarded(
        {
            "hostname": Setting(host_name(64), "Host name; by default CT and the ID."),
            "arch": Setting(Choice("amd64 i386 arm64 armhf riscv32 riscv64", x86_64="amd64"), "Architecture.", "amd64"),
            "entrypoint": Setting(
                Text(Message("a command line"), check=_check_command), "Command to run.", "/sbin/init"
            ),
            "env": Setting(
                Text(Message("NAME=value entries separated by NUL characters"), r"([\w.-]+=[^\0]*(\0|$))*"),
                "Environment variables.",
            ),
            "timezone": Setting(
                Text(Message("host, or a zone like Europe/Berlin"), r"[\w+-]+(/[\w+-]+)*"), "Time zone."
            ),
        }
    ),
    "cmode": Setting(Choice("tty console shell"), "What the console connects to.", "console"),
    "console": flag("Provide /dev/console.", "1"),
    "cores": Setting(Integer(0, 8192), "CPU time limit in host CPUs; by default unlimited."),
    "cpulimit": Setting(Number(0, 8192), "Fractional CPU time limit; 0 is unlimited.", "0"),
    "cpuunits": Setting(Integer(0, 500_000), "CPU weight relative to other guests.", "100"),
    "debug": flag("Log details at start."),
    "features": Setting(Options(_FEATURES), "Additional capabilities."),
    "memory": Setting(Integer(16, MIB_MAX), "Memory limit in MiB.", "512"),
    "nameserver": Setting(
        Text(Message("IP addresses separated by spaces"), check=_check_name_servers),
        "DNS servers; by default the host's.",
    ),
    "ostype": Setting(Choice(_OS_TYPES), "Distribution. With unmanaged, Quire changes no files in the container."),
    "searchdomain": Setting(DOMAINS, "DNS search domains; by default the host's."),
    "swap": Setting(Integer(0, MIB_MAX), "Swap limit in MiB.", "512"),
    "tty": Setting(Integer(0, 6), "Number of terminals.", "2"),
    "unprivileged": flag("Run in a user namespace. New containers get 1."),
    "rootfs": Setting(Options(_ROOT, "volume"), "The root volume."),
    "mp": Setting(Options(_MOUNT, "volume"), "A mount point.", count=256),
    "unused": unused("volume"),
    "net": Setting(Options(_NIC, hints=_NIC_HINTS), "A network interface.", count=32),
    "dev": Setting(Options(_DEVICE, "path"), "A device of the host.", count=256),
    **internal("lxc-name"),
}
