"""A clone moves to another node only if that node can access its volumes."""

from functools import partial

import pytest

from cluster.control.guest_requests import CloneGuest, CreateGuest
from cluster.node.guests.lifecycle.provisioning import OtherNode
from cluster.node.migration.sharing import SharedAccess
from tests.node.migration.hall import ROOT, Hall
from tests.node.simulated import shows, simulated


@pytest.mark.parametrize("is_container", [False, True])
async def test_a_clone_is_deleted_if_its_target_cannot_access_it(hall: Hall, is_container: bool) -> None:
    alpha = hall.alpha
    await (alpha.make_container if is_container else alpha.make)(runs=False)
    access, containers = SharedAccess(alpha.open_line, lambda storage: False), alpha.containers.provisioning

    async def clone() -> str:
        target = OtherNode("beta", frozenset({"local"}), partial(access.check, "beta"))
        begin = partial(containers.clone, given={}) if is_container else alpha.provisioning.clone
        return await alpha.outcome((await begin(100, ROOT, 101, target=target))[0])

    assert "is marked as shared, but beta cannot access it" in await clone()
    assert hall.owners() == {100: "alpha"} and len(hall.images()) == 1

    hall.beta.folder.mkdir(exist_ok=True)
    (hall.beta.folder / "local").symlink_to(alpha.folder / "local")
    assert await clone() == "OK"
    assert hall.owners()[101] == "beta"


async def test_a_simulated_node_receives_a_clone(tmp_path) -> None:
    async with simulated(tmp_path / "alpha", 3) as node:
        await shows(node, lambda state: all(each.online for each in state.nodes) and state.store.writable)
        await node.write("storage.cfg", f"dir: nas\n\tpath {tmp_path}\n\tcontent images\n\tshared 1\n")
        for request in (CreateGuest({"scsi0": "nas:0.001"}, 900), CloneGuest(900, 901, target="beta")):
            assert (await node.daemon.tasks.wait((await node.ask(request))["upid"], 60)).status == "OK"
        assert node.daemon.local_store.tree.guests[901].node == "beta"
