"""Turns this process into a host with Debian's ifupdown or ifupdown2, in namespaces of its own."""

import json
import shutil
import socket
import struct
import subprocess
from pathlib import Path

from cluster.netconfig.tools import ENVIRONMENT
from lab.cloud_image import CACHE
from lab.debian_hosts.cache import cached
from lab.kernel import CLONE_NEWNET, CLONE_NEWNS, unshare
from tests.places import on_the_machines_network

PACKAGES = {"ifupdown": ("ifupdown", "bridge-utils", "net-tools"), "ifupdown2": ("ifupdown2", "net-tools")}
NICS = ("eno1", "eno2", "eno3")
FOLDER = Path("/etc/network")
# The packages are not installed, because they would take over this machine's network.
UNPACK = """
for package in *.deb; do dpkg-deb --extract "$package" .; done
for folder in bin sbin lib; do [ ! -d $folder ] || cp -a $folder usr/; done
cd usr/share/ifupdown2 2>/dev/null || exit 0
chmod +x __main__.py; /usr/bin/python3 -m compileall -qq .  # as its postinst does
"""
MOUNT = """
mount --make-rprivate /
mount -t tmpfs run /run
mkdir /run/upper /run/work /run/upper/network
mount -t overlay -o lowerdir=$PWD/usr:/usr overlay /usr
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work overlay /etc
mount -t tmpfs network /etc/network
mount -t tmpfs log /var/log
mount -t tmpfs run /run
mount -t tmpfs sys /sys
cp -a etc/network /etc/
rm -f /etc/network/*.d/resolved
mkdir -p /etc/network/interfaces.d
[ ! -d etc/network/ifupdown2 ] || sed -i s,/var/tmp/,/run/, /etc/network/ifupdown2/ifupdown2.conf
"""
RESET = """
umount --lazy /sys /run; mount -t sysfs sys /sys; mount -t tmpfs run /run; mkdir /run/network /run/scratch
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
"""


def shell(script, **options):
    done = subprocess.run(
        ["sh", "-ec", script], env=ENVIRONMENT, capture_output=True, text=True, timeout=120, check=False, **options
    )
    assert done.returncode == 0, f"{script}: {done.stdout}{done.stderr}"
    return done.stdout


def enter(program):
    def unpack(folder):
        download = on_the_machines_network("apt-get", "-qq", "download", *PACKAGES[program])
        subprocess.run(download, cwd=folder, check=True, timeout=300)
        shell(UNPACK, cwd=folder)

    tree = cached(CACHE / "+".join(PACKAGES[program]), unpack)
    unshare(CLONE_NEWNS | CLONE_NEWNET)
    shell(MOUNT, cwd=tree)


def write(files):
    shutil.rmtree(FOLDER / "interfaces.d")
    (FOLDER / "interfaces.d").mkdir()
    for name, text in files.items():
        (FOLDER / name).write_text(text)


def text():
    return "".join(path.read_text() for path in (FOLDER / "interfaces", *FOLDER.glob("interfaces.d/*")))


def plug(*nics):
    add = "link add {0} address 52:54:00:00:00:0{1} type veth peer name veth{1}\nlink set veth{1} up\n"
    shell("ip -batch -", input="".join(add.format(name, name[-1]) for name in nics))


def boot(nics=NICS):
    """Bring the files up in a new network namespace."""
    unshare(CLONE_NEWNET)
    shell(RESET)
    plug(*nics)
    hotplug = "".join(f"; ifup --allow=hotplug {name}" for name in nics if f"allow-hotplug {name}" in text())
    output = shell(f"exec 2>&1; ifup -a{hotplug}")
    assert "failed: returned" not in output, output  # ifupdown2 only warns about a hook that fails


def state():
    """One line for each link that is up, each address and each route. It does not use Quire's code."""
    links, routes = map(json.loads, shell("ip -j address; ip -j route show table all").splitlines())
    found = set()
    masters = {link.get("master") for link in links}
    for link in links:
        name, held = link["ifname"], [each for each in link["addr_info"] if each["scope"] == "global"]
        if held or "master" in link or name in masters:
            found.add(f"{name} up={'UP' in link['flags']} mtu={link['mtu']} master={link.get('master')}")
        if name in masters:
            found.add(f"{name} {link['address']}")
        found |= {f"{name} {each['local']}/{each['prefixlen']} peer={each.get('address')}" for each in held}
    for route in (each for each in routes if each.get("table") != "local" and each["dst"] != "fe80::/64"):
        found.add(
            " ".join(f"{key}={route[key]}" for key in ("dst", "gateway", "dev", "table", "metric") if key in route)
        )
    return found


def advertise(nic, router_s):
    """Send the NIC a router advertisement with a prefix, and wait for the address."""
    peer = f"veth{nic[-1]}"
    shell(f"sysctl net.ipv6.conf.{peer}.accept_ra=0 net.ipv6.conf.{nic}.accept_ra_from_local=1")
    shell(f"ip address add fe80::1/64 dev {peer} nodad")
    header = struct.pack("!B5xH8x", 134, router_s)
    prefix = struct.pack("!4B2I4x", 3, 4, 64, 0xC0, 3600, 3600) + socket.inet_pton(socket.AF_INET6, "2001:db8:9::")
    with socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as router:
        router.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
        for _ in range(1000):
            router.sendto(header + prefix, ("ff02::1", 0, 0, socket.if_nametoindex(peer)))
            if shell(f"ip -6 address show dev {nic} dynamic"):
                return
    raise AssertionError(f"{nic} has ignored the advertisements")
