"""Configures and starts the Django site, for both `runnode --web` and `runweb`."""

from __future__ import annotations

import asyncio
import logging
from pathlib import Path

from django.conf import settings

from cluster.control.session_requests import WebFiles
from cluster.control.status_requests import Subscribe
from cluster.errors import QuireError
from datacenter import gateway
from datacenter.settings import channel_layers
from datacenter.web import redis_rights
from datacenter.web.address import wait_for_address
from datacenter.web.forward import Forwarder
from datacenter.web.server import WebServer, prepare

logger = logging.getLogger(__name__)

POLL_S = 0.05
RETRY_S = 0.5
WARN_AFTER_S = 15.0


def configure(socket: Path | str, redis_url: str) -> None:
    """Override the settings with the command's options."""
    settings.QUIRE_SOCKET = str(socket)
    if redis_url != settings.QUIRE_REDIS_URL:
        settings.QUIRE_REDIS_URL = redis_url
        settings.CHANNEL_LAYERS = channel_layers(redis_url)


def uses_redis() -> bool:
    return bool(settings.QUIRE_REDIS_URL)


def check_redis_acl() -> asyncio.Task[None]:
    """Runs in the background, so that an unreachable Redis does not delay the start."""
    return asyncio.create_task(redis_rights.warn(settings.QUIRE_REDIS_URL))


def load() -> None:
    """Import the site and the server before anything urgent runs on the loop."""
    import datacenter.asgi
    import datacenter.urls  # noqa: F401

    prepare()


async def open_site(address: str, port: int, certificate: Path, key: Path) -> WebServer:
    """Wait for the certificate and the address, then listen. Raises `Unavailable` if the port cannot be bound."""
    from datacenter.asgi import application

    await _wait_for_certificate(certificate, key)
    await wait_for_address(address)
    server = WebServer(application, address, port, certificate, key)
    await server.start()
    return server


async def certificate_files() -> tuple[Path, Path]:
    """The paths of the certificate and its key. Retries until the daemon responds."""
    logged = False
    while True:
        try:
            files = await gateway.call(WebFiles())
            return Path(files["certificate"]), Path(files["key"])
        except QuireError as error:
            if not logged:
                logger.warning("waiting for this node's daemon: %s", error.message)
            logged = True
        await asyncio.sleep(RETRY_S)


async def follow_daemon(forwarder: Forwarder) -> None:
    """Without Redis, relay changes from the control socket to the in-memory channel layer, until cancelled."""
    logged = False
    while True:
        try:
            number = -1
            async for item in gateway.client().stream(Subscribe()):
                if number < 0:
                    forwarder.source, logged = item["source"], False
                else:
                    forwarder.offer(item)
                number = item["number"]
        except QuireError as error:
            if not logged:
                logger.warning("live updates are paused: %s", error.message)
            logged = True
        await asyncio.sleep(RETRY_S)


async def _wait_for_certificate(certificate: Path, key: Path) -> None:
    """The daemon issues the certificate once its store is writable, which in a cluster requires quorum."""
    loop = asyncio.get_running_loop()
    warn_at_s = loop.time() + WARN_AFTER_S
    while not (certificate.exists() and key.exists()):  # noqa: ASYNC110  (another process writes them)
        await asyncio.sleep(POLL_S)
        if loop.time() > warn_at_s:
            logger.warning("there is no certificate to serve pages with yet; the store cannot be written")
            warn_at_s = float("inf")
