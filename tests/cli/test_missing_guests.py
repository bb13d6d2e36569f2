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

        await node.write("nodes/alpha/lxc/101.conf", "memory: 64\n")
        await node.write("nodes/alpha/qemu-server/102.conf", "memory: 64\n")
        for command, expected in (
            ("qm status 101", "'nodes/alpha/qemu-server/101.conf' does not exist. Guest 101 is a container"),
            ("pct destroy 102", "'nodes/alpha/lxc/102.conf' does not exist. Guest 102 is a VM"),
            ("qm create 101", "CT 101 already exists"),
        ):
            assert expected in await Shell(node)(command, fails=True)
