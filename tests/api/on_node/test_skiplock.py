"""`skiplock` lets root@pam ignore a lock that no task holds."""

from __future__ import annotations

import pytest

from cluster.guests.unfinished import IDLE_LOCK
from cluster.node.guests.tasks import Account
from tests.api.on_node.conftest import NODE, RealNode

VM = f"{NODE}/qemu/100"


@pytest.fixture(autouse=True)
async def vm(site: RealNode) -> None:
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64, scsi0="local:0.004")


async def test_a_locked_vm_is_changed_and_keeps_its_lock(site: RealNode) -> None:
    await site.api("PUT", f"{VM}/config", lock="migrate")
    for method, path, values in (
        ("PUT", "config", {"name": "web"}),
        ("POST", "config", {"scsi1": "local:0.004"}),
        ("PUT", "resize", {"disk": "scsi0", "size": "16M"}),
        *(("POST", f"status/{each}", {}) for each in ("start", "reset", "suspend", "resume")),
    ):
        assert "locked (migrate)" in await site.failure(method, f"{VM}/{path}", **values)
        await site.api(method, f"{VM}/{path}", skiplock=1, **values)
    for skiplock in (0, 1):
        await site.api("PUT", f"{VM}/sendkey", key="ret", skiplock=skiplock)
    assert await site.failure("PUT", f"{VM}/resize", disk="scsi0", size="1M", skiplock=1) != "OK"
    config = await site.api("GET", f"{VM}/config")
    assert (config["lock"], config["name"]) == ("migrate", "web") and "scsi1" in config and "16M" in config["scsi0"]


async def test_a_locked_vm_hibernates_and_is_then_protected(site: RealNode) -> None:
    await site.api("POST", f"{VM}/status/start")
    await site.api("PUT", f"{VM}/config", lock="backup")
    await site.api("POST", f"{VM}/status/suspend", todisk=1, skiplock=1)
    assert "locked (suspended)" in await site.failure("PUT", f"{VM}/config", delete="scsi0", skiplock=1)


async def test_only_root_deletes_a_locked_vm_and_it_can_be_restored(site: RealNode) -> None:
    await site.add_vm_admin("bob@pve")
    await site.api("PUT", f"{VM}/config", lock="backup")
    assert "locked" in await site.failure("DELETE", VM, user="bob@pve", skiplock=1)
    await site.api("DELETE", VM, skiplock=1)
    await site.api("POST", f"{NODE}/deleted-guests/100/restore")
    assert "lock" not in await site.api("GET", f"{VM}/config")


async def test_the_lock_of_a_running_operation_is_never_skipped(site: RealNode) -> None:
    async with site.daemon.guests.operations.locked(Account(""), 100, "backup"):
        for method, path, values in (
            ("PUT", "/config", {"name": "web"}),
            ("PUT", "/resize", {"disk": "scsi0", "size": "16M"}),
            ("POST", "/status/start", {}),
            ("DELETE", "", {}),
        ):
            assert "locked (backup)" in await site.failure(method, VM + path, skiplock=1, **values)


async def test_recovery_restores_the_skipped_lock(site: RealNode) -> None:
    guests = site.daemon.guests
    await site.api("PUT", f"{VM}/config", lock="backup")
    await guests.operations.lock(Account(""), 100, "disk", despite=[IDLE_LOCK])
    await guests.recovery.look()
    assert guests.files.settings(100)["lock"] == "backup"


async def test_a_locked_container_starts_unless_it_is_mounted(site: RealNode) -> None:
    start = f"{NODE}/lxc/101/status/start"
    await site.node.write("nodes/alpha/lxc/101.conf", "lock: mounted\n")
    assert "locked" in await site.failure("POST", start, skiplock=1)
    await site.node.write("nodes/alpha/lxc/101.conf", "lock: backup\n")
    assert "locked" in await site.failure("POST", start)
    await site.api("POST", start, skiplock=1)


async def test_deleting_a_lock_checks_the_digest(site: RealNode) -> None:
    config, files = f"{NODE}/qemu/100/config", site.daemon.guests.files
    await site.node.write("nodes/alpha/qemu-server/100.conf", "lock: backup\n")
    await site.call("root@pam", "PUT", config, {"delete": "lock", "digest": "0" * 40})
    assert "lock" in files.settings(100)
    await site.api("PUT", config, delete="lock", digest=files.here(100).digest)
    assert "lock" not in files.settings(100)
