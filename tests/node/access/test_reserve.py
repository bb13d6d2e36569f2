"""Ordinary users cannot use up the room that administrators need in the access control files."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cluster.control.access_requests import AclChange, GroupAdd, TokenAdd, TokenRemove
from cluster.control.storage_requests import PoolAdd, PoolChange
from cluster.errors import Conflict
from cluster.store_files import guest_lifecycle
from tests.node.access.accounts import ADMIN, BOB, CAROL, POOL, USERS
from tests.node.alone import Alone, alone


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as running:
        yield running


async def fill(node: Alone, size_kib: int) -> None:
    tokens = "".join(f"token:{BOB}!t{each}:0:1:{'x' * 1000}:\n" for each in range(size_kib))
    await node.write("user.cfg", f"{USERS}{POOL}\n{tokens}")


async def test_only_administrators_add_to_a_nearly_full_file(node: Alone) -> None:
    await fill(node, 800)
    for request in (
        TokenAdd(user=BOB, userid=BOB, tokenid="more"),
        AclChange(BOB, "/vms/200", ["PVEVMUser"], users=[CAROL]),
        PoolAdd(BOB, "lab/more"),
        PoolChange(BOB, "lab", comment="more"),
    ):
        with pytest.raises(Conflict, match="reserved for administrators"):
            await node.ask(request)
    await node.ask(TokenRemove(user=BOB, userid=BOB, tokenid="t0"))
    await node.ask(GroupAdd(ADMIN, "more"))
    users = node.daemon.access.directory.users()
    assert "more" in users.groups and len(users.users[BOB].tokens) == 799


async def test_the_token_hashes_have_the_same_reserve(node: Alone) -> None:
    await fill(node, 0)
    await node.ask(TokenAdd(user=BOB, userid=BOB, tokenid="first"))
    await node.write("priv/token.cfg", "".join(f"{BOB}!t{each} {'0' * 70}\n" for each in range(10_000)))
    with pytest.raises(Conflict, match="reserved for administrators"):
        await node.ask(TokenAdd(user=BOB, userid=BOB, tokenid="more"))


async def test_new_guests_join_pools_up_to_a_higher_limit(node: Alone) -> None:
    def create(user: str) -> guest_lifecycle.Change:
        tree = node.daemon.access.directory.draft().tree
        return guest_lifecycle.created(tree, 300, "nodes/alpha/lxc/300.conf", b"", user=user, pool="lab")

    await fill(node, 800)
    assert create(BOB).operations
    await fill(node, 1000)
    assert create(ADMIN).operations
    with pytest.raises(Conflict, match="reserved for administrators"):
        create(BOB)
