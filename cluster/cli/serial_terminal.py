"""Connect this terminal to a guest's serial port or console, until Ctrl+O is pressed or either side closes."""

from __future__ import annotations

import contextlib
import os
import select
import socket
import termios
import tty

ESCAPE = b"\x0f"
STDIN, STDOUT = 0, 1


def attach(serial: socket.socket) -> None:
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
                typed, escape, _ = os.read(STDIN, 4096).partition(ESCAPE)
                serial.sendall(typed)
                if escape or not typed:
                    return
