"""One VM's cloud-init settings, and the instance ID that Proxmox VE and Quire 0.4.0 compute for them."""

from __future__ import annotations

import hashlib

_SETTINGS = """\
ciuser: ada
ipconfig0: ip=198.51.100.7/24
memory: 512
name: web
net0: virtio=BC:24:11:00:00:0A
"""
PROXMOX_CONFIG = f"{_SETTINGS}meta: creation-qemu=9.2.0,ctime=1\n"
LEGACY_CONFIG = f"{_SETTINGS}meta: ctime=1,layout=2\n"
LEGACY_ID = "392271323dd3e7d40d57f9b341c7abacd2cc67cb"  # computed by 0.4.0


def proxmox_files(server: str, key: str = "") -> dict[str, str]:
    """On a node with this DNS server and the search domain example.org."""
    user = ["#cloud-config", "hostname: web", "manage_etc_hosts: true", "fqdn: web", "user: ada"]
    user += ["ssh_authorized_keys:", f"  - {key}"] if key else []
    user += ["chpasswd:", "  expire: False", "users:", "  - default", "package_upgrade: true"]
    entries = ["- type: physical", "  name: eth0", "  mac_address: 'bc:24:11:00:00:0a'", "  subnets:"]
    entries += ["  - type: static", "    address: '198.51.100.7'", "    netmask: '255.255.255.0'"]
    entries += ["- type: nameserver", "  address:", f"  - '{server}'", "  search:", "  - 'example.org'"]
    network = ["version: 1", "config:", *(f"    {line}" for line in entries)]
    files = {"user-data": "\n".join(user) + "\n", "network-config": "\n".join(network) + "\n"}
    return files | {"meta-data": f"instance-id: {hashlib.sha1(''.join(files.values()).encode()).hexdigest()}\n"}


def proxmox_id(server: str) -> str:
    return proxmox_files(server)["meta-data"].split()[1]
