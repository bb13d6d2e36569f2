"""`domains.cfg`: realms as they are written, as people save them, and what a realm asks of its users."""

from __future__ import annotations

import codecs

import pytest

from cluster.access import domains
from cluster.access.domains import Demand
from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.formats.sections import Section

REALMS = b"""\
# kept by hand
pam: pam
\tcomment Linux PAM standard authentication

pve: pve
\tcomment built in
\tdefault 1

ldap: office
\tcomment the office
\tbase_dn dc=example,dc=org
\tserver1 10.0.0.5
\tuser_attr uid
\tfrom_the_future yes please
\tsecure
"""


def test_realms_are_read_and_written_as_they_were_but_for_comments() -> None:
    realms = domains.parse(REALMS)
    assert list(realms) == ["pam", "pve", "office"]
    assert realms["office"].is_on("secure") and realms["pve"].is_on("default")
    assert realms["office"].properties["from_the_future"] == "yes please"
    assert domains.render(realms) == REALMS.partition(b"\n")[2]


def test_pam_and_pve_are_there_without_a_file() -> None:
    assert list(domains.parse(b"")) == ["pam", "pve"]


def test_a_realm_is_added_changed_and_removed() -> None:
    realms = domains.parse(REALMS)
    domains.add(realms, "openid", "cloud", {"issuer-url": "https://id.example", "client-id": "quire", "default": "1"})
    assert not realms["pve"].is_on("default") and realms["cloud"].is_on("default")
    domains.change(realms, "office", {"port": "636"}, ("comment",))
    assert realms["office"].properties["port"] == "636" and "comment" not in realms["office"].properties
    domains.remove(realms, "cloud")
    for act in (
        lambda: domains.remove(realms, "cloud"),
        lambda: domains.remove(realms, "pam"),
        lambda: domains.add(realms, "ldap", "office", {}),
        lambda: domains.add(realms, "pam", "other", {}),
        lambda: domains.add(realms, "ldap", "x y", {}),
        lambda: domains.add(realms, "ldap", "third", {"base_dn": "dc=x"}),
        lambda: domains.change(realms, "office", {"issuer-url": "https://id.example"}, ()),
        lambda: domains.change(realms, "office", {"comment": "a\nldap: evil"}, ()),
        lambda: domains.change(realms, "office", {}, ("server1",)),
    ):
        with pytest.raises((InvalidInput, Conflict, NotFound)):
            act()


def test_a_comment_is_text_in_the_list_and_escaped_in_the_file() -> None:
    realms = domains.parse(b"pve: pve\n\tcomment B%C3%BCro%3A 100%25\n")
    assert realms["pve"].properties["comment"] == "Büro: 100%"
    assert b"\tcomment B%C3%BCro%3A 100%25\n" in domains.render(realms)
    assert realms["pve"].properties["comment"] == "Büro: 100%"


OFFICE = """ldap: office
\tcomment Büro
\tserver1 10.0.0.5
\tbase_dn dc=example
\tuser_attr uid
\ttfa type=oath
"""


@pytest.mark.parametrize(
    "saved",
    [
        OFFICE.encode("utf-8-sig"), codecs.BOM_UTF16_LE + OFFICE.encode("utf-16-le"), OFFICE.encode("utf-16-be"),
        OFFICE.encode("latin-1"), OFFICE.replace("\n", "\r\n").encode(), OFFICE.replace("\n", "\r").encode(),
        OFFICE.replace("\t", "  ").encode(), OFFICE.replace("\n", "  \n\n").encode(),
        OFFICE.replace("\ttfa", "# why\n\t# indented\n\ttfa").encode(), f"stray\n\tkey value\n{OFFICE}".encode(),
        OFFICE.replace("ldap", "LDAP").replace("tfa type=oath", "TFA Type=OATH").encode(),
        OFFICE.replace("server1", "Server1").replace("base_dn", "BASE_DN").encode(),
    ],
)  # fmt: skip
def test_realms_are_read_however_an_editor_saved_them(saved: bytes) -> None:
    realm = domains.parse(saved)["office"]
    assert (realm.kind, realm.properties["server1"], realm.properties["base_dn"]) == ("ldap", "10.0.0.5", "dc=example")
    assert domains.demand(realm) == Demand("oath") and realm.properties["comment"] == "Büro"


def test_pam_and_pve_are_what_they_are_whatever_the_file_says() -> None:
    realms = domains.parse(b"ldap: pam\n\tserver1 10.0.0.5\n\nopenid: pve\n\tcomment ours\n")
    assert (realms["pam"].kind, realms["pve"].kind) == ("pam", "pve")


def test_of_two_realms_that_are_to_be_chosen_already_the_first_one_is() -> None:
    realms = domains.parse(b"pve: pve\n\tdefault 1\n\npam: pam\n\tdefault 1\n")
    assert [name for name, realm in realms.items() if realm.is_on("default")] == ["pve"]


@pytest.mark.parametrize(
    ("written", "asked"),
    [
        ("type=oath", Demand("oath")), ("type=oath,step=60,digits=8", Demand("oath", 60, 8)), ("oath", Demand("oath")),
        (" type = OATH , digits = 8 ", Demand("oath", 30, 8)), ("type=yubico,id=1,key=x", Demand("yubico")),
        ("", Demand("")), ("type=oath,step=soon", Demand("")), ("step=30", Demand("")), ("type=oath,oath", Demand("")),
    ],
)  # fmt: skip
def test_what_a_realm_asks_for_is_never_read_as_nothing(written: str, asked: Demand) -> None:
    assert domains.demand(Section("pve", "pve", {"tfa": written})) == asked


@pytest.mark.parametrize("written", ["", "oath2", "type=oath,step=soon", "type=oath,digits=3", "type=oath,step=0"])
def test_a_realm_is_not_told_to_ask_for_what_nobody_can_give(written: str) -> None:
    with pytest.raises(InvalidInput) as caught:
        domains.change(domains.parse(REALMS), "office", {"tfa": written}, ())
    assert "tfa" in caught.value.fields


def test_a_provider_s_realm_asks_for_no_code_of_ours() -> None:
    realms = domains.parse(b"openid: id\n\tissuer-url https://id.test\n\tclient-id x\n\ttfa type=oath\n")
    assert domains.demand(realms["id"]) is None
    with pytest.raises(InvalidInput):
        domains.change(realms, "id", {"tfa": "type=oath"}, ())
    domains.change(realms, "id", {}, ("tfa",))


def test_only_a_case_insensitive_realm_accepts_a_unique_name_in_another_case():
    realms = domains.parse(b"ldap: any\n\tcase-sensitive 0\n\nldap: exact\n\tserver1 a\n")
    users = ["Ann@any", "Bob@any", "BOB@any", "Ann@exact"]
    found = [domains.spelled(realms, users, each) for each in ("ann@any", "bob@any", "ann@exact")]
    assert found == ["Ann@any", "bob@any", "ann@exact"]
