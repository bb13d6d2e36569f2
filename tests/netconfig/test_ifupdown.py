"""Reading and editing /etc/network/interfaces. test_boots.py runs the results with the real ifupdown."""

import re

import pytest

from cluster.errors import InvalidInput
from cluster.network.host.model import Route
from tests.netconfig.examples import STATIC, change, read
from tests.network.host.hosts import BRIDGE, MAC2

HEAD = "# Written by the installer\nsource interfaces.d/*\n\nauto lo\niface lo inet loopback\n\n"


@pytest.fixture
def main(tmp_path):
    (tmp_path / "interfaces.d").mkdir()
    return tmp_path / "interfaces"


@pytest.mark.parametrize(
    "text",
    [
        STATIC,
        STATIC.replace("\n", "\r\n"),
        "\ufeff" + STATIC.rstrip(),
        STATIC.replace("    ", "").replace(" ", "\t"),
        STATIC.replace("/24\n", "\n\n# the mask\n  netmask 255.255.255.0\n"),
        STATIC.replace("auto eno2", "allow-hotplug eno1 eno2")
        .replace(" via", " \\\n via")
        .replace(" up ", " post-up "),
    ],
)
def test_the_ways_of_writing_a_stanza_are_read_alike(main, text):
    main.write_bytes(text.encode())
    nic = read(main)["eno2"]
    assert (nic.autostart, nic.ipv4.addresses, nic.ipv4.gateway) == (True, ("192.0.2.7/24",), "192.0.2.1")
    assert nic.ipv4.routes == (Route(destination="198.51.100.0/24", gateway="192.0.2.2"),)


@pytest.mark.parametrize("native", [False, True], ids=["ifupdown", "ifupdown2"])
def test_a_bridge_on_a_bond_takes_over_the_addresses_in_the_file_that_has_them(main, native):
    main.write_text(HEAD)
    (main.parent / "interfaces.d/uplink").write_text(STATIC)
    before = read(main)["eno2"].ipv4

    change(main, BRIDGE, native=native)
    change(main, "create bond0 type=bond slaves=eno1,eno2 bond_mode=active-backup take-over=1", native=native)

    found = read(main)
    assert (found["vmbr0"].ipv4, found["vmbr0"].mac, found["vmbr0"].ports) == (before, MAC2, ("bond0",))
    assert (found["bond0"].ports, found["bond0"].bond_mode) == (("eno1", "eno2"), "active-backup")
    assert found["eno2"].ipv4.method == "manual"
    assert main.read_text().startswith(HEAD.rstrip())
    assert "dns-nameservers 192.0.2.53" in (main.parent / "interfaces.d/uplink").read_text().partition("iface vmbr0")[2]


def test_other_stanzas_keep_their_bytes(main):
    other = b"# caf\xe9\r\niface wg0   inet static\r\n\taddress 10.8.0.1/24 \r\n"
    main.write_bytes(other + STATIC.encode())
    assert change(main, "update eno2 mtu=9000") == [main]
    assert main.read_bytes().startswith(other)
    assert read(main)["eno2"].mtu == 9000


def test_a_comment_stays_a_comment(main):
    main.write_text(STATIC)
    comments = "50%41 ${x} \\\nup touch /tmp/x"
    change(main, ("update", "eno2", {"comments": comments}))
    assert read(main)["eno2"].comments == comments
    assert all(line.lstrip().startswith("#") for line in main.read_text().splitlines() if "touch" in line)


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("up iptables -t nat -A POSTROUTING -o eno2 -j MASQUERADE", "`up iptables .*` in .* refers to eno2"),
        ("wpa-ssid office", "eno2 uses `wpa-ssid`"),
        ("address 192.0.2.300", "eno2 has an invalid address"),
    ],
)
def test_a_stanza_that_would_break_is_refused(main, line, reason):
    main.write_text(f"{STATIC}    {line}\n")
    with pytest.raises(InvalidInput) as refused:
        change(main, BRIDGE)
    assert re.search(reason, " ".join([refused.value.message, *refused.value.fields.values()]))
