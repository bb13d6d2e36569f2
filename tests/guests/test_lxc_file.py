"""A container's LXC config and network files, as lxc.container.conf(5) and each network manager define them."""

from dataclasses import replace

from cluster.errors import InvalidInput
from cluster.guests import lxc_adoption
from cluster.guests.container_files import HOSTS, INTERFACES, RESOLVER, files, with_root_password
from cluster.guests.id_maps import id_map, on_host
from cluster.guests.keys import Kind
from cluster.guests.lxc_file import Surroundings, limits, lxc_file, nic_table
from tests.guests.tables import config, outcome, rows

HOST = Surroundings("/ct", True, True, apparmor=False, sets_addresses=True, devices={"dev0": "c 1:3"})
V4, V6 = "ip=192.0.2.5/24,gw=192.0.2.1", "ip6=2001:db8::5/64,gw6=2001:db8::1"


def lines(text, **host):
    written = lxc_file(100, config(text, Kind.CONTAINER), replace(HOST, **host))
    return {line.removeprefix("lxc.") for line in written.splitlines()}


def test_each_address_family_gets_its_own_gateway():
    ipv4 = {"net.2.ipv4.address = 192.0.2.5/24", "net.2.ipv4.gateway = 192.0.2.1"}
    ipv6 = {"net.2.ipv6.address = 2001:db8::5/64", "net.2.ipv6.gateway = 2001:db8::1"}
    for options, expected in (
        (f"{V4},{V6}", ipv4 | ipv6),
        (f"ip=dhcp,gw=192.0.2.1,{V6}", ipv6),
        (f"{V4},ip6=2001:db8::5/64", ipv4 | {"net.2.ipv6.address = 2001:db8::5/64"}),
    ):
        text = f"net2: name=eth0,{options}"
        assert lines(text, sets_addresses=False) - lines(text) == expected
        assert lines(f"{text},host-managed=1") - lines(text) == expected


def test_each_setting_adds_its_own_lines():
    for text, expected in rows(r"""
        hostname: web & arch: arm64 | uts.name = web; arch = aarch64
        console: 0 & tty: 0 | tty.max = 0; console.path = none; tty.dir =
        features: fuse=1 | mount.entry = /dev/fuse dev/fuse none bind,create=file 0 0
        dev1: /dev/net/tun | mount.entry = /ct/dev/dev1 dev/net/tun none bind,create=file 0 0
        mp1: /a,mp=/b c/,idmap=passthrough | mount.entry = /ct/mp1 b\040c none bind,create=dir,idmap=container 0 0
        lxc.cap.drop: sys_time | cap.drop = sys_time"""):
        assert {line.strip() for line in lines(text) - lines("")} == set(expected.split("; "))
    assert lines("net1: name=wan,hwaddr=02:00:00:00:00:01,mtu=1400") - lines("") == {
        "net.1.type = veth",
        "net.1.veth.pair = veth100i1",
        "net.1.flags = up",
        "net.1.name = wan",
        "net.1.mtu = 1400",
        "net.1.hwaddr = 02:00:00:00:00:01",
        "hook.start-host = /bin/sh /ct/quire-nics.sh",
    }
    assert lines("") - lines("unprivileged: 1") == {"cgroup2.devices.allow = c 1:3 rw"}
    assert lines("unprivileged: 1") - lines("unprivileged: 1 & features: force_rw_sys=1") == {"mount.auto = sys:mixed"}


def test_limits_have_the_units_of_each_cgroup_version():
    values = {"memory": "64", "swap": "16", "cores": "2", "cpulimit": "3", "cpuunits": "200"}
    assert limits(values, False, True) == {
        "memory.limit_in_bytes": str(64 << 20),
        "memory.memsw.limit_in_bytes": str(80 << 20),
        "cpu.cfs_quota_us": "200000",
        "cpu.shares": "2048",
        "pids.max": "32768",
    }
    expected = {"memory.max": str(512 << 20), "cpu.max": "max 100000", "cpu.weight": "10000", "pids.max": "32768"}
    assert limits({"cpuunits": "500000"}, True, False) == expected
    assert limits(values, True, True)["memory.swap.max"] == str(16 << 20)
    assert limits({}, False, False)["cpu.cfs_quota_us"] == "-1"


def test_the_nic_table_has_the_bridge_the_mtu_and_bytes_per_second():
    values = {"net0": "bridge=br,tag=5,mtu=1400,rate=2", "net3": "bridge=br,link_down=1"}
    assert nic_table(100, values) == "veth100i0 brv5 1400 2097152\nveth100i3 - 0 0\n"


def test_id_ranges_may_touch_but_not_overlap():
    def mapped(second):
        return outcome(id_map, config(f"lxc.idmap: u 0 1000 10 & lxc.idmap: {second}", Kind.CONTAINER))

    assert mapped("u 9 2000 5") is mapped("u 10 1009 5") is InvalidInput
    assert on_host(mapped("u 10 1010 5"), "u", 10) == 1010 and on_host([], "u", 7) == 7
    ids = [outcome(on_host, mapped("g 5 1000 3"), "g", number) for number in (4, 5, 7, 8)]
    assert ids == [InvalidInput, 1000, 1002, InvalidInput]


def test_each_network_manager_gets_both_families():
    for manager, options, expected in rows(f"""
        networkd | ip=dhcp,ip6=dhcp | DHCP=yes IPv6AcceptRA=yes
        networkd | ip=dhcp,ip6=auto | DHCP=ipv4 IPv6AcceptRA=yes
        networkd | {V6} | DHCP=no IPv6AcceptRA=no [Address] Address=2001:db8::5/64 [Route] Gateway=2001:db8::1 \
GatewayOnLink=yes
        NetworkManager | {V6} | [ipv4] method=disabled [ipv6] method=manual address1=2001:db8::5/64,2001:db8::1
        NetworkManager | ip=192.0.2.5/24,ip6=auto | [ipv4] method=manual address1=192.0.2.5/24 [ipv6] method=auto
        ifupdown | {V6} | auto e0 iface e0 inet6 static address 2001:db8::5 netmask 64 gateway 2001:db8::1
        ifupdown | ip6=2001:db8::5/64,gw6=FE80::1 | netmask 64 gateway FE80::1
        ifupdown | ip=192.0.2.5/32,gw=192.0.2.1 | netmask 255.255.255.255 post-up ip route replace default via \
192.0.2.1 dev e0 onlink"""):
        written = files({"hostname": "web", "net0": f"name=e0,{options}"}, {}, manager, "")
        (text,) = (text for path, text in written.items() if "e0" in path or path == INTERFACES)
        assert " ".join(text.split()).endswith(expected), (manager, options)


def test_names_come_from_the_settings_before_the_host():
    host = "search host.example\nnameserver ::1\nnameserver 192.0.2.53\n"
    written = files({"hostname": "web", "searchdomain": "a.org b.org", "net0": f"name=e0,{V6},{V4}"}, {}, "", host)
    assert "127.0.0.1 localhost\n::1 localhost\n192.0.2.5 web.a.org web\n" in written[HOSTS]
    assert written[RESOLVER] == "search a.org b.org\nnameserver 192.0.2.53\n"
    written = files({"hostname": "web.c.org", "nameserver": "192.0.2.9"}, {}, "", host)
    assert "127.0.1.1 web.c.org web\n" in written[HOSTS] and written["/etc/hostname"] == "web\n"
    assert written[RESOLVER] == "search host.example\nnameserver 192.0.2.9\n"
    assert with_root_password("chroot:*:1\nroot:!:2\n", "$6$x") == "chroot:*:1\nroot:$6$x:2\n"


def test_an_adopted_container_shows_the_settings_of_its_lxc_file():
    text = (
        "lxc.uts.name = web\nlxc.rootfs.path = dir:/srv/web\nlxc.cgroup2.memory.max = 1G\nlxc.idmap = u 0 1 2\n"
        "lxc.net.1.link = br\nlxc.net.1.ipv4.address = 192.0.2.5/24\nlxc.net.1.ipv4.gateway = 192.0.2.1\n"
    )
    assert lxc_adoption.config_of("old", text, 8 << 30).main == {
        "hostname": "web",
        "rootfs": "/srv/web",
        "memory": "1024",
        "unprivileged": "1",
        "net1": "bridge=br,gw=192.0.2.1,ip=192.0.2.5/24,name=eth1",
    }
    bare = lxc_adoption.config_of("old", "", 8 << 30).main
    assert (bare["hostname"], bare["memory"], bare["unprivileged"]) == ("old", "8192", "0")
