"""A daemon with simulated guests across a boot and a shutdown of its host. `tests/hosts/` covers systemd's part."""

import asyncio
import sys
from pathlib import Path

import pytest

from cluster.control import availability_requests as ha
from cluster.control import guest_requests as guests
from cluster.control import job_requests as jobs
from cluster.control.task_requests import HostShutdown
from cluster.errors import Conflict
from cluster.hypervisor.base import Run
from cluster.node.power.shutdown import timeout_s
from cluster.node.power.systemd import action_of
from tests.node.alone import alone
from tests.node.operations import run_task, wait_for_state
from tests.waiting import until

CONFIGS = {
    "qemu-server/100": "memory: 64\nstartup: order=1\n",
    "lxc/101": "startup: order=2,down=40\nrootfs: /srv/root\n",
    "qemu-server/102": "memory: 64\nstartup: order=3\n",
    "qemu-server/103": "memory: 64\n",
}


@pytest.fixture
async def node(tmp_path: Path):
    async with alone(tmp_path / "node", hypervisor="simulated") as running:
        for name, text in CONFIGS.items():
            await running.write(f"nodes/alpha/{name}.conf", text)
            assert (await run_task(running, guests.StartGuest(int(name[-3:]))))[1] == "OK"
        yield running


def shut_down_host(node, action: str = "reboot") -> list[int]:
    """Returns a list that fills with the guests as they stop."""
    stopped = []
    for host in (node.daemon.hypervisor, node.daemon.guests.containers.host):
        host.subscribe(lambda event: event.run is Run.STOPPED and stopped.append(event.guest_id))
    node.daemon.shutdown.host_action = lambda: asyncio.sleep(0, action)
    return stopped


async def stop_unit(node) -> str:
    """Runs the stop command of quire-guests.service."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "cluster.cli.host_shutdown"),
        env={"QUIRE_STATE": str(node.daemon.options.state_dir)},
        cwd=Path(__file__).parents[3],
        stdout=asyncio.subprocess.PIPE,
    )
    output = (await process.communicate())[0].decode()
    assert process.returncode == 0
    return output


async def test_guests_stop_in_reverse_order_and_only_when_the_host_shuts_down(node) -> None:
    stopped = shut_down_host(node, "stays")
    assert "Guests keep running" in await stop_unit(node) and stopped == []
    stopped = shut_down_host(node)
    output = await stop_unit(node)
    assert stopped == [103, 102, 101, 100]
    assert "CT 101: shutting down, timeout 40 s\nCT 101: stopped\n" in output and output.endswith("TASK OK\n")
    assert "is shutting down" in (await run_task(node, guests.StartGuest(100)))[1]


@pytest.mark.parametrize(("action", "expected"), [("stays", []), ("poweroff", [103, 102, 101, 100])])
async def test_an_exiting_daemon_stops_guests_only_with_the_host(node, action: str, expected: list[int]) -> None:
    stopped = shut_down_host(node, action)
    await node.daemon.stop()
    assert stopped == expected


async def test_a_paused_or_unresponsive_vm_is_forced_off_and_other_tasks_are_cancelled(node) -> None:
    await run_task(node, guests.SuspendGuest(103))
    node.daemon.hypervisor.refuse["shut_down"] = "The guest does not answer."
    backup = node.daemon.tasks.start("vzdump", "100", "root@pam", lambda task: asyncio.Event().wait())
    stopped = shut_down_host(node)
    assert await run_task(node, HostShutdown()) == ("stopall", "WARNINGS: 3")
    assert stopped == [103, 102, 101, 100] and node.daemon.tasks.status(backup).status == "stopped"


async def test_no_backup_job_starts_during_the_shutdown(node) -> None:
    job = await node.ask(jobs.AddBackupJob({"vmid": "100", "schedule": "02:00", "storage": "local"}))
    shut_down_host(node)
    await run_task(node, HostShutdown())
    assert await node.ask(jobs.RunBackupJob(job)) == [{"node": "alpha", "error": "alpha is shutting down."}]


@pytest.mark.parametrize(("policy", "mode"), [("conditional", "restart"), ("migrate", "shutdown")])
async def test_ha_guests_keep_their_place_in_the_order_and_the_lease_is_released(node, policy: str, mode: str) -> None:
    """With `migrate` there is no other node, so the guest is shut down."""
    await node.write("datacenter.cfg", f"ha: shutdown_policy={policy}\n")
    await node.ask(ha.ChangeResource("100", "add"))
    await wait_for_state(node, 100, "started", "running")
    stopped, lease = shut_down_host(node), node.daemon.availability.driver.manager.agent.lease
    assert await run_task(node, HostShutdown()) == ("stopall", "OK")
    assert stopped == [103, 102, 101, 100]
    assert lease.is_released and lease.published.mode == mode


@pytest.mark.slow
async def test_onboot_guests_start_when_their_storage_appears_unless_they_were_stopped(tmp_path: Path) -> None:
    nas, away = tmp_path / "nas", tmp_path / "away"
    (away / "images/100").mkdir(parents=True)
    (away / "images/100/vm-100-disk-0.raw").write_bytes(bytes(512))
    async with alone(tmp_path / "node", hypervisor="simulated") as node:
        await node.write("storage.cfg", f"dir: nas\n\tpath {nas}\n\tmkdir 0\n")
        await node.write("nodes/alpha/qemu-server/100.conf", "onboot: 1\nscsi0: nas:100/vm-100-disk-0.raw\n")
        await node.write("nodes/alpha/lxc/101.conf", "onboot: 1\nrootfs: nas:100/vm-100-disk-0.raw\n")
    (tmp_path / "node/guests.started").unlink()
    async with alone(tmp_path / "node", hypervisor="simulated") as node:
        await until(lambda: any(each.type == "startall" for each in node.daemon.tasks.list()), "no task")
        task = node.daemon.tasks.list()[0].upid
        await until(lambda: any("CT 101" in line for _, line in node.daemon.tasks.log(task)[1]), "no log")
        with pytest.raises(Conflict, match="not running"):
            await node.ask(guests.EndGuest(101, "stop"))
        away.rename(nas)
        assert (await node.daemon.tasks.wait(task, 30)).status == "OK"
        assert list(await node.daemon.hypervisor.running()) == [100]
        assert not await node.daemon.guests.containers.host.running()


@pytest.mark.parametrize(
    ("jobs", "action"),
    [
        ("JOB UNIT TYPE STATE\n7 quire-node.service restart running\n", "stays"),
        ("91 shutdown.target start waiting\n90 poweroff.target start waiting\n", "poweroff"),
        ("91 shutdown.target start waiting\n90 reboot.target   start waiting\n", "reboot"),
        ("No jobs running.\n", "stays"),
    ],
)
def test_systemd_jobs_show_what_the_host_is_doing(jobs: str, action: str) -> None:
    assert action_of(jobs) == action


@pytest.mark.parametrize(("left_s", "later_groups", "expected"), [(1500, 3, 600), (400, 3, 310), (10, 3, 30)])
def test_a_long_timeout_leaves_time_for_later_guests(left_s: int, later_groups: int, expected: int) -> None:
    assert timeout_s(600, left_s, later_groups) == expected
