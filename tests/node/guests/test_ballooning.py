"""The node setting `ballooning-target`."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest

from cluster.hypervisor.base import Run, Usage
from cluster.node.guests.runtime.ballooning import Ballooning
from cluster.replica.operations import Write
from tests.node.guests.office import Office


@pytest.mark.parametrize(("config", "shrinks"), [(b"", False), (b"ballooning-target: 50\n", True)])
async def test_vms_shrink_only_above_the_target(office: Office, config: bytes, shrinks: bool) -> None:
    await office.store.propose([Write("nodes/alpha/config", config)], "root@pam")
    await office.files.change(100, lambda guest: guest.main.update(balloon="128"), "root@pam")
    hypervisor, size = AsyncMock(), 384 << 20
    hypervisor.usage.return_value = [Usage(100, Run.RUNNING, memory_guest=1, balloon_size=size, balloon_max=512 << 20)]
    await Ballooning(office.files, hypervisor, lambda: (10 << 30, 4 << 30)).adjust()
    assert (hypervisor.set_balloon.await_args.args[1] < size) == shrinks
