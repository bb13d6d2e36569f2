"""Validation of corosync.conf at every entry point, and the fallback for an invalid one, on a one-node cluster."""

from __future__ import annotations

import codecs
import errno
from pathlib import Path

import pytest

from cluster.control.membership_requests import AddNode, ClusterConfig, CreateCluster
from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreCheck, StoreRead, StoreRestore
from cluster.errors import Busy, Conflict, Forbidden, InvalidInput, QuireError
from cluster.membership.keys import KEY
from cluster.membership.links import trial
from cluster.node.engine.configuration import ActiveConfiguration
from cluster.node.engine.corosync_files import REPLACED
from cluster.node.store.applied import applied_everywhere
from cluster.replica.operations import Remove, Rename, Write
from cluster.replica.tree import AnyOperation
from cluster.store.mount.results import errno_of
from tests.corosync.examples import GOLDEN
from tests.node.alone import Alone
from tests.node.engine.member import DAMAGES, member

CONFIGURATION = "corosync.conf"


async def text_of(node: Alone) -> str:
    return bytes((await node.ask(StoreRead(CONFIGURATION)))["data"]).decode()


def with_next_version(text: str) -> str:
    return text.replace("config_version: 1\n", "config_version: 2\n")


async def through_mount(node: Alone, *operations: AnyOperation) -> None:
    await node.daemon.mount_backend.propose(operations, 0)


async def state(node: Alone) -> dict[str, object]:
    return dict((await node.ask(Status()))["cluster"])


async def test_every_entry_point_refuses_an_invalid_configuration(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        for damage, corrupt in DAMAGES.items():
            invalid = with_next_version(corrupt(text)).encode()
            [error] = (await node.ask(StoreCheck(CONFIGURATION, invalid)))["errors"]
            with pytest.raises(InvalidInput) as refusal:
                await node.write(CONFIGURATION, invalid.decode())
            assert refusal.value.message == error["sentence"], damage
            assert "line" in error["sentence"].lower() or damage in ("nothing in it", "no nodes")
            await node.write(f"{CONFIGURATION}.new", invalid.decode())
            for operations in (
                (Write(CONFIGURATION, invalid),),
                (Rename(f"{CONFIGURATION}.new", CONFIGURATION),),
                (Remove(CONFIGURATION), Write(f"/{CONFIGURATION}", invalid)),
            ):
                with pytest.raises(InvalidInput) as refusal:
                    await through_mount(node, *operations)
                assert errno_of(refusal.value) == errno.EBADMSG
            assert any(error["sentence"] in row["msg"] for row in node.daemon.cluster_log.rows(5)), damage
        assert await text_of(node) == text


async def test_a_member_is_never_without_a_configuration(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        for operations in (Remove(CONFIGURATION), Rename(CONFIGURATION, f"{CONFIGURATION}.old")):
            with pytest.raises(Forbidden, match="To take this node out, leave the cluster") as refusal:
                await through_mount(node, operations)
            assert errno_of(refusal.value) == errno.EPERM


async def test_a_valid_configuration_is_accepted_through_the_mount_and_normalized(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        with pytest.raises(InvalidInput, match="config_version must be greater than the active one, 1"):
            await through_mount(node, Write(CONFIGURATION, text.replace("debug: off", "debug: on").encode()))
        await through_mount(node, Write(CONFIGURATION, text.encode()))  # nothing changes
        newer = with_next_version(text)
        await through_mount(node, Write(f"{CONFIGURATION}.new", codecs.BOM_UTF8 + newer.encode()))
        await through_mount(node, Rename(f"{CONFIGURATION}.new", CONFIGURATION))
        assert await text_of(node) == newer == node.daemon.options.configuration.read_text()


async def test_a_committed_invalid_configuration_does_not_make_the_node_standalone(tmp_path: Path) -> None:
    """An earlier release may have accepted it."""
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        for change, expected in (
            (Write(CONFIGURATION, with_next_version(DAMAGES["a brace is missing"](text)).encode()), "line "),
            (Write(CONFIGURATION, b""), "has no cluster name"),
            (Remove(CONFIGURATION), "corosync.conf is missing"),
        ):
            await node.change(change)
            shown = await state(node)
            assert (shown["name"], shown["config_version"]) == ("demo", 1)
            assert expected in str(shown["configuration_fault"])
            assert "Version 1 stays in effect until the file is fixed." in str(shown["configuration_fault"])
            assert (await node.ask(ClusterConfig()))["totem"]["cluster_name"] == "demo"
            with pytest.raises(Conflict, match="already a member of the cluster demo"):
                await node.ask(CreateCluster("other"))
            assert node.daemon.options.configuration.read_text() == text
        await node.write(CONFIGURATION, with_next_version(text))
        assert (await state(node))["configuration_fault"] == ""


def test_after_a_restart_the_fallback_is_the_local_copy() -> None:
    active = ActiveConfiguration("node1", 1, lambda: GOLDEN.encode())
    active.update(b"totem {\n")
    assert active.document is not None and active.document.cluster_name == "demo"
    assert active.fault.startswith("corosync.conf, line 1: section totem is not closed. Version 1 stays in effect")
    active.update(GOLDEN.replace("version: 1", "version: 2").encode())
    assert (active.document.config_version, active.fault) == (2, "")


@pytest.mark.parametrize("copy", [None, b"", b"totem {\n"])
def test_a_missing_file_without_a_fallback_is_reported(copy: bytes | None) -> None:
    active = ActiveConfiguration("node1", 1, lambda: copy)
    active.update(None)
    assert active.document is None
    assert active.fault == "The cluster's corosync.conf is missing. The file is ignored until it is fixed."


def test_a_trailing_comment_is_reported_but_the_file_stays_in_effect() -> None:
    active = ActiveConfiguration("node1", 1, lambda: None)
    active.update(GOLDEN.replace("secauth: on", "secauth: on  # note").encode())
    assert active.document is not None and active.document.node("node1") is not None
    assert active.fault.startswith("corosync.conf: Line 27 gives secauth the value “on  # note”")


async def test_only_a_valid_earlier_configuration_can_be_restored(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        bad = await node.change(Write(CONFIGURATION, b"totem {\n"))
        good = await node.write(CONFIGURATION, with_next_version(text))
        with pytest.raises(QuireError, match="line 1"):
            await node.ask(StoreRestore(CONFIGURATION, bad))
        assert (await node.ask(StoreRead(CONFIGURATION)))["data"] == with_next_version(text).encode(), good


async def test_no_other_change_is_committed_while_a_link_change_could_revert_it(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        text = await text_of(node)
        await node.change(Write(trial.PATH, trial.encode(trial.Trial("1", "root@pam", 0, 600, text, text))))
        with pytest.raises(Busy, match="link change"):
            await node.write(CONFIGURATION, with_next_version(text))
        with pytest.raises(Conflict, match="link change"):
            await node.ask(AddNode("beta", links={0: "127.0.0.2"}, apiversion=1))
        assert await text_of(node) == text


async def test_an_unfinished_edit_is_set_aside_before_the_reload_for_a_new_key(tmp_path: Path) -> None:
    async with member(tmp_path / "alpha") as node:
        store, path = node.daemon.local_store, node.daemon.options.configuration
        committed = path.read_text()
        await store.driver.propose([Write(KEY, bytes(range(256)))], user="root@pam", door="node")
        path.write_text(edited := f"{committed}logging {{\n")
        assert await applied_everywhere(store.driver)
        assert (path.read_text(), path.with_name(REPLACED).read_text()) == (committed, edited)
