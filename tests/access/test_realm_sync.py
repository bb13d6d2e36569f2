"""What a directory's people and groups become in user.cfg, by what was asked for."""

from __future__ import annotations

import pytest

from cluster.access import edits, realm_sync
from cluster.access.realm_sync import Entries, SyncOptions
from cluster.access.user_cfg import Token, User, UserConfig
from cluster.errors import InvalidInput

ALICE, BOB, CAROL = "alice@office", "bob@office", "carol@office"
FOUND = Entries({ALICE: {"firstname": "Alice", "email": "a@office.test"}, BOB: {}}, {"staff-office": {ALICE, CAROL}})


def config() -> UserConfig:
    """Alice and Carol were there before, and somebody of another realm."""
    made = UserConfig()
    edits.add_user(made, ALICE, User(enabled=False, email="old@office.test", comment="mine", keys="x"), [])
    edits.add_user(made, CAROL, User(), [])
    edits.add_user(made, "dave@pve", User(), [])
    edits.add_group(made, "old-office", "")
    edits.add_group(made, "others", "")
    edits.add_token(made, ALICE, "ci", Token())
    for subject in (CAROL, "@old-office", "@others", "dave@pve"):
        edits.grant(made, "/vms", [subject], ["PVEAuditor"], True)
    return made


def synced(**wanted: object) -> UserConfig:
    made = config()
    realm_sync.apply(made, "office", FOUND, SyncOptions(**{"scope": "both", **wanted}))  # type: ignore[arg-type]
    return made


def test_new_people_are_added_and_known_ones_learn_what_the_directory_says() -> None:
    made = synced()
    assert made.users[BOB] == User(enabled=True)
    alice = made.users[ALICE]
    assert (alice.firstname, alice.email, alice.comment, alice.enabled) == ("Alice", "a@office.test", "mine", False)
    assert made.groups["staff-office"].users == {ALICE, CAROL}
    assert made.users.keys() >= {CAROL, "dave@pve"} and "old-office" in made.groups


def test_new_people_may_be_disabled_at_first() -> None:
    assert not synced(enable_new=False).users[BOB].enabled


def test_who_vanished_is_removed_with_rights_if_that_is_wanted_and_nobody_else() -> None:
    made = synced(remove=frozenset({"entry"}))
    assert CAROL not in made.users and "old-office" not in made.groups
    assert made.groups["staff-office"].users == {ALICE}
    assert made.lists["/vms"].keys() == {"@others", "dave@pve"}


def test_of_who_vanished_only_the_rights_may_go() -> None:
    made = synced(remove=frozenset({"acl"}))
    assert CAROL in made.users and "old-office" in made.groups
    assert made.lists["/vms"].keys() == {"@others", "dave@pve"}


def test_properties_the_directory_does_not_say_go_but_not_tokens_nor_whether_one_is_enabled() -> None:
    alice = synced(remove=frozenset({"properties"})).users[ALICE]
    assert (alice.comment, alice.keys, alice.firstname) == ("", "", "Alice")
    assert "ci" in alice.tokens and not alice.enabled


@pytest.mark.parametrize(
    ("scope", "has_bob", "has_staff"), [("users", True, False), ("groups", False, True), ("both", True, True)]
)
def test_only_what_is_in_scope_changes(scope: str, has_bob: bool, has_staff: bool) -> None:
    made = synced(scope=scope, remove=frozenset({"entry"}))
    assert (BOB in made.users, "staff-office" in made.groups) == (has_bob, has_staff)
    assert (CAROL in made.users, "old-office" in made.groups) == (not has_bob, not has_staff)


def test_a_directory_that_names_nobody_removes_nobody() -> None:
    made = config()
    with pytest.raises(InvalidInput, match="returned no users"):
        realm_sync.apply(made, "office", Entries({}, {}), SyncOptions("both", frozenset({"entry"})))
    realm_sync.apply(made, "office", Entries({}, {}), SyncOptions("both"))
    assert made == config()


def test_each_change_is_a_line_and_what_stays_is_none() -> None:
    made = config()
    lines = realm_sync.apply(made, "office", FOUND, SyncOptions("both", frozenset({"entry"})))
    assert [line.partition(" ")[0] for line in lines] == ["remove", "update", "add", "remove", "add"]
    assert realm_sync.apply(made, "office", FOUND, SyncOptions("both", frozenset({"entry"}))) == []


@pytest.mark.parametrize(
    ("given", "defaults", "wanted"),
    [
        ({"scope": "users"}, "", SyncOptions("users")),
        ({}, "scope=both,enable-new=0", SyncOptions("both", enable_new=False)),
        ({"scope": "groups", "enable-new": "1"}, "scope=both,enable-new=0", SyncOptions("groups")),
        ({"scope": "both", "remove-vanished": "acl;entry"}, "", SyncOptions("both", frozenset({"acl", "entry"}))),
        ({"scope": "both", "remove-vanished": "none"}, "remove-vanished=entry", SyncOptions("both")),
        (
            {"scope": "both", "full": "1", "purge": "1"},
            "",
            SyncOptions("both", frozenset({"acl", "entry", "properties"})),
        ),
        ({}, "scope=users,full=1,purge=0", SyncOptions("users", frozenset({"entry", "properties"}))),
    ],
)
def test_what_is_not_said_is_as_the_realm_has_it(given: dict[str, str], defaults: str, wanted: SyncOptions) -> None:
    assert realm_sync.read_options(given, defaults) == wanted


@pytest.mark.parametrize("given", [{}, {"scope": "all"}, {"scope": "both", "remove-vanished": "everything"}])
def test_what_to_take_over_has_to_be_said(given: dict[str, str]) -> None:
    with pytest.raises(InvalidInput):
        realm_sync.read_options(given, "")


def test_expiry_and_enabling_come_from_the_directory_and_invalid_values_are_ignored():
    made, values = config(), {"expire": "77", "enable": "0", "comment": "a\nb", "lastname": "B"}
    realm_sync.apply(made, "office", Entries({BOB: values}, {}), SyncOptions("users"))
    assert made.users[BOB] == User(enabled=False, expire_s=77, lastname="B")


def test_only_the_realms_removed_users_lose_their_credentials():
    for scope, remove, expected in ("users", "entry", [CAROL]), ("groups", "entry", []), ("both", "acl", []):
        assert realm_sync.vanished(config(), "office", FOUND, SyncOptions(scope, frozenset({remove}))) == expected
