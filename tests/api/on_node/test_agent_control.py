"""Freeze, thaw, trim and shutdown through the guest agent."""

from tests.api.on_node.conftest import NODE

AGENT = f"{NODE}/qemu/100/agent"


async def test_each_command_reaches_the_agent_by_its_path_and_by_its_name(site):
    await site.api("POST", f"{NODE}/qemu", vmid="100", agent="1")
    assert "VM 100 is not running" in await site.failure("POST", f"{AGENT}/shutdown")
    await site.api("POST", f"{NODE}/qemu/100/status/start")
    for command in ("fsfreeze-freeze", "fsfreeze-status", "fsfreeze-thaw", "fstrim", "shutdown", "ping"):
        assert await site.api("POST", f"{AGENT}/{command}") == await site.api("POST", AGENT, command=command)
        assert site.daemon.hypervisor.told(100).count((f"agent guest-{command}", None)) >= 2
    assert "not supported" in await site.failure("POST", AGENT, command="exec")
