"""Line-based input and output on the screen and the serial ports at once."""

from __future__ import annotations

import contextlib
import os
import select
import termios
import textwrap
from collections.abc import Iterable, Iterator

from cluster.process import blocking

WIDTH, ROWS = 79, 24
INPUT_S, OUTPUT_S = 7 * 24 * 3600, 2
_IFLAG, _CFLAG, _LFLAG, _CC = 0, 2, 3, 6
_IUTF8 = 0o40000  # termios has this constant only from Python 3.13 on


class Console:
    def __init__(self, paths: Iterable[str]) -> None:
        self.terminals: dict[int, str] = {}
        for path in paths:
            with contextlib.suppress(OSError, termios.error):  # a serial port that the server does not have
                terminal = os.open(path, os.O_RDWR | os.O_NOCTTY | os.O_NONBLOCK)
                _set_mode(terminal, echo=True)
                self.terminals[terminal] = path

    def show(self, text: str = "") -> None:
        for line in wrapped(text):
            self._write(f"{line}\n")

    @property
    def rows(self) -> int:
        """Of the smallest terminal. A serial port does not report its size."""
        return min((termios.tcgetwinsize(each)[0] or ROWS for each in self.terminals), default=ROWS)

    def heading(self, title: str) -> None:
        self.show(f"\n{title}\n{'-' * len(title)}")

    def claim(self, prompt: str) -> str:
        """Wait for Enter on any terminal, and use only that one from now on. Returns its path."""
        for each in self.terminals:
            termios.tcflush(each, termios.TCIFLUSH)
        self.show(prompt)
        chosen, _ = self._line()
        path = self.terminals.pop(chosen)
        self.show(f"The installer continues on {path}.")
        self.close()
        self.terminals = {chosen: path}
        return path

    def read(self, prompt: str, *, echo: bool = True) -> str:
        for each in self.terminals:
            _set_mode(each, echo)
            termios.tcflush(each, termios.TCIFLUSH)  # a key pressed earlier must not answer this question
        self._write(prompt)
        return self._line()[1]

    def run_shell(self) -> None:
        """On the claimed terminal. The shell's exit hangs the terminal up, so it is opened again."""
        (path,) = self.terminals.values()
        with open(os.open(path, os.O_RDWR | os.O_NOCTTY), "r+b", buffering=0) as terminal:
            words = ("setsid", "--ctty", "--wait", "sh", "-c", "stty sane; exec bash --login")
            blocking.run(*words, timeout_s=INPUT_S, stdin=terminal, stdout=terminal, stderr=terminal)
        self.close()
        self.terminals = Console([path]).terminals

    def close(self) -> None:
        while self.terminals:
            os.close(self.terminals.popitem()[0])

    def _line(self) -> tuple[int, str]:
        ready, _, _ = select.select(list(self.terminals), [], [], INPUT_S)
        if not ready or not (data := os.read(ready[0], 4096)):
            raise EOFError("There was no input on the console.")
        typed = ""
        for each in data.decode(errors="replace").rstrip("\n"):
            typed = typed[:-1] if each == "\b" else typed + each  # some serial terminals send this for Backspace
        return ready[0], typed

    def _write(self, text: str) -> None:
        """A blocked serial port loses output instead of stopping the installation."""
        for terminal in self.terminals:
            data = text.encode()
            with contextlib.suppress(OSError):
                while data and select.select([], [terminal], [], OUTPUT_S)[1]:
                    data = data[os.write(terminal, data) :]


def wrapped(text: str) -> Iterator[str]:
    """The lines that `show` prints."""
    # Disk labels are foreign input, and could contain escape sequences.
    for line in "".join(each if each.isprintable() or each == "\n" else "?" for each in text).split("\n"):
        indent = " " * (len(line) - len(line.lstrip()))
        yield from textwrap.wrap(line, WIDTH, subsequent_indent=indent, break_on_hyphens=False) or [""]


def _set_mode(terminal: int, echo: bool) -> None:
    mode = termios.tcgetattr(terminal)
    mode[_IFLAG] |= termios.ICRNL | _IUTF8
    mode[_CFLAG] |= termios.CLOCAL | termios.CREAD
    mode[_LFLAG] = termios.ICANON | termios.ECHONL | (termios.ECHO | termios.ECHOE if echo else 0)
    mode[_CC][termios.VEOF] = b"\0"
    termios.tcsetattr(terminal, termios.TCSANOW, mode)
