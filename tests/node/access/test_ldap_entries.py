"""Sign-in and realm sync against ldap3's directory in memory, which opens no socket."""

import ssl
from functools import partial

import ldap3
import pytest

from cluster.access.distinguished_names import first_value
from cluster.node.access import ldap, ldap_reader
from cluster.node.access.ldap_reader import Reader

REALM = {"base_dn": "dc=x", "user_attr": "uid", "bind_dn": "cn=reader,dc=x"}
SECRET = b"reads\n"
ENTRIES = {
    "cn=reader,dc=x": {"objectClass": "account", "userPassword": "reads", "uid": "reader"},
    "cn=Ann,dc=x": {"objectClass": "person", "uid": "ann", "userPassword": "a", "mail": "ann@x.test", "l": "Oslo"},
    "cn=Ben,dc=x": {"objectClass": "posixaccount", "uid": "ben", "userPassword": "b", "sAMAccountName": "benny"},
    "cn=One,ou=twins,dc=x": {"objectClass": "account", "uid": "twin", "userPassword": "t"},
    "cn=Two,ou=twins,dc=x": {"objectClass": "account", "uid": "twin", "userPassword": "t"},
    "cn=staff,ou=teams,dc=x": {"objectClass": "groupOfNames", "member": ["CN=ann,dc=x", "cn=Gone,dc=x"], "o": "crew"},
    "cn=ops,dc=x": {"objectClass": "group", "uniqueMember": "cn=Ann,dc=x", "memberUid": "ben"},
    "cn=two words,dc=x": {"objectClass": "group", "memberUid": "ben"},
}


@pytest.fixture
def directory(monkeypatch):
    server, connection = ldap3.Server("ldap.invalid"), partial(ldap3.Connection, client_strategy=ldap3.MOCK_SYNC)
    for name, attributes in ENTRIES.items():
        connection(server).strategy.add_entry(name, attributes)
    monkeypatch.setattr(ldap3, "Connection", connection)
    monkeypatch.setattr(ldap, "servers", lambda settings, authorities: [server])


def test_a_user_signs_in_as_the_only_entry_that_matches(directory):
    for name, password, more, expected in (
        ("ann", "a", "", True), ("ann", "b", "", False), ("twin", "t", "", False), ("nobody", "a", "", False),
        ("ann", "a", "l=Oslo", True), ("ann", "a", "(l=Oslo)", True), ("ben", "b", "l=Oslo", False),
    ):  # fmt: skip
        assert ldap.is_right(REALM | {"filter": more}, "ldap", SECRET, name, password) == expected, (name, more)


def test_a_sync_reads_users_their_attributes_and_three_kinds_of_membership(directory):
    reader = Reader("corp", "ldap", REALM | {"sync_attributes": "email=mail, comment=l, other=uid"})
    found = reader.read(SECRET, None)
    assert found.users == {"ann@corp": {"email": "ann@x.test", "comment": "Oslo"}, "ben@corp": {}}
    assert found.groups == {"staff-corp": {"ann@corp"}, "ops-corp": {"ann@corp", "ben@corp"}}
    assert reader.skipped == ["two words-corp"]


def test_a_sync_follows_the_realms_filters_and_its_type(directory):
    settings = REALM | {"filter": "l=Oslo", "group_dn": "ou=teams,dc=x", "group_name_attr": "o"}
    found = Reader("corp", "ldap", settings).read(SECRET, None)
    assert (list(found.users), found.groups) == (["ann@corp"], {"crew-corp": {"ann@corp"}})
    found = Reader("corp", "ad", REALM | {"user_attr": "", "group_filter": "(cn=ops)"}).read(SECRET, None)
    assert (list(found.users), list(found.groups)) == (["benny@corp"], ["ops-corp"])


@pytest.mark.parametrize(
    ("member", "expected"),
    [
        ("CN=Ann  Lee,dc=x", {"wide@corp"}), ("cn=ann  lee, dc=x", {"wide@corp"}), ("CN=Ann Lee,dc=x", {"ann@corp"}),
        ("CN=Ann   Lee,dc=x", set()), ("cn=Weiß,dc=x", {"sharp@corp"}), ("cn=Weiss,dc=x", {"plain@corp"}),
        ("CN=WEISS,dc=x", set()), ("cn=Groß,dc=x", set()),
    ],
)  # fmt: skip
def test_a_member_is_never_taken_for_a_user_with_a_similar_dn(directory, monkeypatch, member, expected):
    """The directory in memory cannot hold such entries."""
    people = {"CN=Ann  Lee": "wide", "CN=Ann Lee": "ann", "cn=Weiß": "sharp", "cn=Weiss": "plain"}
    people |= {"cn=Groß": "not:valid", "cn=Gross": "gross"}
    results = [[(f"{dn},dc=x", {"uid": [uid]}) for dn, uid in people.items()], [("cn=a,dc=x", {"member": [member]})]]
    monkeypatch.setattr(ldap_reader, "_entries", lambda *_: results.pop(0))
    assert Reader("corp", "ldap", REALM).read(SECRET, None).groups == {"a-corp": expected}


def test_only_spaces_that_are_not_escaped_or_quoted_are_stripped_from_a_groups_name():
    for value, expected in (
        (" a b ", "a b"), (r"\20a", " a"), (r"a\20", "a "), (r"\ a\  ", " a "), (r"a\\ ", "a\\"), (' " a" ', " a"),
        ("\xa0a\t", "\xa0a\t"),
    ):  # fmt: skip
        assert first_value(f"cn={value},dc=x") == expected


def test_active_directory_adds_the_domain_only_to_a_plain_name():
    assert [ldap.principal(name, "x.test") for name in ("ann", "ann@y.test")] == ["ann@x.test", "ann@y.test"]


def test_certificates_are_verified_unless_the_realm_turns_that_off(tmp_path):
    for settings, is_verified in (({}, True), ({"verify": "0"}, False), ({"capath": str(tmp_path)}, True)):
        context = ldap._context(settings, None)
        assert (context.verify_mode == ssl.CERT_REQUIRED, context.check_hostname) == (is_verified, is_verified)
