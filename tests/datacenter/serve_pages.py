"""A process with a fake daemon and the real site behind the real web server, for a browser: `… DIR PORT`.

DIR holds cert.pem and key.pem. It prints "ready" when it listens. A line on its input is `[name, arguments]` in JSON: a
method of the fake daemon to call, answered with a line when done. The name `reset` replaces the daemon with a new
one. The process ends with its input, or on SIGTERM.
"""

from __future__ import annotations

import asyncio
import gc
import itertools
import json
import os
import sys
from pathlib import Path
from typing import Any

import pytest

from cluster.deadline import time_limit

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "datacenter.settings")

LIVES_PER_DAEMON = 100  # a ticket names its daemon's life, so no daemon accepts the tickets of an earlier one
PAGES_CLOSED_S = 30.0


async def main(folder: Path, port: int) -> None:
    from datacenter.web import site
    from datacenter.web.garbage import freeze_heap
    from datacenter.web.shutdown import stop_requested

    stop = stop_requested()
    site.configure(folder / "control.sock", os.environ.get("QUIRE_REDIS_URL", ""))
    site.load()
    from channels.layers import get_channel_layer
    from django.conf import settings

    from datacenter.web.forward import Forwarder
    from tests import access_caches

    access_caches.set_lifetime(pytest.MonkeyPatch(), access_caches.EXPIRED_S)
    freeze_heap()
    settings.QUIRE_LOGIN_DELAY_S = 0
    forwarder = Forwarder(get_channel_layer())
    forwarder.start()
    daemon = ScriptedDaemon(folder / "control.sock", forwarder)
    await daemon.start()
    server = await site.open_site("127.0.0.1", port, folder / "cert.pem", folder / "key.pem")
    commands = asyncio.create_task(obey(daemon))
    print("ready", flush=True)
    await asyncio.wait([asyncio.create_task(stop.wait()), commands], return_when=asyncio.FIRST_COMPLETED)
    commands.cancel()
    await server.stop()
    await daemon.current.stop()
    await forwarder.stop()


class ScriptedDaemon:
    """The current fake daemon. Imports wait until `main` has loaded the site."""

    def __init__(self, socket: Path, forwarder: Any) -> None:
        self._socket, self._forwarder = socket, forwarder
        self._lives = itertools.count(1, LIVES_PER_DAEMON)

    async def start(self) -> None:
        from tests.datacenter.fake_daemon import FakeDaemon

        self.current = FakeDaemon(self._socket, self._forwarder.offer)
        self.current.life = next(self._lives)
        self._forwarder.source = self.current.source
        await self.current.start()

    async def reset(self) -> None:
        """Replace the daemon once all pages are closed, and drop what the site has cached from it."""
        from datacenter.live import feed

        async with time_limit(PAGES_CLOSED_S):
            while feed.feed()._queues:  # noqa: ASYNC110 - there is no event for it
                await asyncio.sleep(0.01)
        await self.current.stop()
        feed._feeds.clear()
        await self.start()

    async def call(self, name: str, arguments: dict[str, Any]) -> None:
        done = self.reset() if name == "reset" else getattr(self.current, name)(**arguments)
        if asyncio.iscoroutine(done):
            await done
        self._forwarder.source = self.current.source


async def obey(daemon: ScriptedDaemon) -> None:
    reader = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    while line := await reader.readline():
        await daemon.call(*json.loads(line))
        print("done", flush=True)


if __name__ == "__main__":
    gc.disable()  # as manage.py
    asyncio.run(main(Path(sys.argv[1]), int(sys.argv[2])))
