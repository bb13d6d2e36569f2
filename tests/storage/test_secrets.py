"""Ceph keys and monitor lists as people paste them."""

import pytest

from cluster.errors import InvalidInput
from cluster.formats.ceph_monitors import mon_host
from cluster.storage.definition import storages
from cluster.storage.secrets import KEYRING, stored_form, with_secrets
from tests.storage.examples import KEY, OTHER

OWN = f'[client.quire]\n\tkey = {KEY}\n\tcaps mon = "profile rbd"\n'


@pytest.mark.parametrize(
    "pasted",
    [
        KEY,
        f" {KEY}\r\n",
        OWN,
        OWN.replace("\n", "\r\n"),
        OWN.replace("\n", " "),
        f"\ufeff{OWN}",
        f"exported keyring for client.quire\n{OWN}",
        f"[client.admin]\nkey={OTHER}\n{OWN}",
        f"[client.quire]\n# key = {OTHER}\nkey = {KEY}",
    ],
)
@pytest.mark.parametrize("user", ["quire", "client.quire"])
def test_only_the_users_key_is_stored(pasted, user):
    assert stored_form("rbd", KEYRING, pasted, {"username": user}) == f"[client.quire]\n\tkey = {KEY}\n".encode()


@pytest.mark.parametrize("pasted", ["secret", KEY[:20], f"[client.admin]\nkey = {KEY}", "/etc/ceph/keyring"])
def test_anything_else_is_refused_without_being_repeated(pasted):
    with pytest.raises(InvalidInput) as refusal:
        stored_form("rbd", KEYRING, pasted, {"username": "quire"})
    assert "ceph auth get client.quire" in refusal.value.fields[KEYRING] and pasted not in str(vars(refusal.value))


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("10.0.0.1 10.0.0.2;10.0.0.3, 10.0.0.1", "10.0.0.1,10.0.0.2,10.0.0.3"),
        ("[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] mon-b.example.org:6789", "10.0.0.1:3300,mon-b.example.org:6789"),
        ("fd00::1,[fd00::2]:6789", "[fd00::1],[fd00::2]:6789"),
    ],
)
def test_monitors(typed, expected):
    assert mon_host(typed) == expected


@pytest.mark.parametrize("typed", ["", "10.0.0.256", "10.0.0.1:99999", "a=b", "10.0.0.0/24"])
def test_invalid_monitors(typed):
    with pytest.raises(ValueError, match=r".*"):
        mon_host(typed)


@pytest.mark.parametrize(("encoding", "line_end"), [("utf-8", "\r"), ("utf-16", "\r\n")])
def test_files_that_were_copied_from_another_system_are_read(encoding, line_end):
    texts = {"ceph.conf": "[global]\nmon_host = 192.0.2.1\nfsid = 1\n", "priv/ceph/vms.keyring": OWN}
    files = {path: text.replace("\n", line_end).encode(encoding) for path, text in texts.items()}
    found = with_secrets(storages(b"rbd: vms\n\tusername quire\n")[1], files.get, "").properties
    assert (found[KEYRING], found["monhost"]) == (KEY, "192.0.2.1")


def test_each_secret_has_the_file_and_the_form_of_proxmox_ve():
    for kind, settings, key, value, path, text in (
        ("cifs", "", "password", " a=b", "priv/storage/nas.pw", "password= a=b\n"),
        ("cephfs", "", KEYRING, KEY, "priv/ceph/nas.secret", f"{KEY}\n"),
        ("dir", "\trestic-repository /r\n", "password", "password=a", "priv/storage/nas.pw", "password=a\n"),
        ("dir", "\trestic-repository /r\n", "secret-key", "k", "priv/storage/nas.key", "k\n"),
    ):
        assert stored_form(kind, key, value, {}) == text.encode()
        storage = storages(f"{kind}: nas\n{settings}".encode())[1]
        assert with_secrets(storage, {path: text.encode()}.get, "").properties[key] == value
    with pytest.raises(InvalidInput):
        stored_form("cifs", "password", "a\nusername=b", {})
