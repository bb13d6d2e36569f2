"""Reading and writing `user.cfg` as Proxmox VE has it."""

from __future__ import annotations

import codecs
import string

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.access import user_cfg
from cluster.access.privileges import BUILT_IN, PRIVILEGES
from cluster.access.user_cfg import Group, Pool, Token, User, UserConfig, parse, render
from tests.cast import ALICE, BOB

REAL = b"""\
user:alice@pve:1:0:Alice:Liddell:alice@example.org:curious%3A 50%25:x!yubico:
token:alice@pve!deploy:0:1::
token:alice@pve!monitor:1893456000:0:for the exporter:
user:bob@pam:0:1700000000::::::
user:root@pam:1:0:::root@example.org:::

group:admins:alice@pve,bob@pam:the%C3%A9:

pool:web:two guests:100,101:local:

role:Reader:Sys.Audit,VM.Audit:

acl:1:/:@admins:Administrator:
acl:0:/nodes:alice@pve,bob@pam:PVEAuditor,Reader:
acl:1:/vms:alice@pve!deploy,bob@pam:PVEVMUser:
acl:1:/vms/100:bob@pam:NoAccess:
acl:1:/vms-old:bob@pam:Reader:
"""


def test_a_real_file_means_what_it_says() -> None:
    config = parse(REAL)
    alice = config.users["alice@pve"]
    assert (alice.firstname, alice.comment, alice.keys) == ("Alice", "curious: 50%", "x!yubico")
    assert alice.tokens["monitor"] == Token(1893456000, False, "for the exporter")
    assert config.users["bob@pam"] == User(False, 1700000000)
    assert config.groups["admins"] == Group({"alice@pve", "bob@pam"}, "theé")
    assert config.pools["web"] == Pool("two guests", ("100", "101"), ("local",))
    assert config.roles == {"Reader": frozenset({"Sys.Audit", "VM.Audit"})}
    assert config.lists["/nodes"]["bob@pam"] == {"PVEAuditor": False, "Reader": False}
    assert config.unknown == [] and config.notes == []


def test_a_real_file_is_written_as_it_was_read() -> None:
    assert render(parse(REAL)) == REAL


def test_one_change_changes_one_line() -> None:
    config = parse(REAL)
    config.users["bob@pam"].email = "bob+vm@example.org"
    assert render(config) == REAL.replace(
        b"bob@pam:0:1700000000::::::", b"bob@pam:0:1700000000:::bob+vm@example.org:::"
    )


SAVED = REAL.decode()
MANGLED = "# people\n\n" + SAVED.replace("\n\n", "\n# and now:\n \n").replace("acl:", "  ACL : ").replace(
    "\nuser", "\n\tUser"
)


@pytest.mark.parametrize(
    "saved",
    [
        codecs.BOM_UTF8 + REAL,
        codecs.BOM_UTF8 + REAL.replace(b"\n\n", b"\n" + codecs.BOM_UTF8, 1),
        SAVED.encode("utf-16"),
        SAVED.encode("utf-16-be"),
        REAL.replace(b"\n", b"\r\n"),
        REAL.replace(b"\n", b"\r"),
        REAL.replace(b":\n", b" : \t\n"),
        REAL.removesuffix(b":\n"),
        MANGLED.encode(),
    ],
    ids=["mark", "joined", "utf-16", "utf-16-be", "crlf", "cr", "blanks", "last colon", "comments, rows and case"],
)
def test_a_file_means_the_same_however_people_saved_it(saved: bytes) -> None:
    config = parse(saved)
    assert [line for line in config.unknown if not line.startswith("#")] == []
    config.unknown.clear()
    assert config == parse(REAL)


def test_a_file_in_a_legacy_code_page_means_the_same() -> None:
    """Proxmox VE itself writes names so; free text it escapes."""
    data = "user:alice@pve:1:0:M\xfcller:::::\nuser:m\xfcller@pve:1:0::::::\nacl:1:/:m\xfcller@pve:PVEAdmin:\n"
    config = parse(data.encode("latin-1"))
    assert config == parse(data.encode()) and config.notes == []
    assert config.users["alice@pve"].firstname == "Müller" and "müller@pve" in config.lists["/"]


def test_a_byte_of_no_known_letter_costs_only_itself() -> None:
    config = parse(b"user:alice@pve:1:0:M\x81ller:::::\nuser:bob@pve:1:0:M%FCller:::::\n")
    assert {user.firstname for user in config.users.values()} == {"M\N{REPLACEMENT CHARACTER}ller", ""}
    assert parse(render(config)) == config


HEAD = b"user:alice@pve:1:0::::::\nuser:bob@pve:1:0::::::\ntoken:bob@pve!ci:0:1::\n"


@pytest.mark.parametrize(
    ("line", "lists"),
    [
        ("acl:1:vms/100:bob@pve:NoAccess:", {"/vms/100": {BOB: {"NoAccess": True}}}),
        ("acl:1://vms//100/:bob@pve:NoAccess:", {"/vms/100": {BOB: {"NoAccess": True}}}),
        ("acl:1:/vms:carol,bob@pve:NoAccess:", {"/vms": {BOB: {"NoAccess": True}}}),
        ("acl : 1 : /vms : bob@pve : NoAccess :", {"/vms": {BOB: {"NoAccess": True}}}),
        ("acl:1:/vms:bob@pve @staff;@x:NoAccess", {"/vms": dict.fromkeys([BOB, "@staff", "@x"], {"NoAccess": True})}),
        ("acl::/vms:bob@pve:NoAccess:", {"/vms": {BOB: {"NoAccess": False}}}),
        ("acl:0:/vms:bob@pve:NoAccess:", {"/vms": {BOB: {"NoAccess": False}}}),
        ("acl:yes:/vms:bob@pve:NoAccess:", {"/vms": {BOB: {"NoAccess": True}}}),
        ("acl:1:/vms:bob@pve:Gone,NoAccess:", {"/vms": {BOB: {"NoAccess": True}}}),
        ("acl:1:/vms:bob@pve!ci,bob@pve!gone:NoAccess:", {"/vms": {f"{BOB}!ci": {"NoAccess": True}}}),
        ("acl:1:/vms:bob@pve:NoAccess:more:", {"/vms": {BOB: {"NoAccess": True}}}),
        ("acl:1:/v ms:bob@pve:NoAccess:", {}),
        ("acl:1::bob@pve:NoAccess:", {}),
    ],
)  # fmt: skip
def test_a_right_is_read_as_proxmox_ve_reads_it(line: str, lists: user_cfg.Lists) -> None:
    assert parse(HEAD + line.encode()).lists == lists


def test_flags_are_off_when_empty_or_0_and_on_otherwise() -> None:
    lines = [f"user:u{flag}@pve:{flag}:\ntoken:u{flag}@pve!ci::{flag}:\n" for flag in ("", "0", "1", "2", "yes")]
    users = [user for name, user in parse("".join(lines).encode()).users.items() if name != "root@pam"]
    assert [(user.enabled, user.tokens["ci"].privsep) for user in users] == [(flag, flag) for flag in (0, 0, 1, 1, 1)]


def test_what_was_given_to_a_former_role_or_token_does_not_come_back_to_life() -> None:
    """Nor does it hide what is inherited from above."""
    rights = b"acl:1:/vms:alice@pve:PVEVMUser:\nacl:1:/vms/100:alice@pve:Gone:\nacl:1:/:bob@pve!gone:PVEAdmin:\n"
    config = parse(HEAD + b"token:carol@pve!ci:0:0::\n" + rights)
    assert config.lists == {"/vms": {ALICE: {"PVEVMUser": True}}}
    assert [note.line for note in config.notes] == [4, 6, 7]
    config.roles["Gone"] = frozenset({"VM.Allocate"})
    config.users[BOB].tokens["gone"] = Token()
    config.users["carol@pve"] = User()
    again = parse(render(config))
    assert again.lists == {"/vms": {ALICE: {"PVEVMUser": True}}} and again.users["carol@pve"].tokens == {}


def test_a_guest_is_in_the_first_pool_that_names_it() -> None:
    config = parse(b"pool:web::100,0101,x:local:\npool:mail::101,102:local,1:\npool:web:later:103::\n")
    assert config.pools == {
        "web": Pool("later", ("100", "101", "103"), ("local",)),
        "mail": Pool("", ("102",), ("local",)),
    }


def test_what_is_not_understood_survives_and_means_nothing() -> None:
    strange = b"vgroup:x:y:\nuser:no-realm:1:0:::::\nuser:bob@pve:1:soon::::::\nuser:alice@pve:1:0::::::later:\n# why\n"
    config = parse(strange)
    assert sorted(config.users) == ["alice@pve", "root@pam"]
    written = render(config)
    for line in strange.splitlines():
        assert line in written.splitlines()
    assert render(parse(written)) == written
    assert [str(note) for note in config.notes] == [
        f"Line {line} has the unknown entry '{name}', which is ignored."
        for line, name in [(1, "vgroup"), (2, "no-realm"), (3, "soon")]
    ]


def test_root_is_always_there_and_enabled_and_its_lists_are_not_written() -> None:
    assert parse(b"").users["root@pam"].enabled
    config = parse(b"user:root@pam:0:5:::::\nacl:1:/:root@pam:NoAccess:\n")
    assert config.users["root@pam"].enabled and config.users["root@pam"].expire_s == 0
    assert b"acl:" not in render(config)


def test_built_in_roles_cannot_be_redefined_by_a_file() -> None:
    assert parse(b"role:NoAccess:Sys.Modify:\n").role("NoAccess") == frozenset()


def test_there_are_47_privileges_and_the_roles_of_the_reference() -> None:
    assert len(PRIVILEGES) == 47
    sizes = {name: len(BUILT_IN[name]) for name in ("Administrator", "PVEAdmin", "PVEVMAdmin", "PVEAuditor")}
    assert sizes == {"Administrator": 47, "PVEAdmin": 40, "PVEVMAdmin": 23, "PVEAuditor": 7}
    assert all(privileges <= PRIVILEGES for privileges in BUILT_IN.values())
    assert len(BUILT_IN) == 17


WORDS = st.text(string.ascii_letters + string.digits, min_size=1, max_size=8)
TEXTS = st.text(st.characters(exclude_categories=["Cs"]), max_size=20).map(lambda text: text.strip(" "))
USERS = st.builds("{}@pve".format, WORDS)
TIMES = st.integers(0, 2**40)
TOKENS = st.builds(Token, TIMES, st.booleans(), TEXTS)
TOKEN_NAMES = st.builds("t{}".format, WORDS)
ROLES = st.frozensets(st.sampled_from(sorted(PRIVILEGES)), max_size=4)


@st.composite
def configs(draw: st.DrawFn) -> UserConfig:
    user = st.builds(
        User, st.booleans(), TIMES, TEXTS, TEXTS, TEXTS, TEXTS, TEXTS, st.dictionaries(TOKEN_NAMES, TOKENS, max_size=2)
    )
    users = draw(st.dictionaries(USERS, user, max_size=4)) | {"root@pam": User()}
    groups = draw(st.dictionaries(WORDS, st.builds(Group, st.sets(st.sampled_from(sorted(users)), max_size=3), TEXTS)))
    subjects = [*(set(users) - {"root@pam"}), *("@" + name for name in groups)]
    roles = draw(st.dictionaries(WORDS.filter(lambda name: name not in BUILT_IN), ROLES, max_size=2))
    entries = st.dictionaries(
        st.sampled_from(subjects or ["@none"]),
        st.dictionaries(st.sampled_from(["PVEAdmin", "NoAccess", *roles]), st.booleans(), min_size=1),
        min_size=1,
    )
    lists = draw(st.dictionaries(st.sampled_from(["/", "/nodes", "/vms/100"]), entries))
    comments = draw(st.dictionaries(WORDS, TEXTS, max_size=2))
    pools = {name: Pool(text, (str(100 + at),), ("local",)) for at, (name, text) in enumerate(comments.items())}
    return UserConfig(users, groups, pools, roles, lists)


@given(configs())
def test_what_is_written_is_read_again(config: UserConfig) -> None:
    assert parse(render(config)) == config


@given(st.binary(max_size=300))
def test_any_bytes_are_read_and_come_to_rest(data: bytes) -> None:
    written = render(parse(data))
    assert render(parse(written)) == written


def test_lists_are_told_by_their_kind() -> None:
    assert [user_cfg.kind_of(each) for each in ("@a", "b@pve", "b@pve!t")] == ["group", "user", "token"]
