"""Custom host settings, from the old installation's files to the answer file."""

import tomllib

import pytest

from cluster.errors import InvalidInput
from cluster.first_boot import custom, section, toml_text
from cluster.first_boot.record import HostRecord
from cluster.node.installation import custom_files
from tests.first_boot.samples import MEMBER

BRIDGE = section.parse({"interface": [{"name": "vmbr0", "type": "bridge"}]}).interfaces
STANDARD = {
    "hosts": "127.0.0.1 localhost\nff02::1 ip6-allnodes\n192.0.2.11 alpha.example.com alpha\n",
    "fstab": "/dev/pve/root / ext4 defaults\nUUID=1 /boot/efi vfat nofail\nUUID=2 /mnt/pve/data xfs nofail\n",
    "crypttab": "# <target name>\n",
    "systemd/system/mnt-pve-data.mount": "[Mount]\n",
    "network/if-up.d/chrony": "chronyc onoffline\n",
    "../var/lib/dpkg/status": f"Conffiles:\n /etc/network/if-up.d/chrony {'0' * 32}\n",
    "network/interfaces": "iface lo inet loopback\niface vmbr0 inet static\n address 192.0.2.11/24\n bridge_stp off\n"
    " up ip route add 10.9.0.0/16 via 192.0.2.1\n pre-up ifup bond0 || true\nsource interfaces.d/*\n",
}


def carried(root, files):
    for name, text in (STANDARD | files).items():
        (path := root / "etc" / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text.encode("latin-1"))
    found = custom_files.read(root, "alpha", HostRecord(interfaces=BRIDGE, disks=MEMBER.disks))
    table = section.table_of(section.ClusterSection(hosts=found.hosts, former_files=found.files))
    parsed = section.parse(tomllib.loads(toml_text.render({"cluster": table}))["cluster"])
    return parsed.hosts, {each.path: each.text for each in parsed.former_files}


def test_a_standard_host_needs_no_manual_step(tmp_path):
    assert carried(tmp_path, {}) == ((), {})


def test_hooks_options_and_shares_are_copied_without_passwords(tmp_path):
    stanza = "iface vmbr0 inet manual\n bridge-stp on\n post-up ethtool -K eno1 tso off\n"
    files = {
        "network/interfaces.d/more": stanza + "iface wlan0 inet dhcp\n wpa-psk hunter2 \xff\n",
        "fstab": "//nas/vm /mnt/vm cifs password=hunter2,,x,vers=3 0 0\n",
        "network/if-up.d/my routes": "ip rule add from 10.0.0.1 table 7\n",
        "network/if-up.d/large": "x" * 100_000,
        "systemd/network/wg0.netdev": "PrivateKey=hunter2\n",
    }
    assert carried(tmp_path, files)[1] == {
        "/etc/network/interfaces": stanza + "iface wlan0 inet dhcp\n wpa-psk REMOVED\n",
        "/etc/fstab": "//nas/vm /mnt/vm cifs password=REMOVED,vers=3 0 0\n",
        "/etc/network/if-up.d/my_routes": files["network/if-up.d/my routes"],
        "/etc/network/if-up.d/large": custom_files.NOT_COPIED,
        "/etc/systemd/network/wg0.netdev": "PrivateKey=REMOVED\n",
    }


def test_hosts_entries_are_added_once(tmp_path):
    added = "10.1.0.11 alpha.ring1\n192.0.2.40 nas\n2001:db8::40 nas\n"
    hosts, _ = carried(tmp_path, {"hosts": f"192.0.2.99 alpha.old.example alpha # old\nnonsense\n{added}"})
    text = custom.with_hosts(STANDARD["hosts"], hosts)
    assert text == STANDARD["hosts"] + added == custom.with_hosts(text, hosts)


@pytest.mark.parametrize(
    "table",
    [{"hosts": [each]} for each in ("", "nas 192.0.2.40", "192.0.2.40 a#b")]
    + [{"former-file": [{"path": each, "text": "x"}]} for each in ("/../store.db", "/etc/..", "etc", "/")],
)
def test_bad_input_is_refused_with_its_key(table):
    with pytest.raises(InvalidInput, match=f"cluster.{min(table)}"):
        section.parse(table)
