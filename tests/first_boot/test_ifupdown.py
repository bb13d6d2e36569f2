"""A recorded network, restored on top of the installer's and booted with Debian's ifupdown in a namespace."""

import asyncio
import subprocess
import sys

import pytest

from cluster.control.installation_requests import CreateAnswerFile
from cluster.first_boot import former_network, network, record, section
from cluster.netconfig.ifupdown.manager import Ifupdown
from cluster.network.host import validation
from cluster.secret import Secret
from tests.netconfig.boots import sandbox
from tests.netconfig.boots.__main__ import SCRATCH, layout

ADDRESS = "address 192.0.2.7/24\n gateway 192.0.2.1\n"
BRIDGE = "auto {0}\niface {0} inet static\n hwaddress {1}\n bridge-ports {2}\n bridge-stp off\n bridge-fd 0\n "
INSTALLED = "iface eno1 inet manual\n" + BRIDGE.format("vmbr0", "52:54:00:00:00:01", "eno1") + ADDRESS
LINK = "auto eno2\niface eno2 inet static\n address 10.1.0.7/24\n mtu 9000\n up ip route add 10.9.0.0/16 via 10.1.0.1\n"
FORMER = (
    INSTALLED + LINK + BRIDGE.format("vmbr1", "02:00:00:00:00:09", "eno3") + "address 10.2.0.7/24\n",
    BRIDGE.format("lan", "52:54:00:00:00:01", "eno1") + ADDRESS,
    BRIDGE.format("vmbr0", "02:00:00:00:00:09", "eno1") + ADDRESS,
    "auto eno1\niface eno1 inet static\n " + ADDRESS,
    "auto eno1\niface eno1 inet static\n "
    + ADDRESS
    + BRIDGE.format("vmbr0", "52:54:00:00:00:02", "eno2")
    + "address 10.2.0.7/24\n",
)


@pytest.mark.corosync
def test_the_former_network_runs_at_once_and_after_a_reboot():
    done = subprocess.run([sys.executable, "-m", __name__], capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stderr


async def restore(text):
    sandbox.write({"interfaces": text})
    sandbox.boot()
    before = sandbox.state()
    former = record.HostRecord(address="192.0.2.7", interfaces=record.configured(await layout(), {}, ()))
    wanted = former_network.restored(CreateAnswerFile("alpha", Secret()), former).interfaces
    settings = section.decode(section.encode(section.ClusterSection(interfaces=wanted)))
    sandbox.write({"interfaces": INSTALLED})
    sandbox.boot()
    change = network.change_to(await layout(), settings.interfaces)
    assert not (problems := validation.new_problems(change, {}, [])), problems
    files = await Ifupdown().files(change)
    await Ifupdown().activate(change, SCRATCH)
    assert sandbox.state() == before, (text, sandbox.state() ^ before)
    for path, content in files.items():
        path.write_bytes(content)
    sandbox.boot()
    assert sandbox.state() == before, (sandbox.text(), sandbox.state() ^ before)


if __name__ == "__main__":
    sandbox.enter("ifupdown")
    for each in FORMER:
        asyncio.run(restore(each))
