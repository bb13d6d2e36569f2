"""Generates the answer file that adds or reinstalls a node. Pure. Errors name the API's parameters."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.corosync import names
from cluster.first_boot import answer_pinning, former_network, member_network, root_login, section, toml_text
from cluster.first_boot.answer_network import Network
from cluster.first_boot.custom import FormerFile
from cluster.first_boot.interfaces import MAC
from cluster.first_boot.record import Disks, HostRecord, is_dns_server
from cluster.first_boot.section import ClusterSection
from cluster.host_disks.inventory import DISK_NAME
from cluster.message import Message
from cluster.network.host import values
from cluster.network.host.values import refused
from cluster.secret import Secret

HEADER = "# Answer file for the Quire installer. Keep it secret: its join token grants the cluster's keys.\n"
SKIPPED_INTERFACES = "/etc/network/skipped.toml"
_PARTITION = re.compile(rf"(?:{DISK_NAME.pattern})p?\d{{1,2}}")
_SERIAL_PROPERTIES = ("ID_SERIAL", "ID_SERIAL_SHORT", "ID_SCSI_SERIAL")  # a SAS disk's label shows the last
_SERIAL = re.compile(r"[\w#+.:=@-]{1,200}", re.ASCII)  # without the wildcards of the installer's filters


@dataclass(frozen=True, slots=True)
class Draft:
    """A file without its secrets, so that a refused request creates no token."""

    sections: dict[str, dict[str, Any]]
    cluster: ClusterSection
    warnings: list[str]
    addresses: tuple[str, ...]

    def render(self, password_hash: str, invitation: Secret, *, replaces: bool, expires_s: int) -> str:
        until = f"{datetime.fromtimestamp(expires_s, UTC):%Y-%m-%dT%H:%M:%SZ}"
        completed = {
            "disk-setup": self.sections["disk-setup"] | {"overwrite-until": until},
            "global": self.sections["global"] | {"root-password-hashed": password_hash},
            "cluster": section.table_of(replace(self.cluster, join=invitation, replace=replaces)),
        }
        return HEADER + toml_text.render(self.sections | completed)


def draft(
    request: CreateAnswerFile,
    member: HostRecord,
    former: HostRecord | None,
    taken: Mapping[str, str],
    authorized_keys: str = "",
) -> Draft:
    """`former` is the record of the node to reinstall, and `taken` has the owner of each of the others' addresses.

    The SSH keys are always the member's, because a dead node's may include some that were revoked since."""
    source, disks = former or member, former.disks if former else Disks()
    if request.reinstall and not request.cidr:
        network = former_network.restored(request, former or HostRecord())
    else:
        network = member_network.like_member(request, member)
    addresses = {"cidr": str(network.address.ip)} | {f"link{number}": each for number, each in network.links.items()}
    for field, address in addresses.items():
        if address in taken:
            raise refused(
                field, Message("{address} is already an address of {name}.", address=address, name=taken[address])
            )
    pinning, name_warnings = answer_pinning.choose(network, source)
    login, login_warnings = _login(request, authorized_keys, source.keyboard or member.keyboard)
    sections: dict[str, dict[str, Any]] = {
        "global": {"fqdn": _fqdn(request, source), "timezone": source.timezone} | login,
        "network": _network(request, source, network) | {"interface-name-pinning": pinning},
        "disk-setup": _disk_setup(request, disks),
    }
    cluster = ClusterSection(
        # If the links have changed since they were recorded, the join chooses the addresses by their networks.
        links=network.links if network.links.keys() == member.links.keys() else {},
        time_servers=source.time_servers,
        interfaces=network.interfaces,
        mounts=disks.mounts,
        zfs_hostid=disks.zfs_hostid,
    )
    if network.skipped:
        text = section.toml_of(ClusterSection(interfaces=network.skipped))
        cluster = replace(cluster, former_files=(FormerFile(SKIPPED_INTERFACES, text),))
    warnings = [*network.warnings, *name_warnings, *login_warnings, *_disk_warnings(request, former)]
    if not sections["network"]["dns"]:
        warnings.append(Message("The node will have no DNS server."))
    return Draft(sections, cluster, warnings, tuple(addresses.values()))


def _fqdn(request: CreateAnswerFile, source: HostRecord) -> str:
    if request.name.isdigit() or request.name.lower() == "localhost":
        raise refused("name", Message("The host name cannot be a number or localhost."))
    if not (domain := (request.domain or next(iter(source.dns_search), "")).strip(".")):
        raise refused("domain", Message("Enter the node's DNS domain, like example.com."))
    return names.link_address(f"{request.name}.{domain}", "domain", allow_loopback=True)


def _login(request: CreateAnswerFile, authorized_keys: str, keyboard: str) -> tuple[dict[str, Any], list[str]]:
    keys, key_warnings = root_login.copied_keys(authorized_keys) if request.copy_ssh_keys else ([], [])
    layout, layout_warnings = root_login.copied_keyboard(keyboard) if request.copy_keyboard else ("", [])
    return {"keyboard": layout, "root-ssh-keys": keys}, [*key_warnings, *layout_warnings]


def _dns_servers(given: str, source: HostRecord) -> Sequence[str]:
    if given.strip().lower() == "none":
        return ()
    servers = [values.address("dns", each, 6 if ":" in each else 4) for each in values.words(given)]
    if len(servers) > 3:
        raise refused("dns", Message("Enter one to three DNS servers."))
    if local := [each for each in servers if not is_dns_server(each)]:
        raise refused("dns", Message("{address} is not a host address.", address=local[0]))
    return servers or source.dns_servers


def _network(request: CreateAnswerFile, source: HostRecord, network: Network) -> dict[str, Any]:
    return {
        "source": "from-answer",
        "cidr": str(network.address),
        "gateway": network.gateway,
        "dns": _dns_servers(request.dns, source),
        "search": "" if request.domain else " ".join(source.dns_search),
        "filter": _nic_filter(network, is_recorded=not request.nic),
    }


def _nic_filter(network: Network, *, is_recorded: bool) -> dict[str, str]:
    """The installer prefers the MAC address. The name finds the NIC of a replaced mainboard."""
    if not MAC.fullmatch(nic := network.nic):
        return {"ID_NET_NAME": nic}
    name = next((each.name for each in network.interfaces if each.type == "eth" and each.mac == nic), "")
    return {"ID_NET_NAME_MAC": "*" + nic.replace(":", ""), "ID_NET_NAME": name if is_recorded else ""}


def _disk_setup(request: CreateAnswerFile, former: Disks) -> dict[str, Any]:
    disks = values.words(request.disks.replace("/dev/", "")) or list(former.system)
    by_name = {bool(DISK_NAME.fullmatch(each)) for each in disks}
    has_partition = not all(by_name) and any(map(_PARTITION.fullmatch, disks))
    if len(by_name) != 1 or len(disks) > 2 or has_partition or not all(map(_SERIAL.fullmatch, disks)):
        raise refused("disks", Message("Enter one or two device names, like sda, or one or two serial numbers."))
    if request.overwrite and all(by_name):
        raise refused("disks", Message("A device name may change to that of a data disk. Enter serial numbers."))
    by_serial = {"filter-match": "any", "filter": dict.fromkeys(_SERIAL_PROPERTIES, disks)}
    return {
        "filesystem": request.filesystem,
        **({"disk-list": disks} if all(by_name) else by_serial),
        "mdadm": {"raid": "raid1" if len(disks) == 2 else ""},
        "overwrite": request.overwrite or "",
        "overwrite-uuid": former.system_uuid,
    }


def _disk_warnings(request: CreateAnswerFile, former: HostRecord | None) -> Iterator[str]:
    if request.reinstall:
        yield Message("The installer erases the system disk, including the guest disks and backups on it.")
    if request.overwrite or request.gone:
        yield Message(
            "The file can erase the disk until it expires, even if you revoke its token. Delete an unused file."
        )
    if request.reinstall and not (former and former.disks.system_uuid):
        yield Message(
            "The old installation is not recorded. If the installer finds one, it stops and shows how to erase it."
        )
    if request.reinstall and former is None:
        yield Message("The node's settings are not recorded. Recreate its bridges and mounts after the installation.")
    if former and former.disks.mirrored and len(values.words(request.disks) or former.disks.system) < 2:
        yield Message("The system disk was mirrored. To keep a mirror, enter the serial numbers of both disks.")
    if former and former.disks.extended_group:
        yield Message(
            "The volume group pve extends to other disks, so the installer will stop. Copy its guest disks first."
        )
    if former and former.disks.zfs_hostid:
        yield Message("The image has no ZFS. The node imports its pools once you have installed ZFS on it.")
    if former and former.disks.other_mounts:
        yield Message(
            "These file systems must be mounted manually: {paths}.", paths=", ".join(former.disks.other_mounts)
        )
