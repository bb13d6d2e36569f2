"""The settings of HA resources and rules."""

from dataclasses import replace

import pytest

from tests.api.on_node.conftest import NODE, RealNode
from tests.api.on_node.statuses import mismatches

RULES = "/cluster/ha/rules"


@pytest.fixture(autouse=True)
async def resources(site: RealNode) -> None:
    for vmid in (100, 101):
        await site.api("POST", f"{NODE}/qemu", vmid=vmid, memory=64)
        await site.api("POST", "/cluster/ha/resources", sid=vmid, state="ignored")


async def test_a_rule_applies_or_refuses_each_setting(site: RealNode) -> None:
    of_nodes = {"rule": "east", "type": "node-affinity", "resources": "vm:100", "nodes": "alpha"}
    of_guests = {"rule": "pair", "type": "resource-affinity", "resources": "vm:100,vm:101", "affinity": "positive"}
    assert not await mismatches(
        site,
        ("POST", RULES, of_nodes | {"affinity": "negative"}, 400, "all nodes"),
        ("POST", RULES, of_guests | {"nodes": "alpha"}, 400, "node affinity rule"),
        ("POST", RULES, of_nodes, 200, ""),
        ("GET", f"{RULES}/east", {}, 200, '"affinity":"positive"'),
        ("PUT", f"{RULES}/east", {"affinity": "negative", "disable": 1}, 200, ""),
        ("GET", f"{RULES}/east", {}, 200, '"affinity":"negative"'),
    )


async def test_a_filter_that_names_no_resource_matches_no_rule(site: RealNode) -> None:
    await site.api("POST", RULES, rule="east", type="node-affinity", resources="vm:100", nodes="alpha")
    for resource, count in (("vm:100", 1), ("vm:101", 0), ("", 0), ("a" * 100, 0)):
        assert len(await site.api("GET", RULES, resource=resource)) == count


async def test_the_last_priority_of_a_repeated_node_counts(site: RealNode) -> None:
    await site.api("POST", RULES, rule="east", type="node-affinity", resources="vm:100", nodes="alpha")
    for given, kept in (("alpha:2,alpha", "alpha"), ("alpha:3,alpha:1", "alpha:1"), ("alpha,alpha:2", "alpha:2")):
        await site.api("PUT", f"{RULES}/east", nodes=given)
        assert (await site.api("GET", f"{RULES}/east"))["nodes"] == kept
        assert f"\tnodes {kept}\n" in site.text("ha/rules.cfg")
    assert "Must be like" in await site.failure("PUT", f"{RULES}/east", nodes="alpha:high,alpha")


async def test_avoiding_nodes_requires_a_master_that_knows_how(site: RealNode, monkeypatch: pytest.MonkeyPatch) -> None:
    await site.api("POST", RULES, rule="east", type="node-affinity", resources="vm:100", nodes="alpha", disable=1)
    state = site.daemon.availability.cluster_state()
    mixed = replace(state, nodes=(*state.nodes, replace(state.nodes[0], name="beta", version="0.4.0")))
    monkeypatch.setattr(site.daemon.availability, "cluster_state", lambda: mixed)
    assert "Upgrade beta" in await site.failure("PUT", f"{RULES}/east", affinity="negative")


async def test_the_default_state_is_returned_but_not_stored(site: RealNode) -> None:
    await site.api("DELETE", "/cluster/ha/resources/101")
    await site.api("POST", "/cluster/ha/resources", sid=101)
    assert "started" not in site.text("ha/resources.cfg")
    assert (await site.api("GET", "/cluster/ha/resources/101"))["state"] == "started"


async def test_an_invalid_rule_can_be_deleted(site: RealNode) -> None:
    kept = "node-affinity: kept\n\tresources vm:100\n"
    await site.node.write("ha/rules.cfg", f"node-affinity: one\n\tresources vm:100\n\n{kept}\nfuture: two\n\tkey 1\n")
    for name in ("one", "two"):
        await site.api("DELETE", f"/cluster/ha/rules/{name}")
    assert site.text("ha/rules.cfg") == kept
