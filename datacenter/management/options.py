"""Options of our commands: each is also an environment variable, `QUIRE_` and its name, which the option overrides."""

from __future__ import annotations

import argparse
import ipaddress
import pwd
import re
import socket
import sys
import time
from pathlib import Path

from django.core.management.base import CommandError

from cluster.formats.addresses import unbracketed
from datacenter import environment
from datacenter.web.address import POLL_S, extend_startup, of_default_route
from datacenter.web.systemd import is_service

NODE_NAME = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?")
PORT = 8006


def add(parser: argparse.ArgumentParser, name: str, description: str, default: str = "") -> None:
    """A text option `--name`; what it means is read later, so that variable and option are checked alike."""
    variable = variable_of(name)
    shown = f" (default: {default})" if default else ""
    value = environment.text(variable, default)
    parser.add_argument(f"--{name}", default=value, metavar=name.upper(), help=f"{description}{shown} [{variable}]")


def add_flag(parser: argparse.ArgumentParser, name: str, description: str) -> None:
    variable = variable_of(name)
    value = environment.flag(variable)
    parser.add_argument(
        f"--{name}", action=argparse.BooleanOptionalAction, default=value, help=f"{description} [{variable}]"
    )


def variable_of(name: str) -> str:
    return "QUIRE_" + name.upper().replace("-", "_")


# --- reading ----------------------------------------------------------------------------------------------------------


def node_name(text: str) -> str:
    name = text or socket.gethostname().partition(".")[0]
    if not NODE_NAME.fullmatch(name):
        raise CommandError(f"--name: {name!r} is not a valid node name. Use 1 to 63 letters, digits and hyphens.")
    return name


def address(text: str, host_name: str) -> str:
    """An address of this host; without one, what the host's name resolves to."""
    if not text:
        return _resolved(host_name)
    try:
        return str(ipaddress.ip_address(unbracketed(text)))
    except ValueError:
        raise CommandError(f"--address: {text!r} is not an IP address.") from None


def port(text: str) -> int:
    if not (text.isascii() and text.isdecimal()) or not 1 <= int(text) <= 65535:
        raise CommandError(f"--port: {text!r} is not a port number from 1 to 65535.")
    return int(text)


def seconds(name: str, text: str) -> float:
    if not (text.isascii() and text.isdecimal()):
        raise CommandError(f"--{name}: {text!r} is not a number of seconds.")
    return float(text)


def whole(name: str, text: str, low: int, high: int) -> int:
    if not (text.isascii() and text.isdecimal()) or not low <= int(text) <= high:
        raise CommandError(f"--{name}: {text!r} is not a number from {low} to {high}.")
    return int(text)


def path(text: str) -> Path | None:
    return Path(text).absolute() if text else None


def choice(name: str, text: str, among: tuple[str, ...]) -> str:
    if text not in among:
        raise CommandError(f"--{name}: {text!r} is not one of {', '.join(among)}.")
    return text


def web_user(text: str) -> tuple[int, int] | None:
    """A user's id and its group's id, by the user's name."""
    if not text:
        return None
    try:
        found = pwd.getpwnam(text)
    except KeyError:
        raise CommandError(f"--web-user: no such user {text!r}. Create it with adduser --system --group.") from None
    return found.pw_uid, found.pw_gid


def redis_url(text: str) -> str:
    if text and not text.startswith(("redis://", "rediss://", "unix://")):
        raise CommandError("--redis-url: use a URL such as redis://127.0.0.1:6379/0 or unix:///run/redis/redis.sock.")
    return text


def _resolved(host_name: str) -> str:
    """Debian's installer lets a host's name stand for 127.0.1.1; then the address of the default route is taken. Where
    there is neither, a service waits for the network, and a person is told."""
    said = False
    while True:
        found, is_final = _by_name(host_name)
        if found := found or of_default_route():
            return found
        if is_final and not is_service():
            raise CommandError(
                f"--address: the host name {host_name} does not resolve to a routable address, and there is no "
                "default route. Specify the address to use."
            )
        sentence = f"waiting for the network: {host_name} has no address yet (set --address to skip the wait)"
        if not said:
            print(sentence, file=sys.stderr, flush=True)
        said = True
        extend_startup(sentence)
        time.sleep(POLL_S)


def _by_name(host_name: str) -> tuple[str, bool]:
    """The first address the name resolves to that others can reach, "" without one; and whether that is the last word:
    while nobody who would know can be asked the network is not up yet."""
    try:
        found = socket.getaddrinfo(host_name, None, type=socket.SOCK_STREAM)
    except OSError as error:
        return "", error.errno != socket.EAI_AGAIN
    addresses = [ipaddress.ip_address(str(entry[4][0]).partition("%")[0]) for entry in found]
    return next((str(each) for each in addresses if not each.is_loopback and not each.is_link_local), ""), True
