"""HA groups are node affinity rules."""

from __future__ import annotations

import pytest

from cluster.availability.rules import NODE_AFFINITY, Rule
from tests.api.on_node.conftest import NODE, RealNode

GROUPS, RULES, RESOURCE = "/cluster/ha/groups", "/cluster/ha/rules", "/cluster/ha/resources/vm:100"


@pytest.fixture(autouse=True)
async def member(site: RealNode) -> None:
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64)
    await site.api("POST", GROUPS, group="east", nodes="alpha:2", restricted=1, nofailback=1, comment="Rack: 1")
    await site.api("POST", "/cluster/ha/resources", sid="vm:100", state="ignored", group="east")


async def test_a_group_sets_the_rule_and_the_failback_of_its_members(site: RealNode) -> None:
    files = site.daemon.availability.files
    assert files.rules == (Rule("ha-group-east", NODE_AFFINITY, ("vm:100",), {"alpha": 2}, True, comment="Rack: 1"),)
    assert not files.resources["vm:100"].failback
    await site.api("PUT", f"{GROUPS}/east", nodes="alpha", delete="nofailback,restricted,comment")
    assert files.rules == (Rule("ha-group-east", NODE_AFFINITY, ("vm:100",), {"alpha": 0}),)
    assert files.resources["vm:100"].failback


async def test_a_resource_moves_between_groups(site: RealNode) -> None:
    await site.api("POST", GROUPS, group="west", nodes="alpha")
    await site.api("PUT", RESOURCE, group="west")
    assert {"group": "west", "failback": 1}.items() <= (await site.api("GET", RESOURCE)).items()
    assert [each["rule"] for each in await site.api("GET", RULES)] == ["ha-group-west"]


@pytest.mark.parametrize(("path", "purge"), [(RESOURCE, 0), (RESOURCE, 1), (f"{NODE}/qemu/100", 0)])
async def test_a_group_outlives_its_last_member(site: RealNode, path: str, purge: int) -> None:
    assert "used by service 'vm:100'" in await site.failure("DELETE", f"{GROUPS}/east")
    await site.api("DELETE", path, purge=purge)
    assert await site.api("GET", RULES) == await site.api("GET", "/cluster/ha/notes") == []
    assert (await site.api("GET", f"{GROUPS}/east"))["comment"] == "Rack: 1"
    await site.api("DELETE", f"{GROUPS}/east")
    assert await site.api("GET", GROUPS) == []


async def test_invalid_changes_are_refused(site: RealNode) -> None:
    assert "already defined" in await site.failure("POST", GROUPS, group="east", nodes="alpha")
    assert "no node omega" in await site.failure("POST", GROUPS, group="west", nodes="omega")
    assert "nodes" in await site.failure("POST", GROUPS, group="west")
    assert "no such ha group" in await site.failure("PUT", RESOURCE, group="west")
    await site.failure("PUT", f"{GROUPS}/east", nodes="alpha", digest="0" * 40)
    assert (await site.api("GET", f"{GROUPS}/east"))["nodes"] == "alpha:2"


async def test_a_rule_that_was_converted_from_a_group_stays_a_plain_rule(site: RealNode) -> None:
    await site.api("PUT", RESOURCE, delete="group")
    await site.api("POST", RULES, rule="ha-group-old", type=NODE_AFFINITY, resources="vm:100", nodes="alpha")
    await site.api("PUT", RESOURCE, delete="group")
    assert "ha-group-old" in await site.failure("PUT", RESOURCE, group="east")


async def test_changing_the_rule_changes_the_failback_of_the_members(site: RealNode) -> None:
    await site.api("POST", f"{NODE}/qemu", vmid=101, memory=64)
    await site.api("POST", "/cluster/ha/resources", sid="vm:101", state="ignored")
    await site.api("PUT", f"{RULES}/ha-group-east", type=NODE_AFFINITY, resources="vm:101")
    resources = site.daemon.availability.files.resources
    assert resources["vm:100"].failback and not resources["vm:101"].failback
