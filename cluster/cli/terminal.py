"""Prompts and error output. If standard input is not a terminal, each prompt reads one line from it."""

from __future__ import annotations

import sys

from cluster.errors import InvalidInput


def printable(text: str) -> str:
    """Escape control characters, so that text from other nodes or users cannot control the terminal."""
    if text.isprintable():
        return text
    return "".join(
        each if each.isprintable() or each == "\t" else each.encode("unicode_escape").decode() for each in text
    )


def print_error(message: str) -> None:
    print(printable(message), file=sys.stderr, flush=True)


def prompt_password(text: str) -> str:
    if sys.stdin.isatty():
        import getpass

        return getpass.getpass(text)
    return prompt(text)


def read_password() -> str:
    """A new password: from the terminal, twice, or else one line of the standard input."""
    password = prompt_password("Enter new password: ")
    if sys.stdin.isatty() and password != prompt_password("Retype new password: "):
        raise InvalidInput("The passwords do not match.")
    return password


def prompt(text: str) -> str:
    if sys.stdin.isatty():
        print(text, end="", flush=True)
    return sys.stdin.readline(4096).rstrip("\r\n")
