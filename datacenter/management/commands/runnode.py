"""`manage.py runnode`: this node's daemon, and with --web its pages in the same process.

A thin adaptor: options in, parts started and stopped in order. What the daemon is made of is `cluster/node/daemon.py`;
what serves the pages is `datacenter/web/`.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import os
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

from channels.layers import get_channel_layer
from django.core.management.base import BaseCommand, CommandError

from cluster.control.command_requests import ApiResult, CallApi
from cluster.errors import QuireError
from cluster.node.api_handlers import LocalApi
from cluster.node.daemon import Daemon, Options
from cluster.node.options import WebUser
from datacenter.management import options as opt
from datacenter.web import site
from datacenter.web.address import wait_for_address
from datacenter.web.forward import Forwarder
from datacenter.web.garbage import freeze_heap
from datacenter.web.shutdown import race, stop_requested
from datacenter.web.systemd import feed_watchdog, notify

ENGINES = ("corosync", "loopback", "simulated")
HYPERVISORS = ("libvirt", "simulated", "none")
SIMULATED_MAX = 64
LINKS_MAX = 8
READY_AFTER_S = 20.0  # without a certificate there are no pages yet, but the daemon does its work


class Command(BaseCommand):
    help = "Run this node's daemon."
    requires_system_checks: list[str] = []

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        opt.add(parser, "name", "node name (default: the host name)")
        opt.add(parser, "state", "directory for the node's store, tasks and certificate", "/var/lib/quire")
        opt.add(parser, "socket", "control socket (default: control.sock in the state directory)")
        opt.add(parser, "engine", "cluster engine: corosync, loopback (for demos) or simulated", "corosync")
        opt.add(parser, "simulated", "number of nodes in a simulated cluster", "3")
        opt.add(parser, "simulated-links", "number of links per simulated node", "2")
        opt.add_flag(parser, "simulated-stable", "disable simulated node and link failures")
        opt.add_flag(parser, "simulated-system", "simulate updates, reboots, time zone and DNS changes, for demos")
        opt.add_flag(parser, "simulated-hardware", "report simulated CPU, memory and storage sizes, for demos")
        opt.add(parser, "ceph-devices", "directory of loop devices for real Ceph without systemd, for demos")
        opt.add(parser, "seed", "random seed for simulated load and failures", "1")
        opt.add(parser, "hypervisor", "libvirt, simulated or none (default: depends on the engine)")
        opt.add_flag(parser, "expect-emulation", "start VMs without a warning if KVM is not available")
        opt.add(parser, "watchdog", "watchdog device for high availability, or none", "none")
        opt.add(parser, "address", "address for the web server and other nodes (default: the node name's address)")
        opt.add(parser, "port", "HTTPS port", str(opt.PORT))
        opt.add(parser, "wire", "socket that connects the nodes of the loopback engine")
        opt.add(parser, "corosync-dir", "directory of corosync.conf (default with corosync: /etc/corosync)")
        opt.add(parser, "mount", "mount point of the configuration store, or none", "none")
        opt.add(parser, "password-hash-file", "file with an Argon2 hash that authenticates root@pam instead of PAM")
        opt.add(parser, "web-user", "user of the separate web service, if it is not root")
        opt.add(parser, "scrub-every", "seconds between integrity checks of the store; 0 disables them", "3600")
        opt.add(parser, "redis-url", "Redis server that relays live updates to a separate web service")
        opt.add_flag(parser, "web", "run the web server in this process")

    def handle(self, *_args: Any, **given: Any) -> None:
        node = read_options(given)
        redis_url = opt.redis_url(given["redis_url"])
        try:
            asyncio.run(run(node, given["web"], redis_url))
        except QuireError as error:
            raise CommandError(error.message) from None
        finally:
            freeze_heap()


def read_options(given: dict[str, Any]) -> Options:
    name = opt.node_name(given["name"])
    engine = opt.choice("engine", given["engine"], ENGINES)
    state = opt.path(given["state"])
    if state is None:
        raise CommandError("--state: a directory is required.")
    web_user = opt.web_user(given["web_user"])
    if given["simulated_hardware"] and given["hypervisor"] != "simulated":
        raise CommandError("--simulated-hardware requires --hypervisor simulated.")
    if given["ceph_devices"] and not (engine == "corosync" and given["simulated_system"]):
        raise CommandError("--ceph-devices requires --engine corosync and --simulated-system.")
    return Options(
        name=name,
        state_dir=state,
        address=opt.address(given["address"], name),
        engine=engine,
        port=opt.port(given["port"]),
        socket_path=opt.path(given["socket"]),
        wire_path=opt.path(given["wire"]),
        corosync_dir=opt.path(given["corosync_dir"]),
        mount=None if given["mount"] == "none" else opt.path(given["mount"]),
        password_hash_file=opt.path(given["password_hash_file"]),
        web_user=WebUser(*web_user) if web_user else None,
        scrub_every_s=opt.seconds("scrub-every", given["scrub_every"]),
        simulated_nodes=opt.whole("simulated", given["simulated"], 1, SIMULATED_MAX),
        simulated_links=opt.whole("simulated-links", given["simulated_links"], 1, LINKS_MAX),
        simulated_stable=given["simulated_stable"],
        simulated_hardware=given["simulated_hardware"],
        simulated_system=given["simulated_system"],
        expects_emulation=given["expect_emulation"] or given["simulated_system"],
        ceph_devices=opt.path(given["ceph_devices"]),
        hypervisor=opt.choice("hypervisor", given["hypervisor"], ("", *HYPERVISORS)),
        watchdog="" if given["watchdog"] == "none" else str(opt.path(given["watchdog"]) or ""),
        seed=opt.whole("seed", given["seed"], 0, 2**31),
    )


async def run(node: Options, web: bool, redis_url: str) -> None:
    """The node's life. Raises QuireError with what is wrong."""
    stop = stop_requested()
    site.configure(node.socket, redis_url)
    if web:
        site.load()
    freeze_heap()
    daemon = Daemon(node, _LazyApi())
    try:
        started = await race(daemon.start(), stop.wait()) == 0
    except QuireError:
        with contextlib.suppress(Exception):  # the reason for the failed start matters more
            await daemon.stop()
        raise
    try:
        if started:
            await _live(daemon, node, stop, web, bool(redis_url))
    finally:
        notify("STOPPING=1")
        await daemon.stop()
    if daemon.renaming.changed and not stop.is_set():
        begin_anew()
    if not stop.is_set():
        raise CommandError("The daemon stopped unexpectedly. See the preceding log messages.")


class _LazyApi:
    """Without --web, only commands such as `qm` need the API's endpoints."""

    _call: LocalApi | None = None

    async def __call__(self, socket: Path, request: CallApi) -> ApiResult:
        if self._call is None:
            self._call = (await asyncio.to_thread(import_module, "datacenter.api.local_call")).local_call
        return await self._call(socket, request)


def begin_anew() -> None:
    """This very process, from its beginning, with the words it was started with; it does not return."""
    os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])


async def _live(daemon: Daemon, node: Options, stop: asyncio.Event, web: bool, through_redis: bool) -> None:
    forwarder = Forwarder(get_channel_layer(), daemon.publisher.source)
    end_subscription, look = (lambda: None), site.check_redis_acl()
    watchdog = asyncio.create_task(feed_watchdog())
    if web or through_redis:
        forwarder.start()
        end_subscription = daemon.publisher.subscribe(forwarder.offer)
    try:
        works = [stop.wait(), daemon.wait()]
        if web:
            works.append(_serve(node))
        else:
            notify("READY=1\nSTATUS=running")
        await race(*works)
    finally:
        look.cancel()
        watchdog.cancel()
        end_subscription()
        await forwarder.stop()


async def _serve(node: Options) -> None:
    """The pages, until cancelled."""
    await wait_for_address(node.address)
    ready_later = asyncio.get_running_loop().call_later(READY_AFTER_S, notify, "READY=1\nSTATUS=no pages yet")
    server = None
    try:
        server = await site.open_site(node.address, node.port, node.tls_dir / "cert.pem", node.tls_dir / "key.pem")
        ready_later.cancel()
        notify(f"READY=1\nSTATUS=serving {node.address} port {node.port}")
        await asyncio.Event().wait()
    finally:
        ready_later.cancel()
        if server is not None:
            await server.stop()
