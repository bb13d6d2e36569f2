"""The preview of a restore accounts for every privilege that a user or API token gains."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import product
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cluster.access import user_cfg
from cluster.access.privileges import PRIVILEGES
from cluster.access.user_cfg import UserConfig
from cluster.store_files.restore import gained_privileges, returning_access

BASE = "user:bob@pve:1:0::::::\nrole:See:VM.Audit:\nrole:Use:VM.Console:\n"
ON_VMS, IN_POOL = "acl:1:/vms:bob@pve:See:\n", "pool:lab::100::\n"
BARRED = "acl:1:/pool/lab:bob@pve:NoAccess:\n"
TOKEN = "token:bob@pve!ci:0:1::\nacl:1:/:bob@pve!ci:See:\n"


def parse(text: str) -> UserConfig:
    return user_cfg.parse(text.encode())


def preview(then: str, now: str) -> list[str]:
    return [each["description"] for each in returning_access.returning_access(parse(now), parse(then), ())]


@pytest.mark.parametrize(
    ("both", "then", "now", "expected"),
    [
        (ON_VMS + IN_POOL, "", BARRED, ["VM.Audit on /vms/100 for bob@pve"]),
        (ON_VMS + BARRED, "pool:lab::::\n", IN_POOL, ["VM.Audit on /vms/100 for bob@pve"]),
        (
            f"{ON_VMS}{IN_POOL}acl:1:/pool/lab:@ops:NoAccess:\n",
            "group:ops:::\n",
            "group:ops:bob@pve::\n",
            ["VM.Audit on /vms/100 for bob@pve"],
        ),
        (
            "acl:1:/:bob@pve:See:\n",
            "acl:0:/vms:bob@pve:NoAccess:\n",
            "acl:1:/vms:bob@pve:NoAccess:\n",
            ["VM.Audit on /vms/* for bob@pve"],
        ),
        (
            "acl:1:/storage:bob@pve:See:\npool:lab/a:::nfs:\n",
            "",
            BARRED,
            ["VM.Audit on /storage/nfs for bob@pve"],
        ),
        (ON_VMS + IN_POOL + TOKEN, "", BARRED, ["VM.Audit on /vms/100 for bob@pve and bob@pve!ci"]),
        (ON_VMS + IN_POOL + TOKEN, "", BARRED.replace("@pve", "@pve!ci"), ["VM.Audit on /vms/100 for bob@pve!ci"]),
        (IN_POOL + TOKEN, ON_VMS, "", ["Role See on /vms for bob@pve"]),
        (
            f"{IN_POOL}acl:1:/pool/lab:bob@pve:Use:\nacl:1:/:bob@pve:NoAccess:\n",
            ON_VMS,
            "",
            ["Role See on /vms for bob@pve", "VM.Console on /vms/100 for bob@pve"],
        ),
    ],
)
def test_privileges_that_a_restore_uncovers_are_named(both: str, then: str, now: str, expected: list[str]) -> None:
    assert preview(BASE + both + then, BASE + both + now) == expected


def test_the_preview_of_many_gains_is_bounded() -> None:
    users = [f"u{number:03}@pve" for number in range(200)]
    then = BASE + "".join(f"user:{name}:1:0::::::\n" for name in users)
    then += f"group:all:{','.join(users)}::\npool:lab::{','.join(map(str, range(100, 400)))}::\nacl:1:/vms:@all:See:\n"
    (row,) = preview(then, then + "acl:1:/pool/lab:@all:NoAccess:\n")
    assert "/vms/104 and 295 more for u000@pve" in row and row.endswith("u009@pve and 190 more")
    rows = preview(then, then + "".join(f"acl:1:/vms/{100 + at}:{name}:NoAccess:\n" for at, name in enumerate(users)))
    assert len(rows) == 51 and rows[-1].startswith("More privileges for u050@pve") and rows[-1].endswith("140 more")


# --- against an oracle that shares no code with `Permissions` ---------------------------------------------------------

USERS, TOKENS = ("ann@pve", "bob@pve"), ("bob@pve!ci", "root@pam!ci")
POOLS, MEMBERS = ("a", "a/b", "c"), ("/vms/100", "/vms/101", "/storage/nfs")
ACL_PATHS = ("/", "/vms", "/storage", "/pool", *MEMBERS, *(f"/pool/{each}" for each in POOLS))
PATHS = (*ACL_PATHS, *(f"{each.rstrip('/')}/other" for each in ACL_PATHS))
ACLS = [
    f"acl:{propagate}:{path}:{subject}:{role}:"
    for path, subject, role, propagate in product(
        ACL_PATHS, (*USERS, *TOKENS, "@g", "@h"), ("NoAccess", "NoAccess", "One", "Two"), (1, 0)
    )
]
FACTS = [
    *(f"user:{name}:1:0::::::" for name in USERS),
    *(f"token:{name}:0:{privsep}::" for name in TOKENS for privsep in (0, 1)),
    *(f"group:{group}:{name}::" for group in "gh" for name in USERS),
    *(f"pool:{pool}::{members}:" for pool in POOLS for members in ("100:", "101:", ":nfs")),
    *(f"role:{role}:{each}:" for role in ("One", "Two") for each in ("VM.Audit", "VM.Console", "VM.Clone")),
]


@st.composite
def pairs(draw: st.DrawFn) -> tuple[str, str]:
    """Mostly equal files: between unrelated ones, a row of a role would explain nearly every gain."""
    random = draw(st.randoms(use_true_random=True))
    lines = [each for each in FACTS if random.random() < (0.95 if each.startswith("user") else 0.5)]
    lines += random.sample(ACLS, random.randint(2, 25))
    rate = random.choice((0.05, 0.15, 0.3))
    then, now = ("\n".join(each for each in lines if random.random() > rate) for _ in range(2))
    header = "user:root@pam:1:0::::::\nrole:One::\nrole:Two::\n"
    return header + then, header + now


def is_within(path: str, top: str) -> bool:
    return f"{path}/".startswith(f"{top.rstrip('/')}/")


def entries_on(config: UserConfig, name: str, path: str) -> list[tuple[str, str, str]]:
    """Path, subject and role of the nearest entries that apply."""
    for level in sorted((each for each in config.lists if is_within(path, each)), key=len, reverse=True):
        for subjects in ([name], [f"@{each}" for each in config.groups_of(name)]):
            roles = ((who, *each) for who in subjects for each in config.lists[level].get(who, {}).items())
            if found := [(level, who, role) for who, role, propagates in roles if propagates or level == path]:
                return found
    return []


def pools_of(config: UserConfig, path: str) -> list[str]:
    member = path.rpartition("/")[2]
    return [name for name, pool in config.pools.items() if member in (*pool.guests, *pool.storages)]


def sources(config: UserConfig, name: str, path: str) -> list[tuple[str, str, str]]:
    starts = (path, *(f"/pool/{pool}" for pool in pools_of(config, path)))
    found = [each for start in starts for each in entries_on(config, name, start)]
    return [] if any(role == "NoAccess" for _, _, role in found) else found


def own(config: UserConfig, name: str, path: str) -> set[str]:
    return {each for _, _, role in sources(config, name, path) for each in config.roles[role]}


def held(config: UserConfig, name: str, path: str) -> set[str]:
    if "!" not in name:
        return set(PRIVILEGES) if name == "root@pam" else own(config, name, path) if name in config.users else set()
    if (token := config.token(name)) is None:
        return set()
    of_user = held(config, name.partition("!")[0], path)
    return of_user & own(config, name, path) if token.privsep else of_user


def items(text: str) -> list[str]:
    return re.split(", | and ", text)


def matches(rows: list[str], pattern: str) -> Iterator[list[list[str]]]:
    return ([items(each) for each in found.groups()] for row in rows if (found := re.fullmatch(pattern, row)))


GAIN = r"(VM\..*) on (.*) for (.*)"


def has_own_row(rows: list[str], name: str, path: str, privilege: str) -> bool:
    def covers(shown: str) -> bool:
        return is_within(path, shown.removesuffix("*")) and f"{path.rstrip('/')}/*" != shown

    return any(privilege in what and name in who and any(map(covers, on)) for what, on, who in matches(rows, GAIN))


def has_cause_row(rows: list[str], now: UserConfig, then: UserConfig, name: str, path: str, privilege: str) -> bool:
    """Whether a row names the entry, role or membership through which the privilege arrives."""
    if (token := then.token(name)) is not None:
        user, earlier = name.partition("!")[0], now.token(name)
        if not token.privsep and any(row.startswith(f"API token {name},") for row in rows):
            return True
        follows_user = earlier and (not earlier.privsep or privilege in own(now, name, path))
        if follows_user and has_cause_row(rows, now, then, user, path, privilege):
            return True
        if not token.privsep:
            return False
    joined = [pool for members, (pool,) in matches(rows, "Membership of (.*) in pool (.*)")
              if path in MEMBERS and path.rpartition("/")[2] in members]  # fmt: skip
    through_joined = [each for pool in joined for each in entries_on(then, name, f"/pool/{pool}")]
    return any(
        f"Role {role} on {level} for {subject}" in rows
        or f"Membership of {name} in group {subject[1:]}" in rows
        or any(privilege in added for (added,) in matches(rows, f"(.*) in role {role}"))
        or (level != "/" and (level, subject, role) in through_joined)
        for level, subject, role in sources(then, name, path)
        if privilege in then.roles[role]
    )


@settings(max_examples=300, deadline=None)
@given(pairs())
def test_every_gain_has_a_row_and_every_row_is_a_gain_without_another_row(pair: tuple[str, str]) -> None:
    with patch.object(gained_privileges, "PATHS_SHOWN", None):
        rows = preview(*pair)
    then, now = map(parse, pair)
    unexplained = {
        (name, path, privilege)
        for name, path in product((*USERS, *TOKENS), PATHS)
        for privilege in held(then, name, path) - held(now, name, path)
        if not has_cause_row(rows, now, then, name, path, privilege)
    }
    assert [each for each in unexplained if not has_own_row(rows, *each)] == []
    for privileges, paths, names in matches(rows, GAIN):
        assert set(product(names, (each.replace("*", "other") for each in paths), privileges)) <= unexplained
