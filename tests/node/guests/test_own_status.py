"""A script that has waited for a task reads its result, however slowly the status spreads through the cluster."""

import pytest

from cluster.control import guest_requests as ask
from tests.node.guests.simulated_node import create, simulated_node


@pytest.mark.parametrize("type_", ["qemu", "lxc"])
async def test_the_status_is_current_when_the_task_ends(tmp_path, monkeypatch, type_):
    async with simulated_node(tmp_path / "alpha") as office:
        await create(office, 900, type_)
        delayed = []
        monkeypatch.setattr(office.daemon.sender, "say", delayed.append)
        for request, status in ((ask.StartGuest(900), "running"), (ask.EndGuest(900, "stop"), "stopped")):
            await office.done(request)
            assert [row["status"] for row in await office.ask(ask.Guests()) if row["vmid"] == 900] == [status]
