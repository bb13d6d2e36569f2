"""The firewall's pages and API over a real daemon with a simulated kernel."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control.firewall_requests import ExplainReach, ReadFirewall
from cluster.message import Message
from datacenter import gateway
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone

CONFIG = """[OPTIONS]
enable: 1
unknown_option: 1
[ALIASES]
office 192.0.2.0/24 # first floor
[IPSET admins]
office
[RULES]
IN ACCEPT -source missing
IN DROP -p tcp -dport 81
GROUP web
[GROUP web]
IN ACCEPT -p tcp -dport 80
"""


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("firewall/cluster.fw", CONFIG)
        yield started
        await gateway.client().close()


async def test_each_page_shows_its_part_of_the_config(node: Alone) -> None:
    root = Reader(node, "root@pam")
    expected = {"rules": "No such alias 'missing'.", "nodes": "Simulated", "groups": "web", "sets": "first floor"}
    for name, text in expected.items():
        assert text in await root.page(f"/datacenter/firewall/{name}")


async def test_the_api_marks_only_the_invalid_rule_and_lists_references(node: Alone) -> None:
    root = Reader(node, "root@pam")
    rules = (await root.get("/api2/json/cluster/firewall/rules")).json()["data"]
    assert [rule.get("errors") for rule in rules] == [{"source": "no such alias 'missing'"}, None, None]
    references = (await root.get("/api2/json/cluster/firewall/refs")).json()["data"]
    assert [each["ref"] for each in references] == ["office", "+admins"]


@pytest.mark.parametrize(
    ("port", "why"), [("81", "Matches rule 1 of the datacenter."), ("80", "Matches rule 0 of the security group web.")]
)
async def test_a_verdict_names_its_rule_in_a_translatable_message(node: Alone, port: str, why: str) -> None:
    (step,) = (await gateway.call(ExplainReach("198.51.100.7", "alpha", "tcp", port)))["steps"]
    assert step["why"] == why and isinstance(step["why"], Message)


async def test_a_rule_error_is_a_translatable_message(node: Alone) -> None:
    rule = (await gateway.call(ReadFirewall("/")))["rules"][0]
    assert rule["errors"]["source"].template == "no such alias '{name}'"


@pytest.mark.parametrize(("enable", "nic", "pending"), [(1, 1, 1), (0, 1, 0), (1, 0, 0)])
async def test_only_a_filtered_guest_needs_a_confirmation(node: Alone, enable: int, nic: int, pending: int) -> None:
    await node.write("nodes/alpha/lxc/100.conf", f"hostname: web\nnet0: name=eth0,bridge=vmbr0,firewall={nic}\n")
    await node.write("firewall/100.fw", f"[OPTIONS]\nenable: {enable}\n")
    root = Reader(node, "root@pam")
    response = await root.post("/machines/100/rules/add", type="in", action="DROP", trial="60")
    assert response.status_code == 200, response.content
    assert len((await gateway.call(ReadFirewall("/vms/100")))["rules"]) == 1
    assert len((await root.get("/api2/json/cluster/firewall/trials")).json()["data"]) == pending


async def test_the_switch_of_an_outdated_page_changes_no_rule(node: Alone) -> None:
    await Reader(node, "root@pam").post("/datacenter/firewall/rules/disable", pos="1", digest="0" * 40)
    assert node.daemon.local_store.tree.read("firewall/cluster.fw").decode() == CONFIG
