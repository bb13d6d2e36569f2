"""What is odd about the machine a node runs on: found, told once, and gone when it is mended."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from cluster.health.summary import health
from cluster.model import ClusterState
from cluster.node.host import notes as host_notes
from cluster.node.host.notes import HostNotes
from tests.translatable import is_translatable

MOUNT = Path("/etc/pve")


@pytest.mark.parametrize(
    ("address", "kinds"),
    [("127.72.1.1", []), ("::1", []), ("0.0.0.0", []), ("203.0.113.9", ["address"]), ("2001:db8::9", ["address"])],
)
def test_an_address_that_no_interface_has_is_missing(address: str, kinds: list[str]) -> None:
    notes = HostNotes("alpha", address, None, lambda: ["never asked"], str, lambda: None)
    assert [note.kind for note in notes._check()] == kinds


async def test_files_below_the_mount_are_named_with_the_way_in_until_they_are_gone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(host_notes, "LOOK_EVERY_S", 0.001)
    hidden, changed = ["a.cfg", "b.cfg", "c.cfg", "d.cfg"], asyncio.Event()
    notes = HostNotes("alpha", "127.0.0.1", MOUNT, lambda: tuple(hidden), str, changed.set)
    watching = asyncio.create_task(notes.watch())
    async with asyncio.timeout(10):
        await changed.wait()
        assert notes.found[0].sentence == (
            "The configuration mount on alpha hides local files in /etc/pve: a.cfg, b.cfg, c.cfg and 1 more."
            " To import them, run mount --bind /etc /mnt, copy them from /mnt/pve to /etc/pve,"
            " and delete the originals."
        )
        changed.clear()
        hidden.clear()
        await changed.wait()
        assert notes.found == ()
    watching.cancel()


async def test_a_machine_that_lost_an_address_of_its_links_says_so() -> None:
    changed = asyncio.Event()
    notes = HostNotes("gamma", "127.0.0.1", None, tuple, lambda: "This machine has no 10.0.0.3 any more.", changed.set)
    watching = asyncio.create_task(notes.watch())
    async with asyncio.timeout(10):
        await changed.wait()
    assert [(note.kind, note.sentence) for note in notes.found] == [
        ("link-address", "This machine has no 10.0.0.3 any more.")
    ]
    watching.cancel()


@pytest.mark.parametrize(
    "note", [host_notes.no_address("alpha", "192.0.2.1"), host_notes.below_the_mount("alpha", MOUNT, ["a"])]
)
def test_pages_know_the_sentences(note: host_notes.HostNote) -> None:
    told = health(ClusterState("alpha", host_notes=(note,)), 0.0)
    for text in (told.word, told.sentence):
        assert is_translatable(text), text
