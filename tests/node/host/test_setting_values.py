"""The values of a node's settings, and what is read from the host's files and programs."""

import json
import time

import pytest

from cluster.control.host_requests import HostJournal
from cluster.errors import InvalidInput
from cluster.node.host import facts, journal, node_config, packages, settings, wake_on_lan
from tests.node.stored import store_with


@pytest.mark.parametrize(
    ("key", "default", "most"), [("ballooning-target", 80, 100), ("startall-onboot-delay", 0, 300)]
)
def test_numbers_have_proxmox_ves_defaults_and_limits(key, default, most):
    stored = [node_config.number(f"{key}: {text}\n".encode(), key) for text in ("7", "7 # why", most + 1, "many")]
    assert (node_config.number(None, key), stored) == (default, [7, 7, most, default])
    tree = store_with({}).tree
    assert node_config.changing(tree, "alpha", {key: str(most)}, "")[-1].data == f"{key}: {most}\n".encode()
    with pytest.raises(InvalidInput):
        node_config.changing(tree, "alpha", {key: str(most + 1)}, "")


def test_a_wake_on_lan_setting_is_normalized():
    target = wake_on_lan.parse("broadcast-address=192.0.2.255,mac=02-00-00-aa-bb-cc,bind-interface=vmbr0")
    assert target == wake_on_lan.Target("02:00:00:AA:BB:CC", "vmbr0", "192.0.2.255")
    assert str(target) == "02:00:00:AA:BB:CC,bind-interface=vmbr0,broadcast-address=192.0.2.255"
    for tail in (":dd", ",port=9", ",broadcast-address=2001:db8::1", f",bind-interface={'a' * 16}"):
        with pytest.raises(InvalidInput):
            wake_on_lan.parse(f"02:00:00:aa:bb:cc{tail}")


def test_dns_settings_are_normalized_and_renumbered():
    found = settings.checked_dns("A.test, b.test;c", {"dns1": " ", "dns2": "2001:DB8:0::1", "dns3": "192.0.2.53"})
    assert found == {"search": "a.test b.test c", "dns1": "2001:db8::1", "dns2": "192.0.2.53"}
    for search in ("a..test", "a" * 64):
        with pytest.raises(InvalidInput):
            settings.checked_dns(search, {})


def test_the_boot_mode_and_secure_boot_come_from_the_firmware(tmp_path, monkeypatch):
    monkeypatch.setattr(facts, "EFI", tmp_path / "efi")
    assert facts.read_facts()["boot-info"] == {"mode": "legacy-bios"}
    (tmp_path / "efi/efivars").mkdir(parents=True)
    for value in (1, 0):  # after four bytes of attributes
        (tmp_path / "efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c").write_bytes(
            bytes([6, 0, 0, 0, value])
        )
        assert facts.read_facts()["boot-info"] == {"mode": "efi", "secureboot": value}


def test_the_packages_that_require_a_reboot():
    needing = ["linux-image-6.1.0-9-amd64", "intel-microcode", "zfs-dkms", "libc6", "systemd", "dbus"]
    others = ["linux-headers-amd64", "dkms", "libc6-dev", "systemd-timesyncd", "vim"]
    assert list(filter(packages.needs_reboot, needing + others)) == needing


def test_journalctl_gets_the_filters_and_its_entries_become_lines(tmp_path, monkeypatch):
    entries = [
        {"__CURSOR": "a", "SYSLOG_IDENTIFIER": "sshd", "_COMM": "other", "_PID": "7", "MESSAGE": "one\ntwo"},
        {"__CURSOR": "b", "_COMM": "cron", "MESSAGE": list(b"x\x1by")},
    ]
    common = {"__REALTIME_TIMESTAMP": "1800000000000000", "_HOSTNAME": "alpha"}
    (tmp_path / "entries").write_text("".join(json.dumps(common | each) + "\n" for each in entries))
    script = 'printf "%s\\n" "$@" > "$0/arguments"; cat "$0/entries"'
    monkeypatch.setattr(journal, "PROGRAM", ("sh", "-c", script, str(tmp_path)))
    monkeypatch.setattr(journal, "JOURNAL_FOLDERS", (tmp_path,))

    def read(**given):
        found, words = journal.read(HostJournal(**given)), (tmp_path / "arguments").read_text().splitlines()
        return found, {each for each in words if not each.startswith(("--no-pager", "--quiet", "--output", "--lines"))}

    found, filters = read(since=1_000_000, until=2_000_000, service="sshd", after="c")
    since, until = (time.strftime("%F %T", time.localtime(each)) for each in (1_000_000, 2_000_000))
    assert filters == {f"--since={since}", f"--until={until}", "--unit=ssh", "--after-cursor=c"}
    head = time.strftime("%FT%T%z alpha", time.localtime(1_800_000_000))
    lines = [f"{head} sshd[7]: one", f"{head} sshd[7]: two", f"{head} cron: x y"]
    assert found == {"lines": lines, "total": 3, "first": "a", "last": "b"}
    found, filters = read(before="c")
    assert (filters, found["first"], found["last"]) == ({"--after-cursor=c", "--reverse"}, "b", "a")


def test_a_repeated_or_unspecified_name_server_is_left_out():
    servers = {"dns1": "0.0.0.0", "dns2": "192.0.2.53", "dns3": "192.0.2.53"}
    assert settings.checked_dns("", servers) == {"dns1": "192.0.2.53"}
