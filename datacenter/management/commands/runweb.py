"""`manage.py runweb`: pages and API as a service of their own, beside a daemon run by `runnode` without --web.

Needs no root: everything is asked of the daemon over its control socket. Changes come through Redis where both services
name one, else over the same socket.
"""

from __future__ import annotations

import argparse
import asyncio
from typing import Any

from channels.layers import get_channel_layer
from django.core.management.base import BaseCommand, CommandError

from cluster.errors import QuireError
from datacenter.management import options as opt
from datacenter.web import site
from datacenter.web.forward import Forwarder
from datacenter.web.garbage import freeze_heap
from datacenter.web.shutdown import race, stop_requested
from datacenter.web.systemd import feed_watchdog, notify


class Command(BaseCommand):
    help = "Run the web UI and API as a service separate from the daemon."
    requires_system_checks: list[str] = []

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        opt.add(parser, "state", "the daemon's state directory", "/var/lib/quire")
        opt.add(parser, "socket", "the daemon's control socket (default: control.sock in the state directory)")
        opt.add(parser, "name", "node name (default: the host name)")
        opt.add(parser, "address", "address to listen on (default: the node name's address)")
        opt.add(parser, "port", "HTTPS port", str(opt.PORT))
        opt.add(parser, "redis-url", "Redis server that relays live updates from the daemon")

    def handle(self, *_args: Any, **given: Any) -> None:
        address = opt.address(given["address"], opt.node_name(given["name"]))
        state, socket = opt.path(given["state"]), opt.path(given["socket"])
        if socket is None:
            if state is None:
                raise CommandError("--socket: the path of the daemon's control socket is required.")
            socket = state / "control.sock"
        site.configure(socket, opt.redis_url(given["redis_url"]))
        try:
            asyncio.run(run(address, opt.port(given["port"])))
        except QuireError as error:
            raise CommandError(error.message) from None
        finally:
            freeze_heap()


async def run(address: str, port: int) -> None:
    """Serve until told to stop. Raises QuireError with what is wrong."""
    stop = stop_requested()
    site.load()
    freeze_heap()
    works = [stop.wait(), _serve(address, port)]
    if not site.uses_redis():
        works.append(_follow())
    look, watchdog = site.check_redis_acl(), asyncio.create_task(feed_watchdog())
    try:
        await race(*works)
    finally:
        look.cancel()
        watchdog.cancel()


async def _serve(address: str, port: int) -> None:
    notify("STATUS=waiting for the daemon")
    certificate, key = await site.certificate_files()
    server = await site.open_site(address, port, certificate, key)
    try:
        notify(f"READY=1\nSTATUS=serving {address} port {port}")
        await asyncio.Event().wait()
    finally:
        notify("STOPPING=1")
        await server.stop()


async def _follow() -> None:
    forwarder = Forwarder(get_channel_layer())
    forwarder.start()
    try:
        await site.follow_daemon(forwarder)
    finally:
        await forwarder.stop()
