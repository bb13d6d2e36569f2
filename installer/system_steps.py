"""The files and commands that turn the copied system into one particular node. Pure."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence

import msgspec

from cluster.first_boot import section
from cluster.first_boot.root_login import KEYBOARDS, KEYS_PATH
from installer.actions import TARGET, Command, File, command, in_target, unique
from installer.model import Answer
from installer.network_choice import HostNetwork

_HOOK = "quire-first-boot-hook"
_ORDERINGS = {
    "before-network": "Wants=network-pre.target\nBefore=network-pre.target",
    "network-online": "Wants=network-online.target\nAfter=network-online.target",
    "fully-up": f"After=quire-node.service quire-web.service {section.UNIT}",
}


def identity(seed: bytes) -> Iterator[Command | File]:
    """The image contains none of these. Quire creates its own keys at its first start."""
    yield File("/etc/machine-id", f"{unique(seed, 'machine').hex}\n", 0o444)
    initiator = f"iqn.1993-08.org.debian:01:{unique(seed, 'iscsi').hex[:12]}"
    yield File("/etc/iscsi/initiatorname.iscsi", f"InitiatorName={initiator}\n", 0o600)
    yield File("/etc/nvme/hostid", f"{unique(seed, 'nvme')}\n")
    yield File("/etc/nvme/hostnqn", f"nqn.2014-08.org.nvmexpress:uuid:{unique(seed, 'nvme')}\n")
    yield in_target("ssh-keygen", "-A")


def network(host: HostNetwork, search: str) -> Iterator[File]:
    name, _, domain = host.fqdn.partition(".")
    yield File("/etc/hostname", f"{name}\n")
    loopback = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n"
    yield File("/etc/hosts", f"{loopback}{host.address} {host.fqdn} {name}\n")
    servers = "".join(f"nameserver {each}\n" for each in host.addressing.dns)
    yield File("/etc/resolv.conf", f"search {search or domain}\n{servers}")
    bridge = [
        f"iface vmbr0 {'inet6' if ':' in host.address else 'inet'} static",
        f"address {host.addressing.cidr}",
        *([f"gateway {host.addressing.gateway}"] if host.addressing.gateway else []),
        f"hwaddress {host.nic.mac}",  # systemd would generate one, which a DHCP reservation or a provider rejects
        f"bridge-ports {host.port}",
        "bridge-stp off",
        "bridge-fd 0",
    ]
    stanzas = [
        "auto lo\niface lo inet loopback",
        f"iface {host.port} inet manual",
        "auto vmbr0\n" + "\n\t".join(bridge),
        "source /etc/network/interfaces.d/*\n",
    ]
    yield File("/etc/network/interfaces", "\n\n".join(stanzas))
    for mac, pinned in host.pinned.items():
        link = f"[Match]\nPermanentMACAddress={mac}\nType=ether\n\n[Link]\nName={pinned}\n"
        yield File(f"/etc/systemd/network/50-quire-{pinned}.link", link)


def keyboard(name: str) -> File:
    layout, variant = KEYBOARDS[name]
    return File("/etc/default/keyboard", f'XKBMODEL="pc105"\nXKBLAYOUT="{layout}"\nXKBVARIANT="{variant}"\n')


def settings(answer: Answer) -> Iterator[Command | File]:
    yield keyboard(answer.keyboard)
    yield command("ln", "-sf", f"/usr/share/zoneinfo/{answer.timezone}", f"{TARGET}/etc/localtime")
    options = ["--encrypted"] if answer.password_is_hashed else []
    yield in_target("chpasswd", *options, given=f"root:{answer.password.reveal()}\n")
    if answer.ssh_keys:
        yield File(KEYS_PATH, "".join(f"{each}\n" for each in answer.ssh_keys), 0o600)


def boot_options(options: Sequence[str], uefi: bool) -> File:
    line = " ".join(options)
    text = f'GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX "{shlex.quote(line)}\n'
    if (serial := re.search(r"console=ttyS(\d+),(\d+)", line)) and not uefi:
        text += f'GRUB_TERMINAL="console serial"\nGRUB_SERIAL_COMMAND="serial --unit={serial[1]} --speed={serial[2]}"\n'
    else:
        text += "GRUB_TERMINAL=console\n"
    return File("/etc/default/grub.d/installer.cfg", text)


def first_boot(answer: Answer, hook: bytes) -> Iterator[Command | File]:
    cluster = answer.cluster
    if not cluster.join:
        cluster = msgspec.structs.replace(cluster, root_email=cluster.root_email or answer.mailto)
    yield File(section.PATH, section.encode(cluster), 0o600)
    yield command("systemctl", "--root", TARGET, "enable", section.UNIT)
    if answer.hook_ordering:
        # The unit is disabled before the script starts, which may reboot the host.
        unit = (
            f"[Unit]\nDescription=Quire: first-boot script\n{_ORDERINGS[answer.hook_ordering]}\n\n"
            "[Service]\nType=oneshot\nTimeoutStartSec=1h\nExecStartPre=/usr/bin/systemctl disable --no-reload %n\n"
            f"ExecStart=/usr/local/sbin/{_HOOK}\n\n[Install]\nWantedBy=multi-user.target\n"
        )
        yield File(f"/usr/local/sbin/{_HOOK}", hook, 0o700)
        yield File(f"/etc/systemd/system/{_HOOK}.service", unit)
        yield command("systemctl", "--root", TARGET, "enable", f"{_HOOK}.service")
