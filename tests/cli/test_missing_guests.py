"""What `qm` and `pct` print for a guest that does not exist."""

from datacenter.api.local_call import local_call
from tests.cli.shell import Shell
from tests.node.alone import alone


async def test_each_tool_names_its_own_config_file(tmp_path):
    async with alone(tmp_path / "alpha", hypervisor="simulated", api=local_call) as node:
        for tool, folder, commands in (
            ("pct", "lxc", ("start", "status", "config")),
            ("qm", "qemu-server", ("status",)),
        ):
            for command in commands:
                output = await Shell(node)(f"{tool} {command} 798", fails=True)
                assert f"Configuration file 'nodes/alpha/{folder}/798.conf' does not exist" in output
