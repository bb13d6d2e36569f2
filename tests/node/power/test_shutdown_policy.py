"""Which HA guests a host with `shutdown_policy=migrate` waits for."""

from types import SimpleNamespace

import msgspec
import pytest

from cluster.availability import resources, status
from cluster.availability.agent import Agent
from cluster.availability.files import Files
from cluster.node.availability.shutdown import ShutdownPolicy
from cluster.node.guests.tasks import Account
from cluster.node.store.operations import writes
from cluster.replica.operations import Command
from cluster.replica.tree import Tree


@pytest.mark.parametrize(
    ("requested", "state", "is_awaited"),
    [
        ("started", "started", True),
        ("started", "freeze", True),  # the daemon was just restarted, as after an upgrade
        ("started", "request_start", True),
        ("started", "fence", True),  # the master missed a renewal of the lease
        ("started", "error", False),
        ("stopped", "freeze", False),
    ],
)
async def test_a_guest_that_should_run_is_not_shut_down_without_a_warning(requested, state, is_awaited) -> None:
    tree, services = Tree(), {"vm:100": status.Service(state, "alpha")}
    contents = {
        "datacenter.cfg": b"ha: shutdown_policy=migrate\n",
        "nodes/alpha/qemu-server/100.conf": b"memory: 64\n",
        resources.PATH: f"vm: 100\n\tstate {requested}\n".encode(),
        status.PATH: msgspec.json.encode(status.Status(service_status=services)),
    }
    tree.apply(Command("", 1, 0, "", "", tuple(writes(contents))))
    files, task = Files(lambda: tree), Account("")
    manager = SimpleNamespace(agent=Agent("alpha", files))
    driver = SimpleNamespace(is_idle=False, manager=manager, last_errors={}, wake=lambda: None)
    policy = ShutdownPolicy("alpha", files, driver, lambda: frozenset({"alpha", "beta"}))

    assert policy.begin_migration("reboot")
    await policy.wait_for_migration(task, within_s=0)

    assert any("vm:100 was not migrated" in line for line in task.warnings()) == is_awaited
