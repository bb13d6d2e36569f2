"""Which consoles a machine has, told from its config, and what Proxmox VE's terminal page says on its line."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.errors import Conflict, InvalidInput
from cluster.guests.console import screen_of, serial_of
from cluster.guests.terminal import TerminalMessages

GREETING = "alice@pve:PVEVNC:0::x"


def test_the_text_console_is_the_port_that_is_the_screen_and_else_the_first() -> None:
    ports = {"serial0": "socket", "serial1": "socket", "serial2": "/dev/ttyS0"}
    assert serial_of(ports) == "serial0"
    assert serial_of({**ports, "vga": "serial1"}) == "serial1"
    assert serial_of({**ports, "vga": "serial1"}, "serial0") == "serial0"


def test_a_port_of_the_host_cannot_be_opened() -> None:
    with pytest.raises(InvalidInput, match="no serial2"):
        serial_of({"serial0": "socket", "serial2": "/dev/ttyS0"}, "serial2")
    with pytest.raises(Conflict, match="has no serial port"):
        serial_of({"serial0": "/dev/ttyS0"})


@pytest.mark.parametrize("vga", ["none", "serial0", "type=serial0"])
def test_a_machine_without_a_screen_says_why(vga: str) -> None:
    with pytest.raises(Conflict):
        screen_of({"vga": vga})
    assert screen_of({"vga": "qxl,memory=32"}) == screen_of({}) == "screen"


@given(st.lists(st.text(max_size=20), max_size=5), st.integers(1, 30))
def test_what_was_typed_comes_out_however_the_bytes_were_cut(typed: list[str], size: int) -> None:
    said = f"{GREETING}\n".encode()
    for each in typed:
        said += b"0:%d:" % len(each.encode()) + each.encode() + b"1:80:24:2"
    messages = TerminalMessages(GREETING)
    found = b"".join(messages.feed(said[start : start + size]) for start in range(0, len(said), size))
    assert (found, messages.is_greeted) == ("".join(typed).encode(), True)


@pytest.mark.parametrize(
    "said",
    [b"bob@pve:PVEVNC:0::x\n", GREETING.encode() + b"\nls -l", GREETING.encode() + b"\n0:9999999:x",
     GREETING.encode() + b"\n1:80:" + b"9" * 20],
)  # fmt: skip
def test_a_stranger_and_what_is_no_message_are_refused(said: bytes) -> None:
    with pytest.raises(InvalidInput):
        TerminalMessages(GREETING).feed(said)


def test_a_size_has_columns_before_rows() -> None:
    messages = TerminalMessages()
    assert (messages.feed(b"1:132:43:"), messages.size) == (b"", (132, 43))
