"""Without HA guests, HA stops running, but only once its status is current."""

from cluster.control.availability_requests import Command
from tests.node.ceph.rig import cluster
from tests.waiting import until


async def test_the_status_shows_the_end_of_maintenance_mode(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        files = rig["alpha"].ha_files

        def beta():
            return (agent := files.agent("beta")) and (agent.mode, files.status.node_status.get("beta"))

        await rig.ask(Command("enable-node-maintenance", "beta"))
        await until(lambda: beta() == ("maintenance", "maintenance"))
        await rig.ask(Command("disable-node-maintenance", "beta"))
        await until(lambda: all(each.availability.driver.is_idle for each in rig.daemons.values()))
        assert beta() == ("active", "online")
