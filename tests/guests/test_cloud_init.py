"""What a new system reads at its first start says what the settings do, in the words cloud-init has for it."""

from __future__ import annotations

from urllib.parse import quote

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from cluster.errors import InvalidInput
from cluster.guests import cloud_init
from cluster.guests.cloud_init_documents import Documents
from cluster.guests.cloud_init_origin import NEW, Dns
from cluster.guests.config import parse
from cluster.guests.creation import checked
from cluster.guests.keys import Kind
from cluster.guests.snapshots import kept_volumes
from cluster.node.guests.runtime.cloud_init import kept
from cluster.node.guests.runtime.password_hash import hashed
from tests.guests.examples import KEY, public_key

CARD = "virtio=BC:24:11:00:00:0A,bridge=vmbr0"


FILES = {"user": "user-data", "network": "network-config", "meta": "meta-data"}


def text(part: str, values: dict[str, str], **snippets: bytes) -> str:
    return Documents({"meta": NEW} | values, 100, Dns(), snippets).drive().files[FILES[part]]


def read(part: str, values: dict[str, str]) -> dict[str, object]:
    found = yaml.safe_load(text(part, values))
    assert isinstance(found, dict)
    return found


def test_a_system_gets_its_name_and_who_signs_in() -> None:
    values = {"name": "web.example.org", "ciuser": "alice", "sshkeys": quote(KEY), "ciupgrade": "0"}
    user = read("user", values)
    assert (user["hostname"], user["fqdn"], user["user"]) == ("web", "web.example.org", "alice")
    assert user["ssh_authorized_keys"] == [KEY] and "package_upgrade" not in user
    assert text("user", values).startswith("#cloud-config\n")


def test_the_first_card_asks_for_an_address_where_nobody_says_one() -> None:
    card, _ = read("network", {"net0": CARD})["config"]  # type: ignore[misc]
    assert card["mac_address"] == "bc:24:11:00:00:0a" and card["subnets"] == [{"type": "dhcp4"}]


def test_an_address_of_its_own_comes_with_its_gateway_and_name_servers() -> None:
    said = {"net0": CARD, "ipconfig0": "ip=192.0.2.10/24,gw=192.0.2.1,ip6=auto", "nameserver": "192.0.2.53"}
    card, names = read("network", said)["config"]  # type: ignore[misc]
    assert card["subnets"] == [
        {"type": "static", "address": "192.0.2.10", "netmask": "255.255.255.0", "gateway": "192.0.2.1"},
        {"type": "ipv6_slaac"},
    ]  # fmt: skip
    assert names == {"type": "nameserver", "address": ["192.0.2.53"]}


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("ipconfig0", "ip=192.0.2.10"), ("ipconfig0", "gw=192.0.2.1"), ("ipconfig0", "ip=dhcp,via=eth0"),
        ("ipconfig0", "ip=2001:db8::1/64"), ("sshkeys", "my key"), ("sshkeys", "-----BEGIN OPENSSH PRIVATE KEY-----"),
        ("cicustom", "user=/etc/shadow"), ("cicustom", "users=local:snippets/a.yaml"),
    ],
)  # fmt: skip
def test_what_a_system_could_make_nothing_of_is_refused_by_its_key(key: str, value: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        checked(Kind.MACHINE, {"net0": CARD, key: value})
    assert list(refused.value.fields) == [key]


def test_an_unusable_stored_address_or_snippet_stops_the_drive_from_being_written() -> None:
    with pytest.raises(InvalidInput, match="Invalid ipconfig0"):
        text("network", {"net0": CARD, "ipconfig0": "ip=192.0.2.10"})
    with pytest.raises(InvalidInput, match="Invalid cicustom"):
        cloud_init.own_documents({"cicustom": "user=/etc/shadow"})


def test_values_that_an_earlier_release_stored_do_not_stop_the_drive_from_being_written() -> None:
    stored = {"net0": CARD, "ipconfig0": "dhcp", "sshkeys": quote(KEY[:60])}
    assert read("user", stored)["ssh_authorized_keys"] == [KEY[:60]]


@pytest.mark.parametrize(
    "given",
    [f"\ufeff{KEY}\r\n", KEY.replace(" ", "\t"), f"\n  {KEY}\n\n", quote(f"\ufeff{KEY}\r\n")],
    ids=["bom", "tabs", "blank lines", "encoded bom"],
)
def test_ssh_keys_reach_the_guest_however_they_were_saved(given: str) -> None:
    assert read("user", checked(Kind.MACHINE, {"sshkeys": given}))["ssh_authorized_keys"] == [KEY]


def test_encoded_ssh_keys_are_stored_as_they_were_sent() -> None:
    sent = {"sshkeys": quote(f'# laptop\nfrom="192.0.2.1",no-pty {KEY}', safe="")}
    assert checked(Kind.MACHINE, sent) == sent


def test_a_truncated_ssh_key_is_refused_naming_its_line() -> None:
    others = (rsa.generate_private_key(65537, 2048), ec.generate_private_key(ec.SECP256R1()))
    for key in (KEY.rpartition(" ")[0], *map(public_key, others)):
        assert checked(Kind.MACHINE, {"sshkeys": f"{KEY}\n{key}"})
        for length in range(1, len(key.rstrip("="))):
            with pytest.raises(InvalidInput) as refused:
                checked(Kind.MACHINE, {"sshkeys": f"{KEY}\n{key[:length]}"})
            assert "line 2" in refused.value.fields["sshkeys"]


@pytest.mark.parametrize("password", ["$y$j9T$c2FsdA$" + "h" * 43, "$2b$12$" + "h" * 53], ids=["yescrypt", "bcrypt"])
def test_a_newer_password_hash_is_passed_on_as_a_hash(password: str) -> None:
    assert hashed(password) == password
    user = read("user", {"ciuser": "alice", "cipassword": password})
    assert user["user"] == {"name": "alice", "hashed_passwd": password, "lock_passwd": False}
    assert "password" not in user


def test_another_setting_makes_it_another_first_start() -> None:
    before, same, after = (read("meta", {"name": name}) for name in ("web", "web", "db"))
    assert before == same and before != after


def test_a_document_of_one_s_own_takes_the_place_of_the_made_one() -> None:
    assert text("user", {"name": "web"}, user=b"#cloud-config\nhostname: mine\n") == "#cloud-config\nhostname: mine\n"
    assert text("meta", {}, user=b"one") != text("meta", {}, user=b"two")


@pytest.mark.parametrize("word", ["007", "no", "a: b", "a #b", "*x", "'ü\"", "a\x85b\u2028c", "a " * 50 + "b"])
def test_text_that_yaml_would_misread_reaches_the_guest_unchanged(word: str) -> None:
    user = read("user", {"ciuser": word, "cipassword": word})
    assert (user["user"], user["password"]) == (word, word)


def test_disks_on_a_storage_that_is_called_cloudinit_are_kept_in_snapshots_and_the_disc_is_not() -> None:
    config = parse(b"ide2: cloudinit:100/vm-100-cloudinit.raw,media=cdrom\nscsi0: cloudinit:100/vm-100-disk-0.qcow2\n")
    assert [key for key, _ in kept_volumes(config, config.main)] == ["scsi0"]


@pytest.mark.parametrize("password", ["x" * 600, "ä" * 256, "a\0b", "\ud800"], ids=["long", "wide", "NUL", "surrogate"])
def test_a_password_that_cannot_be_hashed_is_invalid_input(password: str) -> None:
    with pytest.raises(InvalidInput) as of_machine:
        kept({"cipassword": password})
    with pytest.raises(InvalidInput) as of_container:
        hashed(password)
    assert [*of_machine.value.fields, *of_container.value.fields] == ["cipassword", "password"]


def test_the_longest_password_is_hashed() -> None:
    assert hashed("x" * 511).startswith("$6$")
