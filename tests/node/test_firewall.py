"""A node's firewall: changes, their trials, and keeping the kernel's tables what the files say."""

from pathlib import Path

import pytest

from cluster.errors import Changed, Conflict, InvalidInput, NotFound, TaskFailed
from cluster.firewall.edits import Edit
from cluster.firewall.nftables import NOTHING
from cluster.node.firewall.changes import Caller, FirewallChanges
from cluster.node.firewall.files import FirewallFiles
from cluster.node.firewall.kernel import SimulatedKernel
from cluster.node.firewall.loading import Loading
from cluster.node.firewall.trials import Trials
from cluster.node.guests.config.files import GuestFiles
from cluster.node.store.api_store import ApiStore
from cluster.replica.operations import Write
from tests.firewall.world import NETWORK
from tests.node.alone import alone

ROOT, FILE, GUEST = "root@pam", "firewall/cluster.fw", "/vms/100"
ENABLE = Edit("options", "change", {"enable": "1"})


class Node:
    def __init__(self, store: ApiStore, copy: Path) -> None:
        self.now_s, self.told, self.kernel, self.store = 0.0, [], SimulatedKernel(), store
        self.trials = Trials(store, lambda: self.now_s)
        files = FirewallFiles(store, GuestFiles("alpha", store), self.trials, lambda _: NETWORK)
        self.changes, self.loading = (
            FirewallChanges(files),
            Loading(files, self.kernel, copy, lambda: True, self.told.append),
        )

    async def change(self, edit: Edit, place: str = "/", **caller) -> None:
        await self.changes.change(place, edit, Caller(ROOT, **caller))
        await self.loading.look()


@pytest.fixture
async def node(tmp_path: Path):
    async with alone(tmp_path / "node") as running:
        await running.write(
            "nodes/alpha/qemu-server/100.conf", "net0: virtio=02:00:00:00:00:01,bridge=vmbr0,firewall=1\n"
        )
        yield Node(ApiStore(running.daemon.local_store), tmp_path / "copy")


def rule(action: str, **more: str) -> Edit:
    return Edit("rules", "add", {"type": "in", "action": action, "enable": "1", **more})


async def test_changes_that_nobody_keeps_go_together_even_before_the_store_can_be_written(node: Node) -> None:
    await node.change(ENABLE, trial_s=600)
    await node.change(rule("DROP"), trial_s=600)
    assert "chain node_in" in node.kernel.ruleset
    node.now_s = 600
    await node.loading.look()
    assert node.kernel.ruleset == NOTHING and b"DROP" in node.store.tree.read(FILE)
    with pytest.raises(NotFound):
        await node.trials.end(FILE, ROOT, keep=True)
    await node.trials.end_overdue()
    assert node.store.tree.read(FILE) == b"" and not node.trials.all()


@pytest.mark.parametrize("how", ["kept", "edited"])
async def test_what_was_kept_or_edited_by_hand_stays(node: Node, how: str) -> None:
    await node.change(ENABLE, trial_s=600)
    with pytest.raises(Conflict, match="pending confirmation"):
        await node.change(rule("DROP"))
    if how == "kept":
        await node.trials.end(FILE, ROOT, keep=True)
    else:
        await node.store.propose([Write(FILE, b"[OPTIONS]\nenable: yes\n")], ROOT)
    node.now_s = 600
    await node.trials.end_overdue()
    await node.loading.look()
    assert "chain node_in" in node.kernel.ruleset and not node.trials.all()


async def test_an_alias_that_a_guests_rule_names_is_not_removed(node: Node) -> None:
    with pytest.raises(InvalidInput):
        await node.change(rule("DROP", source="dc/office"), GUEST)
    await node.change(Edit("aliases", "add", {"name": "Office", "cidr": "192.0.2.7"}))
    await node.change(rule("DROP", source="dc/office"), GUEST)
    with pytest.raises(Conflict, match=r"firewall/100\.fw: IN DROP -source dc/office"):
        await node.change(Edit("aliases", "remove", {}, "office"))


async def test_a_change_of_what_another_has_changed_is_refused(node: Node) -> None:
    digest = node.changes.shown("/")["digest"]
    await node.change(rule("DROP"), digest=digest)
    with pytest.raises(Changed):
        await node.change(Edit("rules", "remove", {}, "0"), digest=digest)


async def test_flushed_tables_come_back_and_without_them_no_filtered_guest_starts(node: Node) -> None:
    await node.change(ENABLE)
    await node.change(ENABLE, GUEST)
    loaded, node.kernel.ruleset, node.kernel.refusal = node.kernel.ruleset, "", "No memory."
    await node.loading.look(check=True)
    with pytest.raises(TaskFailed, match=r"not active on alpha\. No memory"):
        await node.loading.guard(100)
    node.kernel.refusal = ""
    await node.loading.guard(100)
    assert node.kernel.ruleset == loaded and "tap100i0" in loaded and len(node.told) == 1
