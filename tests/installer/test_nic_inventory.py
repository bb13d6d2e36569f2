"""DHCP with the real client and dnsmasq, in the test run's own network namespace."""

import os
import shutil
import subprocess

import pytest

from cluster.secret import Secret
from installer import nic_inventory
from installer.model import Addressing, Lease, Nic
from lab.kernel import ip

AVAILABLE = os.geteuid() == 0 and shutil.which("dnsmasq") and shutil.which("busybox")
URL, FINGERPRINT, MAC = "https://203.0.113.1/answer?a=b", bytes(range(32)).hex(":"), "02:00:00:00:00:51"
CONFIG = f"""\
port=0
no-ping
leasefile-ro
interface=offers
bind-interfaces
domain=example.net
dhcp-range=203.0.113.0,static
dhcp-host={MAC},203.0.113.7,alpha
dhcp-option=option:dns-server,203.0.113.2,203.0.113.3
dhcp-option=250,"{URL}"
dhcp-option=251,"{FINGERPRINT}"
"""


@pytest.mark.slow
@pytest.mark.skipif(not AVAILABLE, reason="needs root, dnsmasq and busybox")
def test_a_lease_provides_the_address_the_name_and_the_answer_server(tmp_path):
    (config := tmp_path / "dnsmasq.conf").write_text(CONFIG)
    ip("link", "add", "requests", "address", MAC, "up", "type", "veth", "peer", "name", "offers")
    ip("address", "add", "203.0.113.1/24", "dev", "offers")
    ip("link", "set", "offers", "up")
    with subprocess.Popen(["dnsmasq", "--no-daemon", f"--conf-file={config}"]) as server:
        try:
            (nic,) = nic_inventory.with_leases([Nic("requests", MAC, carrier=True)])
        finally:
            server.terminate()
            ip("link", "delete", "offers")
    addressing = Addressing("203.0.113.7/24", "203.0.113.1", ("203.0.113.2", "203.0.113.3"))
    assert nic.lease == Lease(addressing, "alpha", "example.net", Secret(URL), FINGERPRINT)
