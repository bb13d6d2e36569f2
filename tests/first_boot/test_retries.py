"""The first boot's retries, on a real daemon with a clock that does not wait."""

from dataclasses import replace

from cluster.control.installation_requests import FirstBootState, StartFirstBoot
from cluster.first_boot import section
from cluster.membership.join import invitation
from cluster.membership.workflow.clock import SystemClock
from cluster.secret import Secret
from tests.first_boot.samples import INFORMATION, TOKEN, UUID
from tests.node.alone import alone
from tests.places import own_network


class FastClock(SystemClock):
    waited_s = 0

    def monotonic_s(self):
        return self.waited_s

    async def sleep(self, seconds):
        self.waited_s += seconds


async def boot(node, data):
    first_boot, clock = node.daemon.first_boot, FastClock()
    first_boot.enrolment = replace(first_boot.enrolment, clock=clock)
    started = await node.ask(StartFirstBoot(Secret(data.decode())))
    await node.daemon.tasks.wait(started["upid"], 100)
    state = await node.ask(FirstBootState())
    assert state["status"] == "failed" and "This node is standalone." in state["detail"]
    return state["detail"], clock.waited_s


async def test_the_node_stays_standalone_and_reports_why(tmp_path):
    address = f"{own_network()}.250"
    absent = INFORMATION | {"nodelist": [INFORMATION["nodelist"][0] | {"pve_addr": address}]}
    async with alone(tmp_path / "node") as node:
        settings = section.parse({"join": invitation.encode(absent, TOKEN, UUID)})
        reason, waited_s = await boot(node, section.encode(settings))
        assert address in reason and waited_s == 605
        reason, waited_s = await boot(node, b'{"create": "office", "link0": "192.0.2.77"}')
        assert "192.0.2.77" in reason and waited_s == 80
        assert "is damaged" in (await boot(node, b'{"create'))[0]


async def test_a_failed_network_change_discards_no_setting(tmp_path):
    table = {"interface": [{"name": "eno99", "type": "eth"}], "time-servers": ["ntp.example.com"]}
    async with alone(tmp_path / "node") as node:
        reason, _ = await boot(node, section.encode(section.parse(table)))
        assert str(copy := tmp_path / "node/not-restored/interfaces.toml") in reason and "eno99" in copy.read_text()
        assert node.daemon.first_boot.host.time_servers() == ("ntp.example.com",)
        assert str(copy) in node.daemon.first_boot.notes()[1].sentence


async def test_the_recorded_settings_do_not_count_as_a_configuration(tmp_path):
    async with alone(tmp_path / "node") as node:
        assert await node.daemon.host_recorder.save()
        assert await node.daemon.host.store_is_pristine()
