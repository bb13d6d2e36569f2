"""The answer files in the tests of Proxmox VE's installer are planned, or refused with the right reason."""

from dataclasses import replace

import pytest

from cluster.errors import InvalidInput
from tests.installer.examples import LEASE, nic, plan
from tests.peers import peer_data

FILES = sorted(peer_data("installer/README.md").parent.glob("*/*.toml"))
ZFS, BTRFS = "disk-setup.filesystem: ZFS is not supported", "disk-setup.filesystem: Btrfs is not supported"
# Proxmox VE accepts these. Without a lease it invents an address, which could belong to another host.
DIFFERENCES = {
    "btrfs": BTRFS,
    "btrfs_raid_level_uppercase": BTRFS,
    "disk_match_all": ZFS,
    "disk_match_any": ZFS,
    "zfs_raid_level_uppercase": ZFS,
    "no_network": "network.source: No DHCP server responded",
}
REASONS = {
    "both_password_and_hashed_set": "global.root-password: .* not both",
    "duplicate_disk": "disk-setup.disk-list: .* duplicate",
    "fqdn_from_dhcp_no_default_domain": "global.fqdn.domain: The DHCP server sent no domain",
    "ipv4_and_subnet_mask_33": "network.cidr: .* from 1 to 32",
    "lvm_swapsize_greater_than_hdsize": "disk-setup.lvm.swapsize: .* half of hdsize",
    "no_fqdn_from_dhcp": "global.fqdn: The DHCP server sent no host name",
    "no_root_password_set": "global.root-password: .* is required",
    "zfs_raid_single_disk": f"{ZFS}.* raid10 needs at least 4 disks",
}
LEASES = {
    "fqdn_from_dhcp_no_default_domain": replace(LEASE, domain=""),
    "no_fqdn_from_dhcp": replace(LEASE, hostname=""),
    "no_network": None,
}


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_the_file_is_planned_or_refused(file):
    name = file.stem
    nics = (replace(nic(lease=LEASES.get(name, LEASE)), mac="b4:2e:99:ac:ad:b4"), nic("enp129s0f1np1", lease=None))
    if reason := REASONS[name] if file.parent.name == "refused" else DIFFERENCES.get(name):
        with pytest.raises(InvalidInput, match=f"^{reason}"):
            plan(file.read_text(), nics=nics)
        return
    host = plan(file.read_text(), nics=nics).host
    assert host.port == ("mgmt" if "pinning" in name else "enp129s0f1np1" if name == "specific_nic" else "eno1")
    # Proxmox VE would prefer the file's domain to the lease's; see "Differences from Proxmox VE".
    assert (host.fqdn == "leased.example.net") == ("from_dhcp" in name)
