"""Alerts about guests, from a real daemon to real webhooks."""

import asyncio
import json
import time

import pytest

from cluster.control.alert_requests import Alerts, AlertSet
from cluster.control.event_requests import ClusterEvents
from cluster.control.guest_requests import CreateGuest
from cluster.errors import InvalidInput
from tests.node.alerts.receivers import FAILED, target
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office
from tests.waiting import until

__all__ = ["target"]
pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

USERS = "user:eve@pve:1:0::::::\nrole:Sys:Sys.Audit:\nacl:1:/:eve@pve:Sys:\npool:shop::101::\n"
ROUTES = {"tag": {"tag": "prod"}, "pool": {"pool": "shop"}, "pager": {"min-severity": "critical"}}
TEMPLATE = '"{{ status }} {{ word }} {{ severity }} {{ vmid }}: {{ text }}"'


async def test_each_target_receives_only_its_alerts(tmp_path, target):
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        office, daemon = Office(node), node.daemon
        await office.done(CreateGuest({"name": "web", "agent": "1", "tags": "Prod"}, 100, True))
        await office.done(CreateGuest({"name": "db", "agent": "1"}, 101, True))
        await node.write("user.cfg", USERS)
        for wrong in (
            AlertSet("ntfy", "typo", {"url": target.url, "pool": "shpo"}),
            AlertSet("rule", "guest-cpu", {"threshold": "101"}),
            AlertSet("rule", "disk", {"duration": "5"}),
        ):
            with pytest.raises(InvalidInput):
                await node.ask(wrong)
        await node.ask(AlertSet("rule", "disk", {"disable": "1"}))  # of the machine that runs this test
        for name, route in ROUTES.items():
            values = {"url": f"{target.url}/{name}", "local": "1", "template": TEMPLATE}
            await node.ask(AlertSet("webhook", name, values | route))
        await node.ask(AlertSet("rule", "guest-filesystem", {"threshold": "10"}))
        await daemon.guests.file_systems.poll(time.monotonic())
        await until(lambda: len(target.asked) == 2 and not daemon.alerting.sending)
        for request in (Alerts, ClusterEvents):
            assert "web (100)" in str(await node.ask(request(user=ROOT)))
            assert "web (100)" not in str(await node.ask(request(user="eve@pve")))

        await daemon.guests.files.change(100, lambda config: config.main.pop("tags"), ROOT)
        daemon.hypervisor.end(100, "shutdown")
        daemon.hypervisor.crash(101)
        dispatcher = daemon.alerting.dispatcher
        await until(lambda: not any(key.startswith("guest-filesystem") for key in dispatcher.current))
        await until(lambda: len(target.asked) >= 4 and not daemon.alerting.sending)
        assert len(target.asked) == 4, "the file systems of stopped guests are still full"
        await node.ask(AlertSet("rule", "guest-filesystem", {"disable": "1"}))
        await until(lambda: len(target.asked) == 6)
    full = "A file system of {} is at least 10 % full. (/)".format
    crash = "firing raised critical 101: On alpha, db (101) stopped unexpectedly."
    assert sorted((path, json.loads(body)) for path, _, body in target.asked) == [
        ("/pager", crash),
        ("/pool", crash),
        ("/pool", f"firing raised warning 101: {full('db (101)')}"),
        ("/pool", f"resolved over warning 101: {full('db (101)')}"),
        ("/tag", f"firing raised warning 100: {full('web (100)')}"),
        ("/tag", f"resolved over warning 100: {full('web (100)')}"),
    ]


async def test_an_alert_that_had_no_target_is_sent_once_it_has_one(tmp_path, target):
    async with alone(tmp_path / "alpha") as node:
        alerting = node.daemon.alerting
        await node.ask(AlertSet("rule", "disk", {"disable": "1"}))
        alerting.task(FAILED)
        for minimum, count in (("critical", 0), ("warning", 1), ("info", 1)):
            await node.ask(AlertSet("webhook", "ops", {"url": target.url, "local": "1", "min-severity": minimum}))
            alerting.look(time.time())
            await asyncio.gather(*alerting.sending)
            assert len(target.asked) == count
