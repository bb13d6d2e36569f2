"""Consoles of a machine that QEMU runs: its disk's first sector answers what is typed at its serial port."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator

import pytest

from cluster.control.line import Line
from cluster.guests.config import parse
from cluster.guests.domain import domain_xml
from cluster.guests.machine import Node, describe
from cluster.guests.source import Source
from cluster.hypervisor.libvirt import LibvirtHypervisor
from cluster.node.guests.console.consoles import Consoles
from tests.hypervisor.own_libvirt import libvirtd
from tests.node.guests.office import Office

pytestmark = [pytest.mark.slow, pytest.mark.corosync]

CONFIG = "kvm: 0\nmemory: 16\nserial0: socket\nboot: order=ide0\nide0: local:100/one.raw,size=1M\n"
# Waits for a letter at the first serial port and sends it back as the other of "A" and "a".
PROGRAM = bytes.fromhex("ba fd 03  ec  a8 01  74 f8  ba f8 03  ec  34 20  ee  eb ef")
ALICE = "alice@pve"


@pytest.fixture
async def consoles(office: Office) -> AsyncIterator[Consoles]:
    with libvirtd() as (address, folder):
        disk = folder / "one.raw"
        disk.write_bytes((PROGRAM.ljust(510, b"\0") + b"\x55\xaa").ljust(1 << 20, b"\0"))
        sockets = folder / "100"
        sockets.mkdir()
        hypervisor = LibvirtHypervisor(address)
        machine = describe(parse(CONFIG.encode()), 100, Node(lambda _volume: Source(str(disk), "raw"), has_kvm=False))
        await hypervisor.start(100, domain_xml(machine, sockets))
        await office.files.change(100, lambda config: config.main.update(serial0="socket"), "root@pam")
        made = Consoles(office.files, office.tasks, hypervisor, None, folder, None)  # type: ignore[arg-type]
        yield made
        await made.close()
        await hypervisor.stop(100)
        await hypervisor.close()


async def answer(line: Line, letter: bytes) -> bytes:
    """Typed until the machine has begun: a serial port forgets what nobody reads."""
    async with asyncio.timeout(60):
        while True:
            await line.write(letter)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(1):
                    return await line.read()


async def test_what_is_typed_reaches_the_machine_and_its_answer_all_who_look(consoles: Consoles) -> None:
    alice, bob = [await consoles.open(100, user, text=True) for user in (ALICE, "bob@pve")]
    assert set(await answer(alice, b"q")) == set(b"Q")
    assert set(await asyncio.wait_for(bob.read(), 10)) == set(b"Q")
    alice.close()
    bob.close()
    again = await consoles.open(100, ALICE, text=True)
    assert b"X" in await answer(again, b"x")
    again.close()


async def test_the_screen_is_qemu_s_own_vnc(consoles: Consoles) -> None:
    line = await consoles.open(100, ALICE, text=False)
    assert await asyncio.wait_for(line.read(), 10) == b"RFB 003.008\n"
    await line.write(b"RFB 003.008\n")
    assert await asyncio.wait_for(line.read(), 10) == b"\x01\x01"
    line.close()
