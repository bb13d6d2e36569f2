"""`import-from` copies a container's volume only while the container is stopped."""

import pytest

from cluster.errors import Conflict
from cluster.hypervisor.containers.base import Seed
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account

ROOT = "root@pam"


async def test_the_volume_of_a_running_container_is_refused(office):
    await office.containers.provisioning.create({"rootfs": "local:1"}, Seed(__file__), ROOT, 101)
    assert await office.tasks.outcome() == "OK"
    values = {"scsi5": "local:0,import-from=local:101/vm-101-disk-0.raw"}
    await office.provisioning.create(values, ROOT, 102)
    assert await office.tasks.outcome() == "OK"

    await office.containers.power.power_on(Account(ROOT), 101)
    await office.provisioning.create(values, ROOT, 103)
    assert "Container 101 is using" in await office.tasks.outcome()
    with pytest.raises(Conflict, match="Container 101 is using"):
        await office.settings.change(Account(ROOT), 100, Wanted(values))
    assert 103 not in office.files.ids() and "lock" not in office.files.settings(101)
