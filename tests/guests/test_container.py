"""A container's settings, what LXC is told of them, and what is written into it."""

import subprocess
from dataclasses import replace

import pytest

from cluster.errors import InvalidInput
from cluster.guests import container, restrictions, schema
from cluster.guests.config import GuestConfig, parse, render
from cluster.guests.container_files import HOSTS, INTERFACES, RESOLVER, files
from cluster.guests.keys import Kind
from cluster.guests.lxc_file import Surroundings, lxc_file

HOST = Surroundings("/ct", unified=True, counts_swap=True, apparmor=True, sets_addresses=True, devices={})
WEB = {"hostname": "web", "net0": "name=eth0,bridge=vmbr0,ip=192.0.2.5/24,gw=192.0.2.1,ip6=auto"}


def lines(text: str, **host: object) -> set[str]:
    return set(lxc_file(100, parse(text.encode(), Kind.CONTAINER), replace(HOST, **host)).splitlines())


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("mp0", "local:8"), ("mp0", "local:8,mp=/a/../.."), ("mp0", "local:8,mp=/"), ("mp0", "local:0,mp=/a"),
        ("mp0", "local:8,mp=../a"), ("mp0", "local:8,mp=.."), ("mp0", "local:8,mp=.//"),
        ("mp0", "local:8,mp=/a,mountoptions=suid"), ("mp0", "local:iso/a.iso,mp=/a"), ("mp0", "file=/etc,mp=/a"),
        ("net0", "bridge=vmbr0"), ("net0", "name=../x"), ("net0", "name=eth0,ip=300.0.0.1/24"), ("dev0", "/etc/shadow"),
        ("env", "A=b\u2028lxc.hook.start: x"), ("env", "HOME"), ("entrypoint", "sh -c 'a"), ("features", "nesting"),
        ("timezone", "../../etc/shadow"), ("nameserver", "ns.example.org"), ("memory", "1"), ("lxc.idmap", "u 0 0 1"),
    ],
)  # fmt: skip
def test_what_cannot_be_is_refused_by_its_key(key: str, value: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        container.checked({key: value}, bytes, {})
    assert [*refused.value.fields] == [key]


def test_a_stored_mistake_is_accepted_unless_it_could_reach_the_host() -> None:
    stored = {"startup": "first", "net0": "name=eth0,hwaddr=02:00:00:00:00:01,tag=5000,type=veth"}
    assert container.checked(stored, bytes, {}, stored=stored) == stored
    hostile = {"mp0": "local:8,mp=/a/../..", "timezone": "../../etc/shadow", "net0": "name=../x", "dev0": "/etc/shadow"}
    with pytest.raises(InvalidInput) as refused:
        container.checked(hostile, bytes, {}, stored=hostile)
    assert refused.value.fields.keys() == hostile.keys()


def test_a_changed_card_keeps_its_address_and_a_clone_s_does_not() -> None:
    values = container.checked({"net0": "bridge=b, name=eth0,"}, bytes, {"net0": "name=eth0,hwaddr=02:00:00:00:00:01"})
    assert values == {"net0": "name=eth0,bridge=b,hwaddr=02:00:00:00:00:01,type=veth"}
    assert "BC:24:11:00:00:00" in container.cloned(values, bytes)["net0"]


@pytest.mark.parametrize(
    "value", ["/etc,mp=/a", "mp=/a,volume=/etc", " volume = /etc ,local:1,mp=/a", "file=local:1,/etc,mp=/a"]
)
def test_a_folder_of_the_host_is_known_as_one_however_it_is_written(value: str) -> None:
    config = GuestConfig(Kind.CONTAINER, {"unprivileged": "1", "mp0": value})
    (found,) = restrictions.between(None, config, restrictions.Origin.BACKUP)
    assert isinstance(found.requirement, restrictions.Root)


def test_variables_are_a_line_each_in_the_file_and_reach_no_hook() -> None:
    config = GuestConfig(Kind.CONTAINER, {"env": "A=b c\0D="})
    assert render(config) == b"lxc.environment.runtime: A=b c\nlxc.environment.runtime: D=\n"
    assert parse(render(config), Kind.CONTAINER) == config
    assert lines(render(config).decode()) >= {"lxc.environment = A=b c", "lxc.hook.mount = "}


def test_limits_and_walls_on_a_host_with_cgroup_v2_and_apparmor() -> None:
    assert lines("unprivileged: 1\nmemory: 64\nswap: 0\ncores: 2\ncpulimit: 0.5\nfeatures: nesting=1") >= {
        "lxc.cgroup2.memory.max = 67108864", "lxc.cgroup2.memory.swap.max = 0", "lxc.cgroup2.cpu.max = 50000 100000",
        "lxc.idmap = u 0 100000 65536", "lxc.apparmor.profile = generated", "lxc.apparmor.allow_nesting = 1",
    }  # fmt: skip


@pytest.mark.parametrize(
    ("text", "allowed"),
    [
        ("unprivileged: 1", True),
        ("unprivileged: 1\nfeatures: keyctl=1", True),
        ("unprivileged: 1\nfeatures: nesting=0", False),
        ("unprivileged: 0", False),
        ("lxc.idmap: u 0 0 65536\nlxc.idmap: g 0 0 65536", False),
    ],
)
def test_apparmor_allows_all_mounts_by_default_only_in_an_unprivileged_container(text: str, allowed: bool) -> None:
    assert ("lxc.apparmor.raw = mount," in lines(text)) is allowed
    assert not any("nesting" in line or ".lxc/" in line for line in lines(text))
    assert not any("apparmor" in line for line in lines(text, apparmor=False))


@pytest.mark.parametrize(
    ("text", "expected"),
    [("tty: 2", ["pts/1 pts/2"]), ("tty: 1\nconsole: 0", ["pts/0"]), ("tty: 0", []), ("entrypoint: sh", [])],
)
def test_the_init_system_learns_which_terminals_need_a_getty(text: str, expected: list[str]) -> None:
    assert [line.rpartition("=")[2] for line in lines(text) if "container_ttys" in line] == expected


def test_lxcfs_is_mounted_without_its_hook_if_the_container_has_variables() -> None:
    entry = "lxc.mount.entry = /var/lib/lxcfs/proc/meminfo proc/meminfo none bind,optional 0 0"
    assert entry in lines("lxc.environment.runtime: A=b", lxcfs=("proc/meminfo",))
    assert entry not in lines("", lxcfs=("proc/meminfo",))


def test_lxc_sets_addresses_only_where_the_system_does_not() -> None:
    text = f"net0: {WEB['net0']}"
    assert lines(text, sets_addresses=False) - lines(text) == {
        "lxc.net.0.ipv4.address = 192.0.2.5/24", "lxc.net.0.ipv4.gateway = 192.0.2.1",
    }  # fmt: skip


def test_what_is_not_used_is_named() -> None:
    values = {"net0": "name=eth0,rate=5", "features": "mknod=0", "rootfs": "local:1,backup=0"}
    assert schema.warnings(Kind.CONTAINER, values) == ["rootfs: option backup is not supported."]


def test_its_own_lines_stay_and_a_second_start_changes_nothing() -> None:
    before = {HOSTS: "192.0.2.9 db", INTERFACES: "auto eth0\niface eth0 inet dhcp\n  up /mine\niface wg0 inet manual"}
    after = files(WEB, before, "ifupdown", "nameserver 127.0.0.53\nnameserver 192.0.2.53\n")
    assert "192.0.2.9 db\n" in after[HOSTS] and after[RESOLVER] == "nameserver 192.0.2.53\n"
    assert "\tgateway 192.0.2.1\n  up /mine\niface wg0 inet manual\niface eth0 inet6 auto\n" in after[INTERFACES]
    assert files(WEB, after, "ifupdown", after[RESOLVER]) == after


@pytest.mark.parametrize(
    ("network", "line"), [("networkd", "Address=192.0.2.5/24"), ("NetworkManager", "address1=192.0.2.5/24,192.0.2.1")]
)
def test_other_systems_get_a_file_for_each_card(network: str, line: str) -> None:
    (text,) = (text for path, text in files(WEB, {}, network, "").items() if "eth0" in path)
    assert line in text.splitlines()


@pytest.mark.parametrize("path", ["mnt/dir", "./mnt/dir", "//mnt//dir"])
def test_a_mount_point_may_be_relative_or_have_repeated_slashes(path: str) -> None:
    given = {"mp3": f"/srv//data,mp={path}"}
    assert container.checked(given, bytes, {}) == {"mp3": "/srv//data,mp=/mnt/dir"}
    assert schema.warnings(Kind.CONTAINER, given) == []
    text = lxc_file(100, GuestConfig(Kind.CONTAINER, given | {"mp0": "/srv,mp=/mnt/dir/inner"}), HOST)
    assert text.index("/ct/mp3 mnt/dir none") < text.index("/ct/mp0 mnt/dir/inner none")


def test_commands_and_variables_may_contain_tabs() -> None:
    values = container.checked({"env": "A=b\tc", "entrypoint": "sleep\t9"}, bytes, {})
    assert parse(render(GuestConfig(Kind.CONTAINER, values)), Kind.CONTAINER).main == values


@pytest.mark.parametrize(("method", "options"), [("auto", {}), ("dhcp", {"has_busybox_ifup": True})])
def test_busybox_sets_the_ipv4_address_beside_automatic_ipv6(tmp_path, method, options) -> None:
    values = {"hostname": "web", "ostype": "alpine", "net0": f"name=test0,ip=192.0.2.5/24,ip6={method}"}
    (tmp_path / "interfaces").write_text(files(values, {}, "ifupdown", "", **options)[INTERFACES])
    assert "192.0.2.5" in subprocess.getoutput(f"busybox ifup -n -i {tmp_path}/interfaces test0")
    assert f"inet6 {method}" in files(values | {"ostype": "debian"}, {}, "ifupdown", "")[INTERFACES]
