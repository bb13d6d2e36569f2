"""corosync.conf of a member, damaged through every door: what is refused, and what holds where one lies there.

A real daemon on the loopback engine that founded a cluster of one.
"""

from __future__ import annotations

import asyncio
import codecs
import contextlib
import errno
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from cluster.control.membership_requests import ClusterConfig, CreateCluster
from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreCheck, StoreRead, StoreRestore
from cluster.control.task_requests import TaskStatus
from cluster.engine import wire
from cluster.errors import Conflict, Forbidden, InvalidInput, QuireError
from cluster.node.engine.configuration import HeldConfiguration
from cluster.replica.operations import Remove, Rename, Write
from cluster.replica.tree import AnyOperation
from cluster.store.mount.answers import errno_of
from tests.corosync.test_conf import GOLDEN
from tests.node.alone import Alone, alone

CONFIGURATION = "corosync.conf"
SOON_S = 30
DAMAGES: dict[str, Callable[[str], str]] = {
    "a brace is missing": lambda text: text.replace("}\n\nquorum", "\nquorum"),
    "an invisible character": lambda text: text.replace("secauth: on", "secauth: on\N{ZERO WIDTH SPACE}"),
    "a comment behind a value": lambda text: text.replace("secauth: on", "secauth: on  # note"),
    "nothing in it": lambda text: "",
    "no nodes": lambda text: text.replace("node {", "nobody {"),
}


@contextlib.asynccontextmanager
async def member(folder: Path) -> AsyncIterator[Alone]:
    async with alone(folder) as node:
        upid = (await node.ask(CreateCluster("demo")))["upid"]
        async with asyncio.timeout(SOON_S):
            while (await node.ask(TaskStatus(upid))).end_time_s is None:  # noqa: ASYNC110 - there is no event for it
                await asyncio.sleep(0.02)
        yield node
    wire.end(folder / "wire.sock")


async def text_of(node: Alone) -> str:
    return bytes((await node.ask(StoreRead(CONFIGURATION)))["data"]).decode()


def raised(text: str) -> str:
    return text.replace("config_version: 1\n", "config_version: 2\n")


async def at_the_mount(node: Alone, *operations: AnyOperation) -> None:
    await node.daemon.door.propose(operations, 0)


async def state(node: Alone) -> dict[str, object]:
    return dict((await node.ask(Status()))["cluster"])


async def test_a_damaged_configuration_comes_through_no_door(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        for damage, spoil in DAMAGES.items():
            spoiled = raised(spoil(text)).encode()
            [error] = (await node.ask(StoreCheck(CONFIGURATION, spoiled)))["errors"]
            with pytest.raises(InvalidInput) as refusal:
                await node.write(CONFIGURATION, spoiled.decode())
            assert refusal.value.message == error["sentence"], damage
            assert "line" in error["sentence"].lower() or damage in ("nothing in it", "no nodes")
            await node.write(f"{CONFIGURATION}.new", spoiled.decode())
            for through in (
                (Write(CONFIGURATION, spoiled),),
                (Rename(f"{CONFIGURATION}.new", CONFIGURATION),),
                (Remove(CONFIGURATION), Write(f"/{CONFIGURATION}", spoiled)),
            ):
                with pytest.raises(InvalidInput) as refusal:
                    await at_the_mount(node, *through)
                assert errno_of(refusal.value) == errno.EBADMSG
            assert any(error["sentence"] in row["msg"] for row in node.daemon.cluster_log.rows(5)), damage
        assert await text_of(node) == text


async def test_a_member_is_never_without_a_configuration(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        for through in (Remove(CONFIGURATION), Rename(CONFIGURATION, f"{CONFIGURATION}.old")):
            with pytest.raises(Forbidden, match="To take this node out, leave the cluster") as refusal:
                await at_the_mount(node, through)
            assert errno_of(refusal.value) == errno.EPERM


async def test_a_sound_configuration_comes_through_the_mount_and_is_kept_as_corosync_reads_it(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        with pytest.raises(InvalidInput, match="config_version must be greater than the active one, 1"):
            await at_the_mount(node, Write(CONFIGURATION, text.replace("debug: off", "debug: on").encode()))
        await at_the_mount(node, Write(CONFIGURATION, text.encode()))  # nothing changes
        newer = raised(text)
        await at_the_mount(node, Write(f"{CONFIGURATION}.new", codecs.BOM_UTF8 + newer.encode()))
        await at_the_mount(node, Rename(f"{CONFIGURATION}.new", CONFIGURATION))
        assert await text_of(node) == newer == node.daemon.options.configuration.read_text()


async def test_a_damaged_configuration_that_is_there_already_makes_nobody_a_node_on_its_own(tmp_path: Path) -> None:
    """An earlier release took it."""
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        for change, said in (
            (Write(CONFIGURATION, raised(DAMAGES["a brace is missing"](text)).encode()), "line "),
            (Write(CONFIGURATION, b""), "has no cluster name"),
            (Remove(CONFIGURATION), "corosync.conf is missing"),
        ):
            await node.change(change)
            shown = await state(node)
            assert (shown["name"], shown["config_version"]) == ("demo", 1)
            assert said in str(shown["configuration_fault"])
            assert "Version 1 stays in effect until the file is fixed." in str(shown["configuration_fault"])
            assert (await node.ask(ClusterConfig()))["totem"]["cluster_name"] == "demo"
            with pytest.raises(Conflict, match="already a member of the cluster demo"):
                await node.ask(CreateCluster("other"))
            assert node.daemon.options.configuration.read_text() == text
        await node.write(CONFIGURATION, raised(text))
        assert (await state(node))["configuration_fault"] == ""


def test_after_a_start_the_host_s_own_copy_holds() -> None:
    held = HeldConfiguration("node1", 1, lambda: GOLDEN.encode())
    held.look(b"totem {\n")
    assert held.document is not None and held.document.cluster_name == "demo"
    assert held.fault.startswith("corosync.conf, line 1: section totem is not closed. Version 1 stays in effect")
    held.look(GOLDEN.replace("version: 1", "version: 2").encode())
    assert (held.document.config_version, held.fault) == (2, "")


@pytest.mark.parametrize("copy", [None, b"", b"totem {\n"])
def test_where_nothing_can_be_read_that_is_said(copy: bytes | None) -> None:
    held = HeldConfiguration("node1", 1, lambda: copy)
    held.look(None)
    assert held.document is None
    assert held.fault == "The cluster's corosync.conf is missing. The file is ignored until it is fixed."


def test_a_comment_that_corosync_takes_for_a_value_is_a_fault_of_a_configuration_that_holds() -> None:
    held = HeldConfiguration("node1", 1, lambda: None)
    held.look(GOLDEN.replace("secauth: on", "secauth: on  # note").encode())
    assert held.document is not None and held.document.node("node1") is not None
    assert held.fault.startswith("corosync.conf: Line 27 gives secauth the value “on  # note”")


async def test_an_earlier_configuration_is_restored_only_if_it_would_do(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        bad = await node.change(Write(CONFIGURATION, b"totem {\n"))
        good = await node.write(CONFIGURATION, raised(text))
        with pytest.raises(QuireError, match="line 1"):
            await node.ask(StoreRestore(CONFIGURATION, bad))
        assert (await node.ask(StoreRead(CONFIGURATION)))["data"] == raised(text).encode(), good
