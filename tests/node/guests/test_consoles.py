"""Consoles of machines on this node: opened, shared, offered to who asked, and refused with the reason."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

import pytest

from cluster.control.line import Line
from cluster.errors import Conflict, NotFound, QuireError, TaskFailed
from cluster.node import console_offers as module
from cluster.node.guests.console.consoles import Consoles
from cluster.node.peer_lines import ConsoleWanted
from cluster.replica.operations import Command, Mkdir, Write
from tests.node.guests.office import Office

ALICE, BOB = "alice@pve", "bob@pve"


class Place:
    """The office's consoles, and what was asked of other nodes."""

    def __init__(self, office: Office) -> None:
        self.office, self.asked = office, list[tuple[str, ConsoleWanted]]()
        self.consoles = Consoles(
            office.files, office.tasks, office.hypervisor, office.containers.host, office.folder, self._carry
        )

    async def _carry(self, node: str, wanted: ConsoleWanted) -> Line:
        self.asked.append((node, wanted))
        raise TaskFailed("carried")


@pytest.fixture
async def place(office: Office) -> AsyncIterator[Place]:
    await office.files.change(100, lambda config: config.main.update(serial0="socket"), "root@pam")
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    made = Place(office)
    yield made
    await made.consoles.close()


async def hear(line: Line, what: str) -> str:
    """What comes until `what` has."""
    heard = ""
    async with asyncio.timeout(10):
        while what not in heard:
            said = await line.read()
            assert said, f"the line ended after {heard!r}"
            heard += said.decode()
    return heard


async def test_a_serial_port_answers_and_two_who_look_see_the_same(place: Place) -> None:
    alice = await place.consoles.open(100, ALICE, text=True)
    await hear(alice, "login: ")
    bob = await place.consoles.open(100, BOB, text=True)
    await bob.write(b"bob\recho $((6*7))\r")
    assert await hear(alice, "))\r\n$ ") == await hear(bob, "))\r\n$ ")
    bob.close()
    await alice.write(b"echo still here\r")
    await hear(alice, "\nstill here")
    alice.close()


async def test_the_screen_speaks_rfb_to_each_who_looks(place: Place) -> None:
    for _ in range(2):
        line = await place.consoles.open(100, ALICE, text=False)
        await hear(line, "RFB 003.008\n")
        line.close()


async def test_a_machine_that_ends_ends_its_consoles(place: Place) -> None:
    line = await place.consoles.open(100, ALICE, text=True)
    await hear(line, "login: ")
    await place.office.power.power_off(100)
    assert await asyncio.wait_for(line.read(), 10) == b""
    with pytest.raises(TaskFailed, match="VM 100 not running"):
        await place.consoles.open(100, ALICE, text=True)


async def test_what_the_machine_has_not_is_refused_with_what_to_do(place: Place) -> None:
    files = place.office.files
    await files.change(100, lambda config: config.main.update(vga="serial0"), "root@pam")
    with pytest.raises(Conflict, match="Open the serial console"):
        await place.consoles.open(100, ALICE, text=False)
    await files.change(100, lambda config: config.main.pop("serial0"), "root@pam")
    with pytest.raises(Conflict, match="has no serial port"):
        await place.consoles.open(100, ALICE, text=True)


async def test_an_offer_is_taken_once_by_who_asked(place: Place) -> None:
    port, _upid = await place.consoles.offer(100, ALICE, text=True)
    assert port in range(5900, 6000)
    for guest_id, user in ((100, BOB), (101, ALICE)):
        with pytest.raises(NotFound):
            place.consoles.take(port, guest_id, user, "ticket")
    line = place.consoles.take(port, 100, ALICE, "ticket")
    assert await place.office.tasks.outcome() == "OK"
    await line.write(b"alice@pve:ticket\n1:80:24:0:5:alice")
    await hear(line, "OK\r\nlogin: alice")
    with pytest.raises(NotFound):
        place.consoles.take(port, 100, ALICE, "ticket")
    line.close()


async def test_an_offer_that_nobody_comes_for_is_withdrawn(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "WAIT_S", 0.01)
    port, _upid = await place.consoles.offer(100, ALICE, text=True)
    assert await place.office.tasks.outcome() == "no client connected to the console within 0.01 s"
    with pytest.raises(NotFound):
        place.consoles.take(port, 100, ALICE, "ticket")


async def test_a_machine_of_another_node_is_asked_for_there(place: Place) -> None:
    operations = (
        Mkdir("nodes/beta/qemu-server", parents=True),
        Write("nodes/beta/qemu-server/200.conf", b"memory: 1\n"),
    )
    place.office.store.tree.apply(Command("x", 1, 0, "root@pam", "api", operations))
    with pytest.raises(QuireError, match="carried"):
        await place.consoles.open(200, ALICE, text=True, device="serial1")
    assert place.asked == [("beta", ConsoleWanted(200, ALICE, True, "serial1"))]
