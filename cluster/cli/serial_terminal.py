"""Connect this terminal to a guest's console, until the escape keys are pressed or either side closes."""

from __future__ import annotations

import contextlib
import os
import re
import select
import socket
import termios
import tty

from cluster.cli.arguments import INVALID
from cluster.errors import InvalidInput

STDIN, STDOUT = 0, 1


def control_key(text: str) -> tuple[bytes, str]:
    """The byte and the name of an --escape value, such as ^O, 0x0f or 15."""
    if re.fullmatch(r"\^?[@-_a-z]", text):
        code = ord(text[-1]) % 32
    elif not re.fullmatch(r"0x[0-9a-fA-F]{1,2}|[1-9]?[0-9]", text) or (code := int(text, 0)) >= 32:
        raise InvalidInput(INVALID, fields={"escape": "must be a control character, such as ^O"})
    return bytes([code]), f"Ctrl+{chr(code + 64)}"


def attach(serial: socket.socket, escape: bytes) -> None:
    """`escape` is one key, or a prefix and a key."""
    held = b""
    with contextlib.ExitStack() as cleanup, contextlib.suppress(ConnectionError):
        if os.isatty(STDIN):
            cleanup.callback(termios.tcsetattr, STDIN, termios.TCSADRAIN, termios.tcgetattr(STDIN))
            tty.setraw(STDIN)
        while True:
            ready = select.select([STDIN, serial.fileno()], [], [])[0]
            if serial.fileno() in ready:
                if not (output := serial.recv(4096)):
                    return
                os.write(STDOUT, output)
            if STDIN in ready:
                keys = os.read(STDIN, 4096)
                typed, escaped, _ = (held + keys).partition(escape)
                held = escape[:1] if typed.endswith(escape[:1]) else b""
                serial.sendall(typed.removesuffix(held))
                if escaped or not keys:
                    return
