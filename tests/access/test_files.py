"""The other files of access: hashes and tokens; and the changes to users and rights."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.access import edits, hashes, names, text, user_cfg
from cluster.access.user_cfg import Token, User
from cluster.errors import Conflict, InvalidInput, NotFound
from tests.cast import ALICE, BOB


def test_hashes_of_passwords_keep_their_lines() -> None:
    data = b"alice:$5$abc$def:\nbob:$argon2id$v=19$m=1,t=2,p=3$xyz:\nstrange line\n"
    found = hashes.parse_shadow(data)
    assert found.of == {"alice": "$5$abc$def", "bob": "$argon2id$v=19$m=1,t=2,p=3$xyz"}
    assert hashes.render_shadow(found) == data
    assert "abc" not in repr(found)


def test_hashes_are_found_however_their_file_was_saved() -> None:
    shadow, tokens = "alice:$5$a$b:\nmüller:$5$c$d:\n", "alice@pve!ci 0d9e\nmüller@pve!ci 1d9e\n"
    for saved in ("utf-8-sig", "utf-16", "latin-1"):
        assert hashes.parse_shadow(shadow.encode(saved)).of == {"alice": "$5$a$b", "müller": "$5$c$d"}
        assert hashes.parse_tokens(tokens.encode(saved)).of == {"alice@pve!ci": "0d9e", "müller@pve!ci": "1d9e"}


def test_values_of_tokens_keep_their_lines() -> None:
    data = b"alice@pve!monitor 0d9ec5b7-1c3c-4b2a-9d3a-5f4a3c2b1a00\nnonsense\n"
    found = hashes.parse_tokens(data)
    assert list(found.of) == ["alice@pve!monitor"]
    assert hashes.render_tokens(found) == data
    assert "0d9ec5b7" not in repr(found)


@given(st.text(st.characters(exclude_categories=["Cs"])))
def test_free_text_survives_its_escaping(free: str) -> None:
    escaped = text.encode(free)
    assert text.decode(escaped) == free and ":" not in escaped and escaped.isascii() and escaped.isprintable()


@pytest.mark.parametrize(
    ("name", "is_one"),
    [
        ("alice@pve", True), ("müller@pve", True), ("alice@example.org@office", True), ("auth0|123@cloud", True),
        ("alice", False), ("@pve", False), ("@staff@pve", False), ("al ice@pve", False), ("a:b@pve", False),
        ("a/b@pve", False), ("a!b@pve", False), ("a,b@pve", False), ("a;b@pve", False), ("x" * 70 + "@pve", False),
    ],
)  # fmt: skip
def test_who_can_be_a_user(name: str, is_one: bool) -> None:
    """An address may be a name; what divides lines, lists and tokens may not."""
    assert names.is_user(name) is is_one


@pytest.mark.parametrize(
    ("given_path", "clean"),
    [
        ("/", "/"), ("//", "/"), ("/nodes/", "/nodes"), ("/nodes/alpha", "/nodes/alpha"), ("/vms/100", "/vms/100"),
        ("/access/groups/staff", "/access/groups/staff"), ("/access/realm/pve", "/access/realm/pve"),
        ("/pool/a/b/c", "/pool/a/b/c"), ("/sdn/zones/z", "/sdn/zones/z"), ("/mapping/pci/x", "/mapping/pci/x"),
        ("nodes", None), ("", None), ("/nodes/..", None), ("/nodes/a/b", None), ("/pool/a/b/c/d", None),
        ("/other", None), ("/access/realm/1", None), ("/access/users/x", None), ("/nodes/a b", None),
        ("/nodes/a\n", None), ("/vms/" + "1" * 300, None),
    ],
)  # fmt: skip
def test_paths_rights_can_be_given_on(given_path: str, clean: str | None) -> None:
    if clean is not None:
        assert names.clean_path(given_path) == clean
        return
    with pytest.raises(InvalidInput):
        names.clean_path(given_path)


# --- edits ------------------------------------------------------------------------------------------------------------


def config() -> user_cfg.UserConfig:
    made = user_cfg.parse(b"user:alice@pve:1:0:::::\nuser:bob@pve:1:0:::::\ngroup:staff:alice@pve::\n")
    edits.add_token(made, ALICE, "ci", Token())
    edits.add_role(made, "Mine", ["Sys.Audit"])
    edits.grant(made, "/nodes", [ALICE, "@staff", f"{ALICE}!ci"], ["Mine"], True)
    return made


def test_removing_a_user_leaves_no_trace_of_it() -> None:
    made = config()
    edits.remove_user(made, ALICE)
    assert b"alice" not in user_cfg.render(made)
    assert made.lists == {"/nodes": {"@staff": {"Mine": True}}}


def test_a_user_made_anew_has_nothing_of_the_former_one() -> None:
    made = config()
    edits.remove_user(made, ALICE)
    edits.add_user(made, ALICE, User(), [])
    assert made.groups_of(ALICE) == [] and ALICE not in made.lists["/nodes"]


def test_removing_a_group_or_a_token_takes_its_rights_along() -> None:
    made = config()
    edits.remove_group(made, "staff")
    edits.remove_token(made, ALICE, "ci")
    assert made.lists == {"/nodes": {ALICE: {"Mine": True}}}
    edits.revoke(made, "/nodes", [ALICE], ["Mine"])
    assert made.lists == {}


def test_a_role_in_use_stays() -> None:
    made = config()
    with pytest.raises(Conflict):
        edits.remove_role(made, "Mine")
    edits.revoke(made, "/nodes", [ALICE, "@staff", f"{ALICE}!ci"], ["Mine"])
    edits.remove_role(made, "Mine")
    assert made.roles == {}


def test_groups_are_set_or_added_to() -> None:
    made = config()
    edits.add_group(made, "night", "")
    edits.set_groups(made, ALICE, ["night"], append=True)
    assert made.groups_of(ALICE) == ["night", "staff"]
    edits.set_groups(made, ALICE, ["night"], append=False)
    assert made.groups_of(ALICE) == ["night"]


def test_what_makes_no_sense_is_refused() -> None:
    made = config()
    before = user_cfg.render(made)
    for act in (
        lambda: edits.add_user(made, ALICE, User(), []),
        lambda: edits.add_user(made, "al ice@pve", User(), []),
        lambda: edits.add_user(made, "a:b@pve", User(), []),
        lambda: edits.remove_user(made, "root@pam"),
        lambda: edits.remove_user(made, "charlie@pve"),
        lambda: edits.add_token(made, ALICE, "ci", Token()),
        lambda: edits.add_token(made, ALICE, "1", Token()),
        lambda: edits.remove_token(made, BOB, "ci"),
        lambda: edits.add_group(made, "staff", ""),
        lambda: edits.add_group(made, "a,b", ""),
        lambda: edits.add_role(made, "PVEMine", []),
        lambda: edits.add_role(made, "pvemine", []),
        lambda: edits.add_role(made, "Administrator", []),
        lambda: edits.add_role(made, "Other", ["Sys.Everything"]),
        lambda: edits.change_role(made, "NoAccess", ["Sys.Audit"], append=True),
        lambda: edits.set_groups(made, ALICE, ["gone"], append=True),
        lambda: edits.grant(made, "/", [ALICE], ["Gone"], True),
        lambda: edits.grant(made, "/", ["charlie@pve"], ["Mine"], True),
        lambda: edits.grant(made, "/", ["@gone"], ["Mine"], True),
        lambda: edits.grant(made, "/", [f"{BOB}!ci"], ["Mine"], True),
    ):
        with pytest.raises((InvalidInput, Conflict, NotFound)):
            act()
    assert user_cfg.render(made) == before
