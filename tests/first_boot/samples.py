"""A member with a bond, a VLAN and two links, and its join information."""

from cluster.first_boot.record import Disks, HostRecord
from cluster.first_boot.section import Mount
from cluster.membership.join import invitation
from cluster.network.host.model import Addressing, Interface, Route

TOKEN = f"{'a' * 12}.{'s' * 43}"
UUID = "0c6f1f6e-52b7-4d3c-9d41-0123456789ab"
_NODE = {"name": "alpha", "pve_fp": ":".join(["AB"] * 32), "pve_addr": "192.0.2.11"}
INFORMATION = {
    "preferred_node": "alpha",
    "totem": {"cluster_name": "office"},
    "nodelist": [_NODE | {"ring0_addr": "192.0.2.11", "ring1_addr": "10.1.0.11"}],
}
JOIN = invitation.encode(INFORMATION, TOKEN, UUID)


def nic(name, number, **settings):
    return Interface(name=name, type="eth", mac=f"02:00:00:00:00:0{number}", **settings)


def static(address, **settings):
    return Addressing(method="static", addresses=(address,), **settings)


MEMBER = HostRecord(
    address="192.0.2.11",
    links={0: "192.0.2.11", 1: "10.1.0.11"},
    interfaces=(
        nic("eno1", 1),
        nic("eno2", 2),
        nic("eno3", 3, mtu=9000),
        Interface(name="eno3.50", type="vlan", vlan_parent="eno3", vlan_id=50, ipv4=static("10.1.0.11/24")),
        Interface(name="bond0", type="bond", ports=("eno1", "eno2"), bond_mode="active-backup", bond_primary="eno1"),
        Interface(
            name="lan",
            type="bridge",
            ports=("bond0",),
            vlan_aware=True,
            vlan_ids=((2, 10), (20, 20)),
            comments='Büro 🖧 "A" \\\n[disk-setup]',
            ipv4=static(
                "192.0.2.11/24", gateway="192.0.2.1", routes=(Route(destination="10.9.0.0/16", gateway="192.0.2.2"),)
            ),
            ipv6=static("2001:db8::11/64", gateway="fe80::1"),
        ),
    ),
    dns_servers=("192.0.2.53", "2001:db8::53"),
    dns_search=("example.com", "example.org"),
    timezone="Europe/Berlin",
    time_servers=("ntp.example.com",),
    disks=Disks(system=("SSD_1", "SSD_2"), mounts=(Mount("/mnt/pve/data", UUID, "xfs"),), zfs_hostid="007f0101"),
)
