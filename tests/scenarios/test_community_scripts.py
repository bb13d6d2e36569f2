"""The commands with which community-scripts creates, converts and deletes a Debian container, on a new node.

LXC is real. The template has BusyBox under Debian's name, and the address is static, so nothing is downloaded.
"""

import re
from pathlib import Path

import pytest

from demo.containers import add_bridges
from demo.machines import lab_of
from demo.visitor import PVECM, eventually
from lab import containers
from tests.scenarios.conftest import demo_of
from tests.scenarios.image_server import image_server

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

DEBIAN = {"os": "Debian", "release": "trixie", "aliases": "debian/trixie/default,debian/13/default,debian/13"}
OPTIONS = (
    "-features nesting=1,keyctl=1 -hostname debian -tags 'community-script;os' -onboot 1 -cores 1 -memory 512"
    " -net0 name=eth0,bridge=vmbr9,ip=10.99.0.5/24,gw=10.99.0.1,ip6=auto -unprivileged 1 -timezone Europe/Vienna"
    " --password=long-enough -rootfs local:1"
)
TUN = "lxc.cgroup2.devices.allow: c 10:200 rwm\nlxc.mount.entry: /dev/net/tun dev/net/tun none bind,create=file"


@pytest.fixture
def sh(tmp_path):
    containers.build_template(template := tmp_path / "root.tar.xz")
    with (
        demo_of("corosync", 1, hypervisor="libvirt") as visit,
        image_server(tmp_path, template.read_bytes(), lab_of(visit).outside_address, **DEBIAN) as url,
    ):
        node = visit.first
        add_bridges(visit)
        node.put("/cluster/options", **{"template-server": url})

        def run(line):
            script = f"export PATH={Path(PVECM).parent}:$PATH QUIRE_SOCKET={node.socket}; {line}"
            ran = node.command("bash", "-eo", "pipefail", "-c", script, timeout_s=180)
            assert ran.returncode == 0, f"{line}\n{ran.stdout}{ran.stderr}"
            return ran.stdout.strip()

        yield run
        containers.stop_all(lab_of(visit), node.name)


def rows(output):
    return [line.split() for line in output.splitlines()]


def check_host(sh):
    assert re.match(r"pve-manager/(8\.[0-9]|9\.[0-2])\.", sh("pveversion"))
    assert sh("pvesh get /cluster/nextid") == "100"
    assert sh("pvesh get /cluster/resources --type vm --output-format json") == "[]"
    assert sh("find /etc/pve/{,nodes/alpha/}{lxc,qemu-server}/ -mindepth 1") == ""
    sh("! qm status 100 && ! pct status 100")
    assert "dir: local" in sh("cat /etc/pve/storage.cfg").splitlines()
    for selection in ("-content rootdir", "-content vztmpl", "-storage local"):
        _, storage = rows(sh(f"pvesm status {selection}"))
        assert storage[:3] == ["local", "dir", "active"] and int(storage[5]) > 0


def download_template(sh):
    assert "debian" not in sh("pveam list local")
    available = (row[1] for row in rows(sh("pveam update >/dev/null; pveam available -section system")))
    (name,) = (each for each in available if re.match("debian-13.*-standard_", each) and each.endswith("_amd64.tar.xz"))
    path = sh(f"pvesm path local:vztmpl/{name}")  # before the file exists
    sh(f"pveam download local {name}; tar -tf {path}")
    return rows(sh("pveam list local"))[1][0]


def install(sh):
    sh(f"grep ^rootfs: /etc/pve/lxc/100.conf; echo '{TUN}' >>/etc/pve/lxc/100.conf; pct start 100")
    assert sh("pct status 100") == "status: running"
    eventually("the address is set", lambda: "inet 10.99.0.5/" in sh("pct exec 100 -- ip -4 addr show dev eth0"), 60)
    sh("pct exec 100 -- ping -c 1 10.99.0.1; pct push 100 /etc/pve/storage.cfg /root/pushed")
    installer = "test -c /dev/net/tun -a -s /root/pushed && echo $APPLICATION >/root/installed"
    sh(f"export APPLICATION=Debian; lxc-attach -n 100 -- sh -c '{installer}'")
    assert sh("pct exec 100 -- cat /root/installed") == "Debian"
    sh("pct set 100 -description '<div>\n  <h2>Debian LXC</h2>\n</div>'")
    assert sh("pct config 100").endswith(TUN)


def convert_to_privileged(sh):
    log = sh("vzdump 100 --compress zstd --storage local --mode snapshot")
    assert "Backup job finished successfully" in log
    (archive,) = (line.split()[-1].strip("'") for line in log.splitlines() if "tar.zst" in line)
    sh(f"pct restore 101 {archive} --storage local --unprivileged false -ignore-unpack-errors 1")
    assert "unprivileged: 1" not in sh("pct config 101")


def test_a_debian_container_from_creation_to_deletion(sh):
    check_host(sh)
    sh(f"pct create 100 {download_template(sh)} {OPTIONS}")
    assert rows(sh("pct list"))[1] == ["100", "stopped", "debian"]
    install(sh)
    convert_to_privileged(sh)
    sh("pct stop 100; pct destroy 100 -f; pct destroy 101 -f")
    assert sh("ls /etc/pve/lxc/") == ""
