"""The host check and the alert for degraded software RAID."""

import pytest

from cluster.health.hosts.checks import check_host
from cluster.node.host import raid
from tests.node.alone import alone
from tests.node.checks.facts import collector, write
from tests.waiting import until

MDSTAT = """Personalities : [raid0] [raid1]
md127 : active raid1 sdb3[1](F) sda3[0]
      33520640 blocks super 1.2 [2/1] [U_]
      bitmap: 1/1 pages [4KB], 65536KB chunk

md126 : active raid1 sdb2[2] sda2[0]
      524224 blocks super 1.0 [2/1] [U_]
      [==>..................]  recovery = 12.6% (66052/524224) finish=0.2min speed=33440K/sec

md3 : active (auto-read-only) raid1 sdc[1] sdd[0]
      524224 blocks super 1.2 [2/2] [UU]
      \tresync=PENDING

md2 : active raid0 sde[1] sdf[0]
      1048448 blocks super 1.2 512k chunks

md1 : inactive sdg[0](S)
      524224 blocks super 1.2

unused devices: <none>
"""


async def test_the_host_check_tells_a_failure_from_a_rebuild_and_the_first_sync(tmp_path):
    assert raid.read_arrays(tmp_path) == ()
    write(tmp_path, "proc/mdstat", MDSTAT)
    found = [each for each in check_host(await collector(tmp_path).facts()) if each.code == "raid"]
    assert [each.severity for each in found] == ["warning", "warning", "ok"]
    assert found[0].advice.endswith("Still working: sda3.") and "12.6 %" in found[1].advice


@pytest.mark.slow
async def test_the_alert_lasts_until_the_array_is_complete(tmp_path, monkeypatch):
    monkeypatch.setattr(raid, "INTERVAL_S", 0.05)
    async with alone(tmp_path / "node") as node:

        def is_raised():
            return "/dev/md127 on alpha is degraded" in str(node.daemon.publisher.current())

        mdstat = write(tmp_path, "node/simulated-root/proc/mdstat", MDSTAT)
        await until(is_raised, "There is no alert.")
        mdstat.write_text(MDSTAT.replace("[2/1] [U_]", "[2/2] [UU]"))
        await until(lambda: not is_raised(), "The alert remains.")
