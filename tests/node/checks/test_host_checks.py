"""Host checks through a real daemon and the node's page. Real peers are in `tests/scenarios/test_preflight.py`."""

from dataclasses import replace

from cluster.control.check_requests import CheckNode
from cluster.node.checks import host_checks
from datacenter import gateway
from tests.datacenter.reader import Reader
from tests.node.alone import alone
from tests.node.simulated import shows, simulated
from tests.translatable import is_translatable


async def test_the_page_of_a_simulated_node_is_clear_and_that_of_an_offline_node_not_available(tmp_path, settings):
    async with simulated(tmp_path / "alpha", 3) as node:
        await node.has_keys()
        await shows(node, lambda state: all(each.online for each in state.nodes))
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        reader = Reader(node, "root@pam")
        try:
            assert 'hx-get="/nodes/gamma/checks"' in await reader.page("/nodes/gamma")
            page = await reader.page("/nodes/gamma/checks")
            assert "No problems found" in page and "gamma is simulated" in page and "alpha" not in page
            await node.daemon.backend.peers[1].die(with_host=True)
            await shows(node, lambda state: not state.node("gamma").online)
            page = await reader.page("/nodes/gamma/checks")
            assert "not available for gamma: the node is offline." in page and "No problems" not in page
        finally:
            await gateway.client().close()


async def test_older_and_silent_nodes_are_noted_and_the_local_checks_still_run(tmp_path, monkeypatch):
    async with alone(tmp_path / "alpha") as node:
        (own,) = node.daemon.publisher.state.nodes
        older = replace(own, name="beta", node_id=2, local=False, online=True, version="0.2.0")
        silent = replace(own, name="gamma", node_id=3, local=False, online=True)
        monkeypatch.setattr(host_checks.HostChecks, "_nodes", lambda _: (older, own, silent))
        monkeypatch.setattr(host_checks, "RESPONSE_S", 0.1)
        monkeypatch.setattr(type(node.daemon.options), "machines_by", "simulated")
        found = await node.ask(CheckNode())
    notes = {each["node"]: each for each in found if each["code"] == "host-checks"}
    assert "runs Quire 0.2.0. Upgrade it" in notes["beta"]["sentence"]
    assert "did not respond in time" in notes["gamma"]["sentence"]
    assert all(each["severity"] == "info" and is_translatable(each["sentence"]) for each in notes.values())
    assert [each["node"] for each in found if each["code"] == "kvm"] == ["alpha"]
