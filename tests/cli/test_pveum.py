"""The tables of `pveum`."""

from tests.cli.scripted import run


def test_realms_are_listed_by_name():
    responses = {"GET /access/domains": [{"realm": each, "type": each} for each in ("pam", "pve", "ldap")]}
    assert run("pveum realm list --noborder --noheader", responses).lines == ["ldap ldap", "pam pam", "pve pve"]


def test_only_the_list_of_one_pool_has_its_members():
    responses = {"GET /pools": [{"poolid": "lab", "members": [{"id": "qemu/100"}]}]}
    assert run("pveum pool list --noborder", responses).lines[0] == "poolid comment"
    header, row = run("pveum pool list --poolid lab --noborder", responses).lines
    assert header == "poolid comment members" and "qemu/100" in row
